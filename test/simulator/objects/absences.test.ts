/** Keys without a storage wait for a holder that may only be paused or cut off, and not for one that has exited. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { diagnose } from '../../../src/agent/commands/doctor.ts'
import { type Absence, playAbsence } from './absences.ts'
import { Gateway } from './gateway.ts'
import { countOf, IN_MEMORY, KEYS, keysOf, Scene } from './scene.ts'
import { startStored } from './stored.ts'

const PATIENT = { timeout: 120_000 }

const ABSENCES: Absence[] = [
  { seed: 1, nodes: 3, how: 'paused', milliseconds: 15_000 },
  { seed: 1, nodes: 3, how: 'cut off', milliseconds: 15_000 },
  { seed: 2, nodes: 4, how: 'cut off', milliseconds: 10_000, deployAtMs: 5_000 },
]

for (const absence of ABSENCES)
  test(`loses no change in the absence ${JSON.stringify(absence)}`, async (t) => {
    const { confirmed, lost, ranAlthoughRefused } = await playAbsence(t, absence)
    assert.deepEqual(lost, [])
    assert.deepEqual(ranAlthoughRefused, [])
    assert.ok(confirmed > 100, `${confirmed} calls were confirmed`)
  })

async function startWithKeys(t: TestContext, nodes: number, options: ClusterOptions = {}) {
  const scene = await Scene.start(t, nodes, () => IN_MEMORY, { options })
  const [caller, victim] = [scene.nodes[0], scene.nodes[nodes - 1]]
  await scene.expect(caller, 1)
  await scene.sim.advance('10s')
  /** Resolves with the time at which all keys have responded, after some have begun anew. */
  async function untilAllRespond(): Promise<number> {
    assert.deepEqual(new Set(await scene.callAll(caller, KEYS, '', PATIENT)), new Set([1, 2]))
    return scene.sim.now
  }
  const untilVerdict = () => scene.sim.until(() => caller.cluster.member(victim.name)?.status === 'failed')
  return { scene, sim: scene.sim, caller, victim, untilAllRespond, untilVerdict }
}

test('the keys of a lost host begin anew within 21 s, and a call that begins at the verdict succeeds', async (t) => {
  const { scene, sim, caller, victim, untilVerdict } = await startWithKeys(t, 3)
  const lostAt = sim.now
  sim.partition([victim])
  await untilVerdict()
  assert.deepEqual(new Set(await scene.callAll(caller)), new Set([1, 2]))
  assert.ok(sim.now - lostAt > 15_000 && sim.now - lostAt <= 21_000, `after ${sim.now - lostAt} ms`)
})

test('the error of a call and doctor name the awaited holder, and the other keys serve', async (t) => {
  const gateway = await Gateway.start(t, 3)
  const { scene, node } = gateway
  const [paused] = gateway.holders
  const [own, others] = await gateway.split(paused)
  paused.pause()
  await scene.sim.until(() => node.cluster.member(paused.name)?.status === 'failed')
  await scene.sim.advance('1s')
  await assert.rejects(scene.sim.settled(scene.kind(node).request(own[0], '', { timeout: 1_000 })), {
    reason: 'timeout',
    mayHaveRun: false,
    message: /keys wait for "n2", which was declared failed but may only be paused or cut off/,
  })
  assert.deepEqual(new Set(await scene.callAll(node, others, '', { timeout: 100 })), new Set([2]))
  const findings = await scene.sim.settled(diagnose(gateway.holders[1].cluster, Date.now))
  assert.match(`${findings.find(({ about }) => about === 'objects')?.text}`, /keys wait for "n2", which was/)
})

test('an instance that joins during the wait also waits', async (t) => {
  const { scene, sim, caller, victim, untilVerdict } = await startWithKeys(t, 3)
  victim.pause()
  await untilVerdict()
  await sim.start(1)
  await sim.advance('2s')
  setTimeout(() => victim.resume(), 3_000)
  await scene.expect(caller, 2)
})

