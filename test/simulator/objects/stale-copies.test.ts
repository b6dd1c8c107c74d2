/** A copy that may be stale never overwrites a save, and an empty one never replaces a history. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { SimulatedProcess } from 'folkmoot/simulator'
import { type Counter, type CounterOptions, Database, IN_MEMORY, KEYS, Scene, sleep } from './scene.ts'

/** The first process only calls. */
const start = (t: TestContext, optionsOf: (name: string) => CounterOptions, holders = 3) =>
  Scene.start(t, 1 + holders, (name) => (name === 'n1' ? {} : optionsOf(name)))

/** It costs each key a call. */
async function keysAt(scene: Scene, { name }: SimulatedProcess, keys = KEYS): Promise<string[]> {
  const holders = await scene.holdersOf(scene.nodes[0], keys)
  const held = keys.filter((_, i) => holders[i] === name)
  assert.ok(held.length > 0)
  return held
}

test('saves the winner only after the slow save of the loser has landed', async (t) => {
  const database = new Database()
  const slowSaves: string[] = []
  let isSlow = true
  let mayLand = false
  const scene = await start(t, (name) => ({
    ...database.options(),
    idleTimeout: name === 'n2' ? 600_000 : 2_000,
    async save({ key, count }: Counter) {
      if (name !== 'n2' && isSlow) {
        slowSaves.push(key)
        while (!mayLand) await sleep(100)
      }
      database.set(key, count)
    },
  }))
  const { sim } = scene
  const [gateway, a] = scene.nodes
  const keys = await keysAt(scene, a)
  sim.partition([a])
  await scene.untilFailed(a, gateway)
  await scene.untilFailed(gateway, a)
  await scene.expect(gateway, 1, keys)
  await sim.until(() => keys.every((key) => slowSaves.includes(key)))
  isSlow = false
  // These calls come after the ones that are being saved, so their copies win.
  await scene.expect(a, 2, keys)
  sim.heal()
  await sim.until(() => sim.isOneView)
  // This is longer than a round waits for a duplicate to close.
  await sim.advance('12s')
  await scene.expect(gateway, 3, keys)
  const drained = scene.stop(a)
  mayLand = true
  await drained
  await sim.advance('5s')
  assert.deepEqual(new Set(keys.map((key) => database.get(key))), new Set([3]))
})

/** `a` has returned from a pause with stale copies of `keys`. `b` has saved those, and hangs. */
async function resumeBesideHung(t: TestContext, holders: number) {
  const database = new Database()
  const optionsOf = (name: string) => ({
    ...database.options(),
    idleTimeout: name === 'n2' ? 600_000 : 2_000,
  })
  const scene = await start(t, optionsOf, holders)
  const { sim } = scene
  const [gateway, a, b] = scene.nodes
  const stale = await keysAt(scene, a)
  a.pause()
  await scene.untilFailed(a, gateway)
  const keys = await keysAt(scene, b, stale)
  for (const count of [2, 3, 4, 5]) await scene.expect(gateway, count, keys)
  await sim.advance('5s')
  b.block()
  a.resume()
  await sim.advance('25s')
  const savedCounts = () => new Set(keys.map((key) => database.get(key)))
  assert.deepEqual(savedCounts(), new Set([5]))
  return { scene, gateway, a, b, keys, savedCounts }
}

// With two holders, nobody can tell the resumed one that it was declared failed.
for (const holders of [2, 3]) {
  test(`serves no stale copy while the holder that has saved it hangs, among ${holders}`, async (t) => {
    const { scene, gateway, b, keys, savedCounts } = await resumeBesideHung(t, holders)
    assert.deepEqual(new Set(await scene.callAll(gateway, keys)), new Set(['timeout']))
    b.unblock()
    await scene.sim.advance('5s')
    await scene.expect(gateway, 6, keys)
    await scene.stop(...scene.nodes)
    assert.deepEqual(savedCounts(), new Set([6]))
  })

  test(`saves no stale copy in a drain while the holder that has saved it hangs, among ${holders}`, async (t) => {
    const { scene, gateway, a, b, keys, savedCounts } = await resumeBesideHung(t, holders)
    const { error } = await scene.drain(a)
    assert.deepEqual(savedCounts(), new Set([5]))
    assert.match(`${error}`, /were not saved or moved/)
    b.unblock()
    await scene.sim.advance('5s')
    await scene.expect(gateway, 6, keys)
  })
}

/** `a` was blocked for longer than a pause, and nobody has declared it failed. Another holder hangs. */
async function unblockBesideHung(t: TestContext, holders: number) {
  const database = new Database()
  const scene = await start(t, () => ({ ...database.options(), idleTimeout: 600_000 }), holders)
  const [gateway, a, b] = scene.nodes
  const keys = await keysAt(scene, a)
  b.block()
  a.block()
  await scene.sim.advance('6s')
  a.unblock()
  return { scene, database, gateway, a, keys }
}

test('serves after a pause beside a hung holder, if a third one has not missed it', async (t) => {
  const { scene, gateway, keys } = await unblockBesideHung(t, 3)
  await scene.expect(gateway, 2, keys)
})

test('saves in a drain after a pause beside a hung holder, if their link has lasted', async (t) => {
  const { scene, database, a, keys } = await unblockBesideHung(t, 2)
  await scene.drain(a)
  assert.deepEqual(new Set(keys.map((key) => database.get(key))), new Set([1]))
})

test('keeps a state through a short pause, although it has had no call since it moved', async (t) => {
  const scene = await start(t, () => IN_MEMORY, 1)
  const [gateway, old] = scene.nodes
  for (const count of [1, 2]) await scene.expect(gateway, count)
  const [a] = await scene.sim.start(2)
  await scene.stop(old)
  a.pause()
  await scene.untilFailed(a, gateway)
  const counts = await scene.callAll(gateway)
  a.resume()
  await scene.sim.until(() => scene.sim.isOneView)
  await scene.sim.advance('5s')
  const emptied = KEYS.filter((_, i) => counts[i] === 1)
  await scene.expect(gateway, 3, emptied)
})
