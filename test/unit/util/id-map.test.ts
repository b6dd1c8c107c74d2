import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IdMap, nextId } from '../../../src/util/id-map.ts'
import { SeededRandom } from '../../../src/util/random.ts'

test('behaves like a Map, also for IDs that collide', () => {
  const random = new SeededRandom(1)
  const [ours, model] = [new IdMap<number>(), new Map<number, number>()]
  for (let step = 0; step < 5_000; step++) {
    const id = random.below(40) + random.below(4) * 2 ** 30
    const isSet = random.below(3) > 0
    for (const map of [ours, model]) isSet ? map.set(id, step) : map.delete(id)
    assert.deepEqual([ours.size, ours.get(id)], [model.size, model.get(id)])
  }
  assert.deepEqual(new Set(ours.values()), new Set(model.values()))
  assert.equal(nextId(2 ** 30 - 1), 0)
})

test('skips the IDs that are still in use after a wrap', () => {
  const map = new IdMap<string>()
  for (const id of [2 ** 30 - 1, 0]) map.set(id, 'pending')
  assert.equal(map.freeIdAfter(2 ** 30 - 2), 1)
})