// A suspicion also lasts that long in an even partition, where few members confirm it.
test('so does one that joins while the holder is suspected, and therefore never lists it', async (t) => {
  const { scene, sim, caller, victim } = await startWithKeys(t, 3, { suspicionMult: 10 })
  victim.pause()
  await sim.advance('6s')
  const [newcomer] = await sim.start(1)
  assert.equal(newcomer.cluster.member(victim.name), undefined)
  assert.equal(caller.cluster.member(victim.name)?.status, 'alive')
  setTimeout(() => victim.resume(), 7_000)
  await scene.expect(newcomer, 2)
})

test('a holder that has returned is awaited again in its next absence', async (t) => {
  const { scene, sim, caller, victim, untilVerdict } = await startWithKeys(t, 3)
  for (const count of [2, 3]) {
    victim.pause()
    await untilVerdict()
    setTimeout(() => victim.resume(), 8_000)
    await scene.expect(caller, count)
    await sim.advance('10s')
  }
})

test('a holder that has restarted after a crash is awaited in a pause', async (t) => {
  const { scene, sim, caller, victim, untilVerdict } = await startWithKeys(t, 3)
  victim.kill()
  await untilVerdict()
  await victim.restart()
  await sim.advance('10s')
  const keys = keysOf(30, '새 방')
  await scene.expect(caller, 1, keys)
  victim.pause()
  await untilVerdict()
  setTimeout(() => victim.resume(), 5_000)
  await scene.expect(caller, 2, keys)
})

for (const nodes of [2, 3, 6])
  test(`the keys of a crashed holder do not wait, among ${nodes}`, async (t) => {
    const { sim, victim, untilAllRespond } = await startWithKeys(t, nodes)
    const crashedAt = sim.now
    victim.kill()
    await sim.advance(50)
    assert.ok((await untilAllRespond()) - crashedAt <= 4_000)
  })

test('nor do those of one of two containers, whose address vanishes', async (t) => {
  const { sim, victim, untilAllRespond } = await startWithKeys(t, 2)
  const crashedAt = sim.now
  victim.kill()
  await sim.advance(50)
  sim.partition([victim])
  assert.ok((await untilAllRespond()) - crashedAt <= 5_000)
})

test('nor do they in an instance that joins beside the crash', async (t) => {
  const { sim, victim, untilAllRespond } = await startWithKeys(t, 3)
  const crashedAt = sim.now
  victim.kill()
  await sim.start(1)
  await sim.advance('1s')
  assert.ok((await untilAllRespond()) - crashedAt <= 4_000)
})

test('stored keys do not wait for a failed holder', async (t) => {
  const { scene, sim, gateways, holders } = await startStored(t, 3, 1)
  await scene.expect(gateways[0], 1)
  holders[0].pause()
  await sim.until(() => gateways[0].cluster.member(holders[0].name)?.status === 'failed')
  assert.deepEqual(new Set(await scene.callAll(gateways[0], KEYS, '', { timeout: 2_000 })), new Set([2]))
})

test('few of the calls that wait for a hung holder are repeated, and all run in their order afterwards', async (t) => {
  const gateway = await Gateway.start(t, 2)
  const { scene, node } = gateway
  const [hung] = gateway.holders
  const [own] = await gateway.split(hung)
  hung.block()
  await scene.callAll(node, own, '', { timeout: 7_000 })
  const keys = Array.from({ length: 100 }, () => own).flat()
  const calls = Promise.all(keys.map((key) => scene.call(node, key)))
  await scene.sim.advance('1s')
  const countSent = async () => {
    const metrics = await scene.sim.settled(node.cluster.metrics())
    return Number(Object(metrics.find(({ name }) => name === 'folkmoot.links.requests.sent')).values[0].value)
  }
  const before = await countSent()
  await scene.sim.advance('1s')
  const repeats = (await countSent()) - before
  assert.ok(repeats > 0 && repeats <= 1_100, `${repeats} repeats of ${keys.length} calls in a second`)
  hung.unblock()
  const counts = await scene.sim.settled(calls)
  assert.equal(countOf(counts, 'timeout'), 0)
  for (const key of own) {
    const ofKey = counts.filter((_, i) => keys[i] === key).map(Number)
    assert.deepEqual(
      ofKey,
      ofKey.map((_, i) => ofKey[0] + i),
    )
  }
})
