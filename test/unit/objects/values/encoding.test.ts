import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'
import fc from 'fast-check'
import SuperJSON from 'superjson'
import { decode, restore } from '../../../../src/objects/values/decoding.ts'
import { encode, KEPT_RULES, STATE_RULES } from '../../../../src/objects/values/encoding.ts'
import { parseState } from '../../../../src/objects/values/notes.ts'
import { TYPES_MARK } from '../../../../src/util/types-mark.ts'
import { SEED } from '../../../support/scale.ts'

const RUNS = { seed: SEED, numRuns: 500 }
const roundTrip = (value: unknown) => decode(encode('state', value))
function decodeStored(text: string): unknown {
  if (text === '') return undefined
  const { json, annotations } = parseState(text)
  return restore(json, annotations, true)
}
const refuses = (value: unknown, message: RegExp) =>
  assert.throws(() => encode('state', value), { code: 'ERR_INVALID_ARGUMENT', message })

const player = { name: '민지', joined: new Date(0) }
/** Databases hold these texts, so they never change. */
const STORED: readonly [value: unknown, json: string, types?: string][] = [
  [undefined, ''],
  [{ top: 5, tags: ['a', null] }, '{"top":5,"tags":["a",null]}'],
  [new Date(1), '"1970-01-01T00:00:00.001Z"', '{"values":["Date"],"v":1}'],
  [
    { none: undefined, big: -(2n ** 64n), odd: [Number.NaN, Number.POSITIVE_INFINITY], 'a.b\\': 1n },
    '{"none":null,"big":"-18446744073709551616","odd":["NaN","Infinity"],"a.b\\\\":"1"}',
    '{"values":{"none":["undefined"],"big":["bigint"],"odd.0":["number"],"odd.1":["number"],"a\\\\.b\\\\\\\\":["bigint"]},"v":1}',
  ],
  [
    [Buffer.from('한'), Uint8Array.of(0, 255)],
    '["7ZWc","AP8="]',
    '{"values":{"0":[["custom","Buffer"]],"1":[["custom","bytes"]]},"v":1}',
  ],
  [
    { byId: new Map([[1n, player]]), online: new Set([player]) },
    '{"byId":[["1",{"name":"민지","joined":"1970-01-01T00:00:00.000Z"}]],"online":[{"name":"민지","joined":"1970-01-01T00:00:00.000Z"}]}',
    '{"values":{"byId":["map",{"0.0":["bigint"],"0.1.joined":["Date"]}],"online":["set",{"0.joined":["Date"]}]},"referentialEqualities":{"byId.0.1":["online.0"]},"v":1}',
  ],
]

/** No key ends with a backslash: after one, `JSON.parse()` of Node.js 24 misreads other keys that have an escape. */
const keys = fc.oneof(
  fc.constantFrom('', '.', 'a\\b', 'a.b', '0', '1', '방', TYPES_MARK, 'toJSON'),
  fc.stringMatching(/^[a-c.]{1,3}$/),
)
const jsonLeaves = fc.oneof(
  fc.constantFrom(null, true, false, TYPES_MARK, '\ud800', '\0', '\ufeff한'),
  fc.string(),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map((number) => number + 0),
)
const leaves = fc.oneof(
  jsonLeaves,
  fc.constantFrom(undefined, Number.NaN, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY, 1n),
  fc.bigInt(),
  fc.date({ noInvalidDate: true }),
  fc.uint8Array(),
  fc.uint8Array().map((bytes) => Buffer.from(bytes)),
)
/** Each container takes its parts from the leaves and the earlier containers, so many are shared. */
const values = fc
  .tuple(
    fc.array(leaves, { minLength: 1, maxLength: 6 }),
    fc.array(fc.tuple(fc.nat(3), fc.array(fc.tuple(keys, fc.nat(), fc.nat()), { maxLength: 3 })), {
      maxLength: 7,
    }),
  )
  .map(([start, containers]) => {
    const pool: unknown[] = [...start]
    for (const [type, parts] of containers) {
      const at = (index: number) => pool[index % pool.length]
      const items = parts.map(([, index]) => at(index))
      const record = Object.fromEntries(parts.map(([key], i) => [key, items[i]]))
      const map = new Map(parts.map(([, , index], i) => [at(index), items[i]]))
      pool.push([items, record, map, new Set(items)][type])
    }
    return pool.reverse()
  })

