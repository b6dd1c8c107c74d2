import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encode } from '../../../../src/objects/values/encoding.ts'
import { Notes, parseState, unpack } from '../../../../src/objects/values/notes.ts'
import { outlineOf } from '../../../../src/objects/values/outline.ts'

test('writes the stored format', () => {
  assert.equal(new Notes([], 0).addTo('{"a":1}'), '{"a":1}')
  assert.equal(new Notes([], { a: 0 }).addTo('{"a":1}'), '{"a":1}\u001e{"initial":{"a":0},"v":1}')
  assert.equal(
    new Notes(['cents', '"지갑"'], { a: 0 }).addTo('{"a":1}'),
    '{"a":1}\u001e{"migrations":2,"ids":["cents","\\"지갑\\""],"referentialEqualities":[0],"initial":{"a":0},"types":{"v":1}}',
  )
})

test('reads its notes apart from the annotations of the state', () => {
  assert.deepEqual(parseState(new Notes(['cents'], { at: 0 }).addTo(encode('state', { at: new Date(0) }))), {
    json: { at: '1970-01-01T00:00:00.000Z' },
    annotations: { __proto__: null, values: { at: ['Date'] }, v: 1 },
    migrations: 1,
    ids: ['cents'],
    outline: { at: 0 },
  })
})

test('reads no IDs in a state that has only a count, or something else in their place', () => {
  for (const text of ['{}', '{}\u001e{"migrations":2}', '{}\u001e{"migrations":2,"ids":"cents"}'])
    assert.deepEqual(parseState(text).ids, [])
})

test('recognizes only the states with its own IDs and outline', () => {
  const text = new Notes(['a', 'b'], { n: 0 }).addTo('{"n":1}')
  assert.ok(new Notes(['a', 'b'], { n: 0 }).areOf(text))
  for (const other of [
    new Notes(['b', 'a'], { n: 0 }),
    new Notes(['a'], { n: 0 }),
    new Notes(['a', 'b'], { m: 0 }),
  ])
    assert.ok(!other.areOf(text))
})

test('compresses a long outline', () => {
  const outline = outlineOf(Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`property${i}`, 0])))
  const text = new Notes([], outline).addTo('{}')
  assert.ok(text.length < JSON.stringify(outline).length / 2)
  assert.deepEqual(unpack(parseState(text).outline), outline)
})
