/** Which of two copies of a key stays. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Gateway } from './gateway.ts'
import { type Counter, countOf, Database, IN_MEMORY, KEYS, keysOf, Scene } from './scene.ts'

for (const newcomer of [0, 1])
  test(`keeps the states of the old instance if the new one, n${newcomer + 1}, was alone at first`, async (t) => {
    const scene = await Scene.start(t, 2, () => IN_MEMORY, { pool: 'apart' })
    const [fresh, old] = newcomer === 0 ? scene.nodes : scene.nodes.toReversed()
    const keys = keysOf(50)
    await scene.expect(old, 1, keys)
    await scene.sim.advance('10s')
    for (const count of [1, 2, 3]) await scene.expect(fresh, count, keys).then(() => scene.sim.advance('1s'))
    const { address, port } = old.cluster.localMember()
    await scene.sim.settled(fresh.cluster.join([`${address}:${port}`]))
    await scene.sim.advance('1s')
    await scene.stop(old)
    await scene.expect(fresh, 2, keys)
    scene.assertWarned(/are dropped as duplicates/)
  })

for (const [name, kind] of Object.entries({
  'stays open': IN_MEMORY,
  'closes meanwhile': { ...IN_MEMORY, close() {}, idleTimeout: 1_000 },
}))
  test(`keeps an old copy with one call against a young one with many, which ${name}`, async (t) => {
    const gateway = await Gateway.start(t, 2, kind)
    const [frozen] = gateway.holders
    const [keys] = await gateway.split(frozen)
    await gateway.freeze(frozen)
    await gateway.count(1, 5, keys)
    await gateway.scene.sim.advance('3s')
    await gateway.thaw(frozen)
    await gateway.expect(2, keys)
  })

for (const { before, during } of [
  { before: 6, during: 3 },
  { before: 3, during: 6 },
])
  test(`keeps the copy with more calls after minutes, with ${before} before and ${during} meanwhile`, async (t) => {
    const gateway = await Gateway.start(t, 2)
    const [frozen] = gateway.holders
    const [keys] = await gateway.split(frozen)
    await gateway.count(2, before, keys)
    await gateway.freeze(frozen)
    await gateway.count(1, during, keys)
    await gateway.scene.sim.advance('90s')
    await gateway.thaw(frozen)
    await gateway.expect(7, keys)
  })

for (const isOpenAgain of [false, true])
  test(`does not save a stale copy with more calls, while the saved one is ${isOpenAgain ? 'open again' : 'closed'}`, async (t) => {
    const database = new Database()
    const gateway = await Gateway.start(t, 2, database.options())
    const { sim } = gateway.scene
    const [frozen] = gateway.holders
    const [keys] = await gateway.split(frozen)
    await gateway.count(2, 9, keys)
    await gateway.freeze(frozen)
    await gateway.count(1, 2, keys)
    await sim.until(() => keys.every((key) => database.has(key)), '2m')
    if (isOpenAgain) await gateway.expect(3, keys)
    await gateway.thaw(frozen)
    assert.equal(countOf(database.reasons, 'duplicate'), keys.length)
    assert.deepEqual(new Set(keys.map((key) => database.get(key))), new Set([isOpenAgain ? 3 : 2]))
    await gateway.expect(isOpenAgain ? 4 : 3, keys)
  })

test('opens the winner again before its next call, so that it loads what the calls of the loser have saved', async (t) => {
  const database = new Database()
  const handle = (counter: Counter): number => {
    database.set(counter.key, ++counter.count)
    return counter.count
  }
  const gateway = await Gateway.start(t, 2, { ...database.options(), handle, save() {} })
  const [frozen] = gateway.holders
  const [keys] = await gateway.split(frozen)
  await gateway.freeze(frozen)
  await gateway.count(2, 4, keys)
  frozen.resume()
  await gateway.scene.expect(frozen, 5, keys)
})

test('keeps an unsaved copy that has had calls since the other side of a partition has saved', async (t) => {
  const database = new Database()
  const scene = await Scene.start(t, 3, () => database.options())
  const { sim } = scene
  const [busy, , lone] = scene.nodes
  const holders = await scene.holdersOf(busy)
  const keys = KEYS.filter((_, i) => holders[i] !== lone.name)
  sim.partition([lone])
  await sim.advance('30s')
  await scene.expect(lone, 1, keys)
  for (const count of [2, 3, 4]) await scene.expect(busy, count, keys).then(() => sim.advance('25s'))
  assert.ok(keys.every((key) => database.get(key) === 1))
  await scene.expect(busy, 5, keys)
  sim.heal()
  await sim.until(() => sim.isOneView)
  await sim.advance('5s')
  await scene.expect(busy, 6, keys)
})