/** All parts in their order, with a number for each distinct object. */
function shapeOf(value: unknown, seen = new Map<object, number>()): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (seen.has(value)) return { same: seen.get(value) }
  seen.set(value, seen.size)
  if (value instanceof Date) return { date: value.getTime() }
  const parts = Symbol.iterator in value ? [...(value as Iterable<unknown>)] : Object.entries(value)
  return [value.constructor.name, parts.map((part) => shapeOf(part, seen))]
}

test('writes and reads the stored form', () => {
  for (const [value, json, types] of STORED) {
    const text = types === undefined ? json : json + TYPES_MARK + types
    assert.equal(encode('state', value), text)
    for (const read of [decode, decodeStored]) assert.deepEqual(shapeOf(read(text)), shapeOf(value))
  }
})

test('keeps each value with its types, its order and its shared objects', () => {
  const property = fc.property(values, (value) => {
    const before = shapeOf(value)
    const text = encode('state', value)
    assert.deepEqual(shapeOf(value), before)
    for (const read of [decode, decodeStored]) assert.deepEqual(shapeOf(read(text)), before)
    assert.equal(encode('state', decode(text)), text)
    assert.ok(text.isWellFormed() && text.split(TYPES_MARK).length <= 2)
    JSON.parse(text.split(TYPES_MARK)[0])
  })
  fc.assert(property, RUNS)
})

test('writes what superjson reads, and reads what it writes', () => {
  const oracle = new SuperJSON()
  const serialize = (bytes: Uint8Array) => Buffer.from(bytes).toString('base64')
  oracle.registerCustom<Buffer, string>(
    { isApplicable: Buffer.isBuffer, serialize, deserialize: (text) => Buffer.from(text, 'base64') },
    'Buffer',
  )
  oracle.registerCustom<Uint8Array, string>(
    {
      isApplicable: (value) => value instanceof Uint8Array,
      serialize,
      deserialize: (text) => new Uint8Array(Buffer.from(text, 'base64')),
    },
    'bytes',
  )
  const property = fc.property(values, (value) => {
    const [json, types = '{"v":1}'] = encode('state', value).split(TYPES_MARK)
    const theirs = oracle.serialize(value)
    assert.equal(json, JSON.stringify(theirs.json))
    assert.deepEqual(JSON.parse(types).values, theirs.meta?.values)
    // superjson's own list of shared objects loses some, so the stored format has never had that one.
    const meta = { values: JSON.parse(types).values, v: 1 }
    assert.deepEqual(
      oracle.deserialize({ json: JSON.parse(json), meta }),
      decode(JSON.stringify(theirs.json) + TYPES_MARK + JSON.stringify(meta)),
    )
  })
  fc.assert(property, RUNS)
})

test('treats constructor, prototype and __proto__ as ordinary names', () => {
  for (const name of ['constructor', 'prototype', '__proto__']) {
    const shared = Object.fromEntries([[name, new Date(1)]])
    const value = Object.fromEntries([
      [name, shared],
      ['same', shared],
      ['tags', new Set([1])],
    ])
    for (const read of [decode, decodeStored]) {
      const copy = Object(read(encode('state', value)))
      assert.deepEqual(copy, value)
      assert.equal(copy.same, copy[name])
    }
  }
})

test('keeps the missing prototype of an object in a state, and gives one to that in a message', () => {
  const words = () => Object.assign(Object.create(null), { 말: 1, at: new Date(1) })
  const state = { 'a.b': words(), byRoom: new Map([['방', words()]]), plain: {} }
  for (const read of [decode, decodeStored]) {
    assert.deepEqual(read(encode('state', state, STATE_RULES)), state)
    assert.deepEqual(read(encode('state', Object.create(null), STATE_RULES)), Object.create(null))
  }
  assert.equal(encode('result', Object.assign(Object.create(null), { a: 1 })), '{"a":1}')
})

test('takes an instance in the result of keep as its toJSON() or its properties, whose types stay', () => {
  class Session {
    until = new Date(1)
    link = new URL('https://example.com/')
    rights = new (class Rights extends Array {})()
    since = new (class Day extends Date {})(2)
  }
  const kept = { until: new Date(1), link: 'https://example.com/', rights: [], since: new Date(2) }
  assert.deepEqual(decode(encode('state', [new Session(), Buffer.of(1)], KEPT_RULES)), [kept, Buffer.of(1)])
  for (const hidden of [
    new Error(),
    Promise.resolve(),
    new (class Cache extends Map {})(),
    new Float32Array(),
  ])
    assert.throws(() => encode('state', { hidden }, KEPT_RULES), {
      message: /^state\.hidden is an instance of/,
    })
})

