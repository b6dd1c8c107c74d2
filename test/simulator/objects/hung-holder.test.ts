/** A holder whose main thread hangs harms only its own keys. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Gateway, MANY_KEYS } from './gateway.ts'
import { Database, IN_MEMORY, sleep } from './scene.ts'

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
