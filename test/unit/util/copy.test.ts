import assert from 'node:assert/strict'
import { test } from 'node:test'
import { copyOf } from '../../../src/util/copy.ts'

const sample = () => ({
  list: [{ n: 1 }],
  bytes: Buffer.from('ab'),
  date: new Date(1),
  map: new Map([['key', { n: 1 }]]),
  set: new Set([1]),
})

test('a copy does not change with its original', () => {
  const original = sample()
  const copy = copyOf(original)
  original.list[0].n = 2
  original.bytes.fill(0)
  original.date.setTime(2)
  for (const value of original.map.values()) value.n = 2
  original.set.clear()
  assert.deepEqual(copy, sample())
})

test('instances are not copied', () => {
  const { signal } = new AbortController()
  assert.equal(copyOf({ signal }).signal, signal)
})

test('a cycle is copied as a cycle', () => {
  const list: unknown[] = []
  list.push(list)
  const copy = copyOf(list)
  assert.equal(copy[0], copy)
})

test('the key __proto__ stays a key', () => {
  assert.deepEqual(Object.keys(copyOf(JSON.parse('{"__proto__":{"a":1}}'))), ['__proto__'])
})