test('writes JSON as JSON.stringify does', () => {
  const property = fc.property(fc.json(), (json) => {
    const value = JSON.parse(json)
    assert.equal(encode('state', value), JSON.stringify(value))
  })
  fc.assert(property, RUNS)
  assert.deepEqual(roundTrip([-0, 1n]), [0, 1n])
})

test('reads a state that it can write again, whatever part an operator has replaced', () => {
  const replacements = fc.oneof(
    jsonLeaves,
    fc.constantFrom('[]', '{}', '[[1]]', '[1,1]').map((text) => JSON.parse(text)),
  )
  const property = fc.property(values, fc.nat(20), replacements, (value, index, replacement) => {
    const [json, types] = encode('state', value).split(TYPES_MARK)
    let count = 0
    const edited = JSON.stringify(JSON.parse(json, (_, part) => (count++ === index ? replacement : part)))
    encode('state', decodeStored(types === undefined ? edited : edited + TYPES_MARK + types))
  })
  fc.assert(property, RUNS)
})

test('applies an annotation only where the value of an operator fits', () => {
  const shared = { n: 1 }
  const state = {
    at: new Date(0),
    none: undefined,
    big: 1n,
    map: new Map(),
    bytes: Buffer.of(1),
    a: shared,
    b: shared,
  }
  const types = encode('state', state).split(TYPES_MARK)[1]
  const read = (json: object) => decodeStored(JSON.stringify(json) + TYPES_MARK + types)
  const unfit = { at: null, none: 5, big: 'many', map: {}, bytes: '?', a: { n: 1 }, b: { n: 2 } }
  assert.deepEqual(read(unfit), unfit)
  assert.deepEqual(read({ at: 'soon 1' }), { at: 'soon 1' })
  assert.deepEqual(read({ at: '2030-01-02T00:00:00+00:00', big: 7 }), { at: new Date('2030-01-02'), big: 7n })
})

test('takes the values of another realm', () => {
  const source =
    'const p = { at: new Date(1) }; ({ list: [p], map: new Map([[p, new Set([1n])]]), bytes: Uint8Array.of(1) })'
  const p = { at: new Date(1) }
  const own = { list: [p], map: new Map([[p, new Set([1n])]]), bytes: Uint8Array.of(1) }
  assert.equal(encode('state', runInNewContext(source)), encode('state', own))
  assert.equal(encode('state', runInNewContext('({ a: [{}] })')), '{"a":[{}]}')
  refuses(runInNewContext('[new (class Player {})()]'), /^state\[0\] is an instance of Player/)
})

test('refuses what would change, with its path', () => {
  refuses({ a: [1, () => 1] }, /^state\.a\[1\] is a function/)
  refuses({ toJSON: () => 1 }, /^state\.toJSON is a function/)
  refuses(new Map([['k', Symbol()]]), /^state\[0\]\[1\] is a symbol/)
  refuses({ at: new Date(Number.NaN) }, /^state\.at is an invalid Date/)
  refuses(new Array(2), /^state\[0\] is a hole/)
  for (const Base of [Object, Array, Map, Set, Date, Uint8Array] as (new () => object)[])
    refuses({ x: new (class Own extends Base {})() }, /^state\.x is an instance of Own/)
  for (const value of [/a/, new Error(), new URL('a:b'), new Float32Array(), Promise.resolve(), Object(1)])
    refuses([value], /^state\[0\] is an instance of/)
  const cycle: { parts: unknown[] } = { parts: [] }
  cycle.parts.push(cycle)
  refuses(cycle, /^state\.parts\[0\] is an object that contains itself/)
})

test('bounds the nesting and the expansion of shared objects', () => {
  const nest = (levels: number, inner: unknown, wrap = (part: unknown): unknown => [part]) =>
    Array.from({ length: levels }).reduce(wrap, inner)
  for (const leaf of [1, 1n]) {
    assert.deepEqual(roundTrip(nest(100, leaf)), nest(100, leaf))
    refuses(nest(101, leaf), /nested more than 100 deep/)
  }
  const deep = nest(60, 1)
  refuses([deep, nest(60, deep)], /nested more than 100 deep/)
  refuses(
    nest(60, 1, (part) => [part, part]),
    /^state is too large/,
  )
})

test('changes no prototype for the paths of a damaged row', () => {
  const types = '{"referentialEqualities":{"a":["__proto__.polluted","b.__proto__"]},"v":1}'
  assert.deepEqual(decode(`{"a":{"x":1},"b":{}}${TYPES_MARK}${types}`), { a: { x: 1 }, b: {} })
  assert.ok(!('polluted' in {}))
})
