/** LZW compression as Go has it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Compressor, compress, Decompressor, expand } from '../../../../src/wire/framing/lzw.ts'
import fc from '../../../support/fast-check.ts'
import { fromHex, toHex } from '../../../support/vectors.ts'

const TABLE: [plain: string, compressed: string][] = [
  ['', '000302'],
  ['61', '00c30404'],
  ['61616161', '00c3080c1310'],
  ['61'.repeat(16), '00c3081c48b0609880'],
  ['544f4245', '00a93c11522420'],
  ['000102030405060708', '00010410308040010307100404'],
]

for (const [plain, compressed] of TABLE) {
  test(`compresses ${plain.slice(0, 20) || 'nothing'} to ${compressed}`, () => {
    assert.equal(toHex(compress(fromHex(plain))), compressed)
    assert.equal(toHex(expand(fromHex(compressed), 1_000) ?? fromHex('ff')), plain)
  })
}

test('restores any compressed bytes, in slices of any size', () => {
  const some = fc.oneof(
    fc.uint8Array({ maxLength: 20_000 }),
    fc.array(fc.constantFrom(0, 1, 2), { maxLength: 60_000 }).map((bytes) => Uint8Array.from(bytes)),
  )
  fc.assert(
    fc.property(some, fc.integer({ min: 1, max: 5_000 }), (plain, slice) => {
      const compressor = new Compressor(plain)
      while (!compressor.step(slice)) assert.ok(plain.length > 0)
      assert.equal(toHex(compressor.result()), toHex(compress(plain)))
      const expander = new Decompressor(compressor.result(), plain.length)
      let expansion = expander.step(slice)
      while (expansion === 'more') expansion = expander.step(slice)
      assert.equal(expansion, 'done')
      assert.equal(toHex(expander.result()), toHex(plain))
    }),
    { numRuns: 60 },
  )
})

test('keeps messages apart whose slices take turns with others', () => {
  const plain = Uint8Array.from({ length: 5_000 }, (_, i) => (i * i) % 7)
  const other = () => expand(compress(plain.subarray(3, 900)), plain.length)
  const packed = compress(plain)
  other()
  const [compressor, expander] = [new Compressor(plain), new Decompressor(packed, plain.length)]
  while (!compressor.step(100)) other()
  while (expander.step(100) === 'more') other()
  assert.deepEqual([compressor.result(), expander.result()], [packed, plain])
})

test('allocates no tables for a series of messages', () => {
  const plain = fromHex('61'.repeat(16))
  const packed = compress(plain)
  const before = process.memoryUsage().arrayBuffers
  const kept = Array.from({ length: 1_000 }, () => {
    const steps = [new Compressor(plain), new Decompressor(packed, 1_000)]
    for (const one of steps) one.step(1_000)
    return steps
  })
  assert.ok(process.memoryUsage().arrayBuffers - before < kept.length * 4_096)
})

test('clears a full table and continues', () => {
  const plain = Uint8Array.from({ length: 300_000 }, (_, i) => (i * i * 31 + (i >> 7)) & 255)
  assert.equal(toHex(expand(compress(plain), plain.length) ?? fromHex('')), toHex(plain))
})

test('stops at the limit of the output, and allocates no more than that', () => {
  const bomb = compress(new Uint8Array(50_000_000))
  assert.ok(bomb.length < 60_000)
  assert.equal(expand(bomb, 65_536), undefined)
  const expander = new Decompressor(bomb, 65_536)
  assert.equal(expander.step(100_000_000), 'too large')
  assert.ok(expander.result().buffer.byteLength <= 65_536)
})

test('rejects input without its end code, and ignores bytes after it', () => {
  const whole = compress(fromHex('0102030405'))
  assert.equal(expand(whole.subarray(0, whole.length - 1), 100), undefined)
  assert.equal(toHex(expand(Uint8Array.of(...whole, 1, 2, 3), 100) ?? fromHex('')), '0102030405')
  assert.equal(expand(new Uint8Array(0), 100), undefined)
  // A code that is not defined yet.
  assert.equal(expand(fromHex('00ffff'), 100), undefined)
})
