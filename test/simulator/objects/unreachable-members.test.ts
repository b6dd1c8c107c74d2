/** Holders that cannot reach a member which others can. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SimulatedProcess } from 'folkmoot/simulator'
import { BRIEF, Gateway, MANY_KEYS } from './gateway.ts'
import { countOf, IN_MEMORY, Scene } from './scene.ts'

function separate({ scene }: Gateway, one: SimulatedProcess, other: SimulatedProcess): void {
  scene.sim.cut(one, other)
  scene.sim.cut(other, one)
}

for (const isInPair of [false, true])
  test(`drains a holder ${isInPair ? 'of' : 'beside'} a pair that cannot reach each other`, async (t) => {
    const gateway = await Gateway.start(t, 4)
    const [one, other, third] = gateway.holders
    await gateway.expect(1, MANY_KEYS)
    separate(gateway, one, other)
    const { error } = await gateway.scene.drain(isInPair ? one : third)
    await gateway.expect(2, MANY_KEYS)
    assert.equal(error, undefined)
    assert.equal(await gateway.scene.metric('objects.duplicates'), 0)
  })

test('fails only keys of the holder that a new one cannot reach, and opens none of them twice', async (t) => {
  const gateway = await Gateway.start(t, 3)
  const { scene } = gateway
  const [distant] = gateway.holders
  const [distantKeys, keys] = await gateway.split(distant, MANY_KEYS)
  const started = scene.sim.start(1)
  separate(gateway, distant, gateway.holders[3])
  await started
  await scene.sim.advance('20s')
  await gateway.expect(2, keys)
  assert.equal(countOf(await scene.callAll(gateway.node, distantKeys, '', BRIEF), 1), 0)
})

for (const holders of [1, 2])
  test(`opens all keys within 15 s of the last start, beside a member of another service that ${holders} holder(s) cannot reach`, async (t) => {
    const scene = await Scene.start(t, 2, (name) => (['n1', 'n2'].includes(name) ? undefined : IN_MEMORY))
    const { sim } = scene
    let startedAt = 0
    for (let i = 0; i < holders; i++) {
      startedAt = sim.now
      const started = sim.start(1)
      sim.cut(scene.nodes[2 + i], scene.nodes[1])
      await started
      await sim.advance('6s')
    }
    await scene.expect(scene.nodes[2], 1)
    assert.ok(sim.now - startedAt < 15_000, `${sim.now - startedAt} ms`)
    scene.assertWarned(/keys open now, although "n2" cannot be reached/)
  })
