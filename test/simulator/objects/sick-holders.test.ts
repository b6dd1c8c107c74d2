/** A holder whose main thread hangs, or that cannot reach another member, harms only its own keys. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SimulatedProcess } from 'folkmoot/simulator'
import { Gateway } from './gateway.ts'
import {
  type CounterOptions,
  countOf,
  Database,
  IN_MEMORY,
  KEYS,
  keysOf,
  never,
  Scene,
  sleep,
} from './scene.ts'

const MANY_KEYS = keysOf(60)
/** For calls that fail. Each repeat costs CPU time. */
const BRIEF = { timeout: 1_000 }

function separate({ scene }: Gateway, one: SimulatedProcess, other: SimulatedProcess): void {
  scene.sim.cut(one, other)
  scene.sim.cut(other, one)
}

test('loses no state of a holder that drains beside a hung one', async (t) => {
  const gateway = await Gateway.start(t, 3)
  const [hung, leaving] = gateway.holders
  const [keys] = await gateway.split(leaving, MANY_KEYS)
  hung.block()
  const { error } = await gateway.scene.drain(leaving)
  await gateway.expect(2, keys)
  assert.equal(error, undefined)
})

test('serves all keys of the healthy holders after a start beside a hung one', async (t) => {
  const gateway = await Gateway.start(t, 3)
  const [hung] = gateway.holders
  const [, keys] = await gateway.split(hung, MANY_KEYS)
  hung.block()
  const [newcomer] = await gateway.scene.sim.start(1)
  await gateway.scene.sim.advance('6s')
  await gateway.expect(2, keys)
  await gateway.scene.sim.advance('15s')
  await gateway.split(newcomer, keys)
})

test('saves the idle objects of the healthy holders after a start beside a hung one', async (t) => {
  const database = new Database()
  const gateway = await Gateway.start(t, 3, { ...database.options(), idleTimeout: 20_000 })
  const [hung] = gateway.holders
  const [, keys] = await gateway.split(hung)
  hung.block()
  await gateway.scene.sim.start(1)
  await gateway.scene.sim.advance('25s')
  assert.deepEqual(new Set(database.keys()), new Set(keys))
})

for (const [seed, by] of [
  [1, 'keep'],
  [2, 'save'],
] as const)
  test(`replaces each healthy holder beside a hung one, with ${by} and seed ${seed}`, async (t) => {
    const kind = by === 'keep' ? IN_MEMORY : new Database().options()
    const gateway = await Gateway.start(t, 4, { ...kind, idleTimeout: Number.POSITIVE_INFINITY }, seed)
    const { scene } = gateway
    const [hung, ...healthy] = gateway.holders
    const [sickKeys, keys] = await gateway.split(hung, MANY_KEYS)
    hung.block()
    for (const [i, old] of healthy.entries()) {
      await scene.sim.start(1)
      assert.equal((await scene.drain(old)).error, undefined)
      await gateway.expect(2 + i, keys)
    }
    const ofSick = await scene.callAll(gateway.node, sickKeys, '', BRIEF)
    const ofNew = await scene.callAll(gateway.node, keysOf(100, '새 방'), '', BRIEF)
    assert.deepEqual(new Set(ofSick), new Set(['timeout']))
    assert.ok(countOf(ofNew, 1) > 50, 'most new keys open')
    hung.unblock()
    await gateway.expect(2, sickKeys)
    await gateway.expect(5, keys)
    assert.equal(await scene.metric('objects.duplicates'), 0)
  })

test('opens no key that work keeps in a hung holder, although its owners have been replaced', async (t) => {
  const open: CounterOptions['open'] = (context) => {
    context.waitUntil(never())
    return IN_MEMORY.open(context)
  }
  const gateway = await Gateway.start(t, 1, { ...IN_MEMORY, open })
  const { scene } = gateway
  await gateway.expect(1)
  const owners = await scene.sim.start(2)
  await scene.sim.advance('2s')
  gateway.holders[0].block()
  await scene.sim.start(2)
  await scene.sim.advance('3s')
  for (const owner of owners) await scene.drain(owner)
  for (const result of await scene.callAll(gateway.node, KEYS, '', BRIEF))
    assert.match(`${result}`, /^timeout/)
})

test('loses no state if a new owner hangs when it has taken some of its keys', async (t) => {
  let closes = 0
  const gateway = await Gateway.start(t, 3, { ...IN_MEMORY, close: () => sleep(20 * ++closes) })
  const { scene } = gateway
  const [hung, leaving] = gateway.holders
  const [keys] = await gateway.split(leaving, MANY_KEYS)
  const drained = leaving.cluster.drain()
  await scene.sim.until(() => closes > 0)
  await scene.sim.advance(10 * keys.length)
  hung.block()
  assert.equal((await scene.sim.settled(drained)).error, undefined)
  await scene.sim.settled(leaving.cluster.shutdown())
  hung.unblock()
  await scene.sim.advance('3s')
  await gateway.expect(2, MANY_KEYS)
})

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

for (const busyMs of [1_600, 2_900, 4_400])
  test(`runs all calls in their order in a holder that is busy for ${busyMs} ms beside a hung one`, async (t) => {
    const gateway = await Gateway.start(t, 3, {
      ...IN_MEMORY,
      handle: (counter) => sleep(2).then(() => ++counter.count),
    })
    const { scene } = gateway
    const [busy, hung] = gateway.holders
    const [[key, ...otherKeys]] = await gateway.split(busy)
    hung.block()
    setTimeout(() => busy.block(), 100)
    setTimeout(() => busy.unblock(), 100 + busyMs)
    const calls: Promise<unknown>[] = []
    while (calls.length < 300) {
      calls.push(scene.call(gateway.node, key))
      await scene.sim.advance(40)
    }
    assert.deepEqual(
      await scene.sim.settled(Promise.all(calls)),
      calls.map((_, i) => i + 2),
    )
    await gateway.expect(2, otherKeys)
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
