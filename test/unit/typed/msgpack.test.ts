/** `folkmoot/msgpack`, compared with bytes of the libraries for Go and Python. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { Packr } from 'msgpackr'
import { z } from 'zod'
import { Cluster, type Invalid, InvalidPayload, typed } from '../../../src/index.ts'
import { codecChange } from '../../../src/typed/codec-changes.ts'
import { msgpack } from '../../../src/typed/msgpack.ts'
import { MAX_LEVELS } from '../../../src/wire/msgpack/plain-decoder.ts'
import fc from '../../support/fast-check.ts'

const RECORD = {
  version: '1.2.3',
  port: 7946,
  load: 0.25,
  up: true,
  tags: { city: 'Zürich' },
  hosts: ['web-1', 'web-2'],
  at: new Date(1_700_000_000_005),
  raw: Uint8Array.of(0, 255),
  big: 2n ** 64n - 1n,
  none: null,
}
/**
 * The record as written by Go: a struct with `Port int64` and github.com/vmihailenco/msgpack 5.3.5.
 */
const BY_GO =
  '8aa776657273696f6ea5312e322e33a4706f7274d30000000000001f0aa46c6f6164cb3fd0000000000000a27570c3a47461677381a463697479a75ac3bc72696368a5686f73747392a57765622d31a57765622d32a26174d7ff01312d006553f100a3726177c40200ffa3626967cfffffffffffffffffa46e6f6e65c0'
/**
 * The record as written by Python: a dict and `packb(record, datetime=True)` of msgpack 1.0.3. Both
 * libraries also read these bytes.
 */
const BY_PYTHON =
  '8aa776657273696f6ea5312e322e33a4706f7274cd1f0aa46c6f6164cb3fd0000000000000a27570c3a47461677381a463697479a75ac3bc72696368a5686f73747392a57765622d31a57765622d32a26174d7ff01312d006553f100a3726177c40200ffa3626967cfffffffffffffffffa46e6f6e65c0'

test('reads the bytes of Go and Python, and writes the same bytes as Python', () => {
  for (const bytes of [BY_GO, BY_PYTHON])
    assert.equal(codecChange(RECORD, msgpack.decode(Buffer.from(bytes, 'hex'))), undefined)
  assert.equal(Buffer.from(msgpack.encode(RECORD)).toString('hex'), BY_PYTHON)
})

// Go does not read a float into an integer.
test('writes integers as integers, also beyond 32 bits', () => {
  const whole = { 5: '05', 4294967295: 'ceffffffff', 1700000000005: 'd30000018bcfe56805' }
  for (const [number, bytes] of Object.entries(whole)) {
    assert.equal(Buffer.from(msgpack.encode(Number(number))).toString('hex'), bytes)
    assert.equal(msgpack.decode(Buffer.from(bytes, 'hex')), Number(number))
  }
  assert.equal(Buffer.from(msgpack.encode(-(2 ** 40))).toString('hex'), 'd3ffffff0000000000')
})

test('converts the properties of an object, and leaves the object as it was', () => {
  const made = () => ({ gone: undefined, set: new Set([1]), map: new Map([['a', undefined]]), at: 2 ** 40 })
  const value = made()
  const hex = (one: unknown) => Buffer.from(msgpack.encode(one)).toString('hex')
  assert.equal(hex(value), hex({ set: [1], map: {}, at: 2n ** 40n }))
  assert.deepEqual(value, made())
})

/** The rules of the codec, with a copy of everything. */
function copied(value: unknown): unknown {
  if (typeof value === 'number')
    return Number.isSafeInteger(value) && (value >= 2 ** 32 || value < -(2 ** 31)) ? BigInt(value) : value
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array || value instanceof Date)
    return value
  if (Array.isArray(value) || value instanceof Set) return Array.from(value, copied)
  if ('toJSON' in value && typeof value.toJSON === 'function') return copied(value.toJSON())
  const entries = Object.entries(value instanceof Map ? Object.fromEntries(value) : value)
  return Object.fromEntries(
    entries.flatMap(([name, inner]) => (inner === undefined ? [] : [[name, copied(inner)]])),
  )
}

class Account {}
class List extends Array<unknown> {}

const { value: anyValue } = fc.letrec((tie) => {
  const items = fc.array(tie('value'), { maxLength: 4 })
  const entries = fc.array(fc.tuple(fc.constantFrom('a', 'b', '7', '이름', '__proto__'), tie('value')), {
    maxLength: 4,
  })
  // A change of the caller's value would throw.
  const objectOf = (prototype: object | null) =>
    entries.map((all) => Object.freeze(Object.setPrototypeOf(Object.fromEntries(all), prototype)))
  return {
    value: fc.oneof(
      { maxDepth: 4 },
      fc.oneof(
        fc.constantFrom(undefined, null, true, 2 ** 40, -(2 ** 31) - 1, 5n, new Date(5), Uint8Array.of(1)),
        fc.double(),
        fc.integer(),
        fc.string(),
      ),
      items.map((all) => Object.freeze(all)),
      fc.sparseArray(tie('value'), { maxLength: 4 }),
      items.map((all) => List.from(all)),
      items.map((all) => new Set(all)),
      entries.map((all) => new Map(all)),
      ...[Object.prototype, null, Account.prototype, { inherited: 1 }].map(objectOf),
      tie('value').map((inner) => ({ toJSON: () => inner })),
      tie('value').map((inner) => Object.defineProperty({}, 'got', { get: () => inner, enumerable: true })),
    ),
  }
})

