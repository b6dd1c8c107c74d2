/** `typed()` with a built-in codec, beside the full check that a copy of that codec gets. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { z } from 'zod'
import { Cluster, typed } from '../../../src/index.ts'
import { JSON_CODEC } from '../../../src/typed/codec.ts'
import { survives } from '../../../src/typed/exact-values.ts'
import { msgpack } from '../../../src/typed/msgpack.ts'
import fc from '../../support/fast-check.ts'

const CODECS = { JSON: JSON_CODEC, MessagePack: msgpack }

class Point {
  x = 1
}
class List extends Array {}
class Day extends Date {}

const text = fc.oneof(
  fc.string(),
  fc.string({ unit: 'binary' }),
  fc.constantFrom('__proto__', 'toJSON', 'constructor', '0', '\ud800', '\ufeff', `\ufeff${'x'.repeat(99)}`),
)
const odd = fc.constantFrom<unknown>(
  undefined,
  -0,
  Number.NaN,
  Number.POSITIVE_INFINITY,
  2 ** 53,
  5n,
  () => 1,
  Symbol('s'),
  new Point(),
  List.of(1),
  new Day(0),
  new Map([['a', 1]]),
  new Set([1]),
  Buffer.of(1),
  /a/,
  new Array(2),
  Object.assign([1], { named: 2 }),
  Object.assign(new Array(1), { named: 2 }),
  Object.assign(Object.create(null), { a: 1 }),
  Object.create(Array.prototype),
  Object.defineProperty({}, 'a', { value: 1 }),
  Object.defineProperty({}, 'toJSON', { value: () => 1 }),
  Object.defineProperty([], 'toJSON', { value: () => 1 }),
  { [Symbol.toStringTag]: 'Other' },
)
const { value: anyValue } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.oneof(text, fc.double(), fc.maxSafeInteger(), fc.boolean(), fc.constant(null), fc.date(), odd, odd),
    fc.array(tie('value'), { maxLength: 2 }),
    fc.array(fc.tuple(text, tie('value')), { maxLength: 2 }).map((entries) => Object.fromEntries(entries)),
  ),
}))

for (const [name, codec] of Object.entries(CODECS)) {
  test(`${name}: a value that skips the full check is decoded exactly as it was`, () => {
    let skipped = 0
    fc.assert(
      fc.property(anyValue, (value) => {
        if (!survives(codec, value)) return
        skipped += 1
        const payload = new Uint8Array(Buffer.from(codec.encode(value)))
        assert.deepEqual(codec.decode(payload), value)
      }),
      { numRuns: 5_000 },
    )
    assert.ok(skipped > 1_000, `only ${skipped} values`)
  })

  test(`${name}: sends and refuses the same values as the full check`, async (t) => {
    const cluster = await Cluster.create({ nodeName: 'one', bind: '127.0.0.1:0', threads: 'none' })
    t.after(() => cluster.shutdown())
    const publish = t.mock.method(cluster, 'publish', async () => undefined)
    const schema = z.union([z.object({ a: z.number() }), z.date(), z.array(z.unknown()), z.unknown()])
    const schemas = { topics: { t: { request: schema } } }
    const [quick, full] = [codec, { ...codec }].map((one) => typed(cluster, schemas, one))
    const outcomeOf = (api: typeof quick, value: unknown) =>
      api.publish('t', value).then(
        () => String(publish.mock.calls.at(-1)?.arguments[1]),
        (error: Error) => ({ refused: error.message }),
      )
    let refused = 0
    await fc.assert(
      fc.asyncProperty(anyValue, async (value) => {
        publish.mock.resetCalls()
        const expected = await outcomeOf(full, value)
        if (publish.mock.callCount() === 0) refused += 1
        return isDeepStrictEqual(await outcomeOf(quick, value), expected)
      }),
      { numRuns: 1_500 },
    )
    assert.ok(refused > 100 && refused < 1_400, `${refused} were refused`)
  })

  test(`${name}: validates a usual value once, and twice with a copy of the codec`, async (t) => {
    const cluster = await Cluster.create({ nodeName: 'one', bind: '127.0.0.1:0', threads: 'none' })
    t.after(() => cluster.shutdown())
    const order = { id: 2 ** 40, items: [{ name: '열쇠', price: 0.5, gift: false, note: null }] }
    for (const [one, validations] of [
      [codec, 1],
      [{ ...codec }, 2],
    ] as const) {
      const isValid = t.mock.fn(() => true)
      await typed(cluster, { topics: { t: { request: z.custom(isValid) } } }, one).publish('t', order)
      assert.equal(isValid.mock.callCount(), validations)
    }
  })
}

test('leaves values with more than 16 levels to the full check', () => {
  const nested = (levels: number): unknown => (levels === 0 ? 1 : [{ a: nested(levels - 2) }])
  assert.deepEqual([survives(JSON_CODEC, nested(16)), survives(JSON_CODEC, [nested(16)])], [true, false])
})

test('MessagePack keeps dates, and JSON does not', () => {
  assert.deepEqual([survives(msgpack, new Date(5)), survives(JSON_CODEC, new Date(5))], [true, false])
})

test('leaves an invalid date and a lone surrogate to the full check of MessagePack', () => {
  for (const value of [new Date(Number.NaN), '\ud800', { '\ud800': 1 }])
    assert.equal(survives(msgpack, value), false)
})
