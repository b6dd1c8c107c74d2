/** A step of the wall clock, as by NTP, is no pause, and does not age a copy. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IN_MEMORY, KEYS, Scene } from './scene.ts'

for (const stepMs of [120_000, -120_000]) {
  test(`a step of ${stepMs} ms in a network partition lets no young copy win`, async (t) => {
    const scene = await Scene.start(t, 2, () => IN_MEMORY)
    const { sim } = scene
    const [old, stepped] = scene.nodes
    const holders = await scene.holdersOf(old)
    const keys = KEYS.filter((_, i) => holders[i] === old.name)
    await sim.advance('70s')
    sim.partition([old], [stepped])
    await scene.untilFailed(old, stepped)
    for (const count of [1, 2, 3]) await scene.expect(stepped, count, keys)
    stepped.jumpClock(stepMs)
    await sim.advance('2s')
    sim.heal()
    await sim.until(() => sim.isOneView)
    await sim.advance('5s')
    await scene.expect(old, 2, keys)
  })

  test(`a step of ${stepMs} ms beside a hung holder delays no call`, async (t) => {
    const scene = await Scene.start(t, 3, () => IN_MEMORY)
    const { sim } = scene
    const [stepped, hung] = scene.nodes
    const holders = await scene.holdersOf(stepped)
    const keys = KEYS.filter((_, i) => holders[i] === stepped.name)
    hung.block()
    await sim.advance(500)
    stepped.jumpClock(stepMs)
    const startedAt = sim.now
    await scene.expect(stepped, 2, keys)
    assert.ok(sim.now - startedAt < 100, `${sim.now - startedAt} ms`)
  })
}
