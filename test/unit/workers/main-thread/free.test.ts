import assert from 'node:assert/strict'
import { test } from 'node:test'
import { free } from '../../../../workers/main-thread/free.ts'

test('detaches large whole buffers, and leaves small ones and views alone', () => {
  const views = [new Uint8Array(2_048), new Uint8Array(2_047), new Uint8Array(65_537).subarray(1)]
  free(views)
  assert.deepEqual(
    views.map(({ length }) => length),
    [0, 2_047, 65_536],
  )
})
