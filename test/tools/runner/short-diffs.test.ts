import './short-diffs.ts'
import assert from 'node:assert/strict'
import { test } from 'node:test'

/** Long enough for the short form, and harmless without it. */
const LENGTH = 2_500

test('names only the first difference of long values', () => {
  const bytes = Buffer.alloc(LENGTH)
  assert.throws(() => assert.deepEqual({ bytes }, { bytes: Buffer.alloc(LENGTH).fill(7, 2_400) }), {
    message: 'Long values differ: actual["bytes"][2400] is 0, but 7 was expected',
  })
  assert.throws(() => assert.deepEqual(new Set([bytes.subarray(0, 5)]), new Set([bytes]), 'the parts'), {
    message: 'the parts: actual[0][5] is undefined, but 0 was expected',
  })
  assert.throws(() => assert.equal('가\n'.repeat(LENGTH), '나\n'.repeat(LENGTH)), {
    message: "Long values differ: actual[0] is '가', but '나' was expected",
  })
})

test('leaves the verdicts, and the errors about short values, as they are', () => {
  const bytes = Buffer.alloc(LENGTH)
  assert.deepEqual(bytes, Buffer.from(bytes))
  assert.throws(() => assert.equal(bytes, Buffer.from(bytes)), assert.AssertionError)
  assert.throws(() => assert.deepEqual(bytes, new Uint8Array(bytes)), assert.AssertionError)
  assert.throws(() => assert.deepEqual([1], ['1']), {
    operator: 'deepStrictEqual',
    actual: [1],
    expected: ['1'],
  })
})
