import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BoundedMap, BoundedSet } from '../../../src/util/bounded-map.ts'

test('evicts the entry that was added longest ago', () => {
  const map = new BoundedMap<string, number>(2)
  const set = new BoundedSet<string>(2)
  for (const [i, key] of ['a', 'b', 'a', 'c'].entries()) {
    map.set(key, i)
    set.add(key)
  }
  assert.deepEqual([...map].flat(), ['a', 2, 'c', 3])
  assert.deepEqual([...set], ['a', 'c'])
})
