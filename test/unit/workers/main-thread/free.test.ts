import assert from 'node:assert/strict'
import { test } from 'node:test'
import { free } from '../../../../workers/main-thread/free.ts'

test('detaches large whole buffers, and leaves small ones and views alone', () => {
  const bytes = 'transfer' in ArrayBuffer.prototype ? 2_048 : 16_384
  const views = [new Uint8Array(bytes), new Uint8Array(bytes - 1), new Uint8Array(65_537).subarray(1)]
  free(views)
  assert.deepEqual(
    views.map(({ length }) => length),
    [0, bytes - 1, 65_536],
  )
})