test('writes any value as it would write a converted copy of it', () => {
  const packr = new Packr({ useRecords: false, variableMapSize: true, encodeUndefinedAsNil: true })
  fc.assert(
    fc.property(anyValue, (value) => {
      assert.equal(
        Buffer.from(msgpack.encode(value)).toString('hex'),
        packr.pack(copied(value)).toString('hex'),
      )
    }),
    { numRuns: 2_000 },
  )
})

test('sends exactly the levels and the number of values that a receiver takes', () => {
  const wrappers = [
    (inner: unknown) => [inner],
    (inner: unknown) => ({ inner }),
    (inner: unknown) => new Set([inner]),
    (inner: unknown) => new Map([['inner', inner]]),
    (inner: unknown) => ({ toJSON: () => [inner] }),
  ]
  for (const wrap of wrappers)
    for (const innermost of [1, [], { omitted: undefined }]) {
      const deepest = Array.from({ length: MAX_LEVELS }).reduce(wrap, innermost)
      msgpack.decode(Buffer.from(msgpack.encode(deepest)))
      assert.throws(() => msgpack.encode(wrap(deepest)), /more than 500 levels/)
    }
  const cycle: unknown[] = []
  cycle.push(cycle)
  assert.throws(() => msgpack.encode(cycle), /more than 500 levels/)
  msgpack.encode(new Array(2 ** 20 - 1).fill([]))
  assert.throws(() => msgpack.encode(new Array(2 ** 20).fill([])), /too many values/)
})

test('reads back any value of JSON', () => {
  // A property `__proto__` is left out by the decoder, since it would change the prototype of an
  // object that is merged with others.
  const values = fc.jsonValue({ maxDepth: 5 }).filter((value) => !JSON.stringify(value).includes('__proto__'))
  fc.assert(
    fc.property(values, (value) => {
      assert.equal(codecChange(value, msgpack.decode(Buffer.from(msgpack.encode(value)))), undefined)
    }),
  )
})

test('rejects values that it cannot carry', () => {
  for (const value of [
    new Float64Array(2),
    new ArrayBuffer(2),
    { a: [new DataView(new ArrayBuffer(8))] },
    new Map([['a', new Int16Array(2)]]),
  ])
    assert.throws(() => msgpack.encode(value), /only from a Uint8Array/)
  assert.throws(() => msgpack.encode(new Date(Number.NaN)), /invalid date/)
  assert.throws(() => msgpack.encode(2n ** 64n), RangeError)
})

test('rejects malformed and dangerous payloads', () => {
  const refused = {
    'an array of 2^32 - 1 items': 'ddffffffff',
    'a map of 2^31 pairs': 'df80000000',
    'a text of 2^32 - 1 bytes': 'dbffffffff',
    'a thousand arrays in each other': `${'91'.repeat(1_000)}c0`,
    // msgpackr defines a record for these bytes, and compiles code for it after a few reads.
    'a record definition': 'd4724091a16101',
    'a regular expression': 'c7047892a161a0',
    'two values': '0101',
    'no value': '',
  }
  for (const [what, bytes] of Object.entries(refused))
    assert.throws(() => msgpack.decode(Buffer.from(bytes, 'hex')), Error, what)
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 64 }), (bytes) => {
      try {
        msgpack.decode(bytes)
      } catch (error) {
        assert.ok(error instanceof Error)
      }
    }),
    { numRuns: 2_000 },
  )
})

test('carries dates and bytes with typed()', async (t) => {
  const cluster = await Cluster.create({ nodeName: 'packer', bind: '127.0.0.1:0', threads: 'none' })
  t.after(() => cluster.shutdown())
  const load = z.object({ at: z.date(), disk: z.instanceof(Uint8Array), cpu: z.array(z.number()) })
  const pool = typed(cluster, { events: { load }, queries: { now: { response: z.date() } } }, msgpack)
  const value = { at: new Date(1_700_000_000_000), disk: Uint8Array.of(1, 2), cpu: [12, 80, 1_000, 7] }
  const received = new Promise((resolve) => pool.onEvent('load', (event) => resolve(event.value)))
  await pool.userEvent('load', value)
  assert.equal(codecChange(value, await received), undefined)
  pool.onQuery('now', () => value.at)
  const { finished } = await pool.query('now')
  assert.deepEqual((await finished).answers, [{ from: 'packer', value: value.at }])

  const numbers = { cpu: 12, memory: 830, disk: 71, requests: 1_204, errors: 0 }
  assert.ok(msgpack.encode(numbers).length < 0.75 * JSON.stringify(numbers).length)
  // MessagePack has no type for a Set, which would arrive as a list.
  await assert.rejects(
    typed(cluster, { queries: { any: {} } }, msgpack).query('any', new Set([1])),
    InvalidPayload,
  )

  const invalid: Promise<Invalid[]> = once(cluster, 'invalid')
  await cluster.userEvent('load', '{"cpu": 1}')
  assert.equal((await invalid)[0].name, 'load')
})
