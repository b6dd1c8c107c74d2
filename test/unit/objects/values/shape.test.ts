import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encode } from '../../../../src/objects/values/encoding.ts'
import { parseState } from '../../../../src/objects/values/notes.ts'
import { Shape } from '../../../../src/objects/values/shape.ts'

type Data = ReturnType<typeof JSON.parse>

/** Each migration appends its ID to the state. */
const shapeOf = (...ids: string[]) =>
  new Shape(
    { log: '' },
    ids.map((id) => ({ id, from: { log: '' }, to: (old: Data) => ({ log: old.log + id }) })),
  )
const write = (shape: Shape, state: object) => shape.openCurrent(state).notes.addTo(encode('state', state))
const open = (shape: Shape, text: string) => shape.openEncoded(text, true)
const newer = (message: RegExp) => ({ code: 'ERR_OBJECT_NEWER', message })

test('passes the migrations that a state has not passed, in their order', () => {
  for (const [ids, log] of [
    [[], 'abc'],
    [['a'], 'bc'],
    [['a', 'b', 'c'], ''],
  ] as const) {
    const { state, isMigrated } = open(shapeOf('a', 'b', 'c'), write(shapeOf(...ids), { log: '' }))
    assert.deepEqual(state, { log })
    assert.equal(isMigrated, log !== '')
  }
})

test('passes no migration for a new key', () => {
  assert.deepEqual(shapeOf('a').openBlank().state, { log: '' })
})

test('refuses a state unless the list begins with its migrations', () => {
  const text = write(shapeOf('a', 'b'), { log: '' })
  assert.throws(
    () => open(shapeOf('a'), text),
    newer(/passed 2 migrations, and this holder has 1, without "b"/),
  )
  assert.throws(
    () => open(shapeOf('a', 'x', 'b'), text),
    newer(/"b" as migrations\[1\], where this holder has "x"/),
  )
  for (const ids of [['b', 'a'], ['x', 'b'], ['b']])
    assert.throws(() => open(shapeOf(...ids), text), newer(/"a" as migrations\[0\]/))
})

test('trusts a count without IDs, and then records them', () => {
  const text = '{"log":""}\u001e{"migrations":1}'
  for (const [ids, log] of [
    [['a'], ''],
    [['a', 'b'], 'b'],
  ] as const) {
    const { state, notes } = open(shapeOf(...ids), text)
    assert.deepEqual(state, { log })
    assert.deepEqual(parseState(notes.addTo('{}')).ids, ids)
  }
  assert.throws(() => open(shapeOf(), text), newer(/this holder has 0\. It stays unchanged/))
})

test('records the IDs also for a state with the properties of another release', () => {
  const { notes } = open(shapeOf('a'), write(new Shape({ log: '', old: 0 }, []), { log: '', old: 0 }))
  assert.deepEqual(parseState(notes.addTo('{}')).ids, ['a'])
})

test('checks each migration against the shape that follows it', () => {
  const drop = { id: 'drop', from: { n: 0, email: '' }, to: (old: Data) => ({ n: old.n }) }
  const then = (from: object) => ({ id: 'then', from, to: (old: Data) => old })
  const leavesOut = /migrations\[0\] \("drop"\) leaves out state\.email/
  assert.throws(() => new Shape({ n: 0, email: '' }, [drop]), leavesOut)
  assert.throws(() => new Shape({ n: 0 }, [drop, then({ n: 0, email: '' })]), leavesOut)
  assert.throws(() => new Shape(undefined, [drop]), leavesOut)
  assert.doesNotThrow(() => new Shape({ n: 0, email: '' }, [drop, then({ n: 0 })]))
})

test('fills a state from from before a migration, and from initial after it', () => {
  const sum = { id: 'sum', from: { a: 0, b: 5 }, to: ({ a, b }: Data) => ({ sum: a + b }) }
  const { state } = open(new Shape({ sum: 0, level: 1 }, [sum]), write(new Shape({ a: 0 }, []), { a: 1 }))
  assert.deepEqual(state, { sum: 6, level: 1 })
})

test('leaves a property deleted through migrations that do not name it', () => {
  const next = (id: string) => ({ id, from: { n: 0 }, to: (old: Data) => ({ ...old, n: old.n + 1 }) })
  const initial = { n: 0, coupon: 10 }
  const text = write(new Shape(initial, []), { n: 0 })
  assert.deepEqual(open(new Shape(initial, [next('a'), next('b')]), text).state, { n: 2 })
})

test('migrates a kept text, and fills nothing without initial', () => {
  const lines = { id: 'lines', from: '', to: (text: Data) => ({ lines: text.split('\n') }) }
  const same = { id: 'same', from: { lines: [], title: '' }, to: (old: Data) => old }
  assert.deepEqual(new Shape(undefined, [lines, same]).openRaw('하나\n둘').state, { lines: ['하나', '둘'] })
})

test('refuses a state of another type than initial', () => {
  assert.throws(() => open(shapeOf(), '[]'), /has the type Array, and initial has Object/)
})

test('equals only a shape with the same initial and the same IDs', () => {
  assert.ok(shapeOf('a', 'b').equals(shapeOf('a', 'b')))
  for (const other of [shapeOf('b', 'a'), shapeOf('a'), shapeOf('a,b')])
    assert.ok(!shapeOf('a', 'b').equals(other))
  assert.ok(!shapeOf().equals(new Shape({ log: 'x' }, [])))
})
