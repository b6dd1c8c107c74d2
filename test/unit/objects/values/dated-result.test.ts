import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'
import { decodeResult, encodeResult } from '../../../../src/objects/values/dated-result.ts'
import { decode } from '../../../../src/objects/values/decoding.ts'
import { encode } from '../../../../src/objects/values/encoding.ts'
import fc from '../../../support/fast-check.ts'

const SHARED = { at: new Date(1) }
const nested = (depth: number): unknown => (depth === 1 ? new Date(0) : [nested(depth - 1)])

test('writes Dates as times, and leaves the value unchanged', () => {
  const value = { rows: [{ at: new Date(-5), name: '민지' }], times: [new Date(8.64e15)] }
  const before = structuredClone(value)
  assert.equal(
    encodeResult('result', value),
    '{"rows":[{"at":"\x7f-5","name":"민지"}],"times":["\x7f8640000000000000"]}\x1e',
  )
  assert.deepEqual(value, before)
  assert.deepEqual(decodeResult(encodeResult('result', runInNewContext('[new Date(7)]'))), [new Date(7)])
})

test('writes JSON, and a value with more than JSON and Dates, as encode() does', () => {
  const besideDates = [undefined, Number.NaN, 1n, new Map(), Buffer.of(1), '\x7f5', [SHARED, SHARED]]
  for (const value of [undefined, '\x7f5', { a: [1] }, ...besideDates.map((other) => [new Date(0), other])])
    assert.equal(encodeResult('result', value), encode('result', value))
})

test('refuses what encode() refuses', () => {
  for (const part of [
    new Date(Number.NaN),
    new (class extends Date {})(),
    () => 1,
    new Array(1),
    nested(100),
  ])
    assert.throws(() => encodeResult('result', [new Date(0), part]), {
      code: 'ERR_INVALID_ARGUMENT',
      message: /^result\[1\]/,
    })
  assert.deepEqual(decodeResult(encodeResult('result', nested(100))), nested(100))
})

test('delivers each value as the annotations do', () => {
  const texts = fc.constantFrom(
    '__proto__',
    'constructor',
    'toJSON',
    '',
    'a.b',
    '방',
    '\x1e',
    '5\x7f',
    '\x7f5',
  )
  const dates = fc.date({ noInvalidDate: true })
  const { value: values } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 4 },
      fc.oneof(dates, dates, texts, fc.constantFrom(null, true, -0, 1.5, undefined, SHARED)),
      fc.array(tie('value'), { maxLength: 3 }),
      fc.array(fc.tuple(texts, tie('value')), { maxLength: 3 }).map(Object.fromEntries),
      fc.dictionary(texts, tie('value'), { maxKeys: 2 }),
    ),
  }))
  let datedCount = 0
  const property = fc.property(values, (value) => {
    const text = encodeResult('result', value)
    if (text.endsWith('\x1e')) datedCount += 1
    // A text also shows the order of keys and the shared objects.
    assert.equal(encode('result', decodeResult(text)), encode('result', decode(encode('result', value))))
  })
  fc.assert(property, { numRuns: 1_000 })
  assert.ok(datedCount > 200, String(datedCount))
})
