/** Empty buffers share their memory, which must never reach a caller that transfers it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ByteBuffer } from '../../../src/util/byte-buffer.ts'

test('stays usable after the content of this or another buffer was transferred, also if it was empty', () => {
  const buffers = [new ByteBuffer(), new ByteBuffer()]
  for (const length of [0, 3, 0, 0, 600])
    for (const buffer of buffers) {
      const at = buffer.reserve(length)
      if (length > 0) buffer.view.setUint8(at + length - 1, 7)
      const taken = buffer.take()
      assert.ok(taken.buffer instanceof ArrayBuffer)
      const received = structuredClone(taken, { transfer: [taken.buffer] })
      assert.equal(received.length, length)
      assert.equal(received.at(-1), length > 0 ? 7 : undefined)
    }
})
