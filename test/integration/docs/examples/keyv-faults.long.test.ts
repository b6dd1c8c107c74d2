/** docs/examples/keyv.mjs in virtual time: its limits, and absences of all lengths. */
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { type SimulatedProcess, type SimulationOptions, simulate } from 'folkmoot/simulator'
import { Keyv } from 'keyv'
import { importExample } from './libraries.ts'

const { keyvStores } = await importExample('keyv.mjs')

const KEYS = Array.from({ length: 100 }, (_, i) => `user:${i}`)
const DELETED = KEYS.slice(50)
const SHARDS = 32
const TIMEOUT_MS = 1_000

type Call = (keyv: Keyv, key: string) => Promise<unknown>

const read: Call = (keyv, key) => keyv.get(key)

async function startCache(t: TestContext, simulation: SimulationOptions = {}, options = {}) {
  const processes = new Map<
    string,
    { createStore(): object; inContext: ReturnType<typeof AsyncLocalStorage.snapshot> }
  >()
  function program(cluster: Cluster, { name }: SimulatedProcess): void {
    processes.set(name, {
      createStore: keyvStores(cluster, options),
      inContext: AsyncLocalStorage.snapshot(),
    })
  }
  const sim = await simulate({ ...simulation, program })
  t.after(() => sim.end())
  await sim.advance('5s')
  const keyvAt = ({ name }: SimulatedProcess, more = {}) =>
    new Keyv({ store: processes.get(name)?.createStore(), throwOnErrors: true, ...more })
  /** The calls use the clock of their process. */
  const begin = (node: SimulatedProcess, keys: string[], call: Call) =>
    keys.map((key) => processes.get(node.name)?.inContext(call, keyvAt(node), key))
  const each = (node: SimulatedProcess, keys: string[], call: Call) =>
    sim.settled(Promise.all(begin(node, keys, call)))
  const get = (node: SimulatedProcess, keys = KEYS) => each(node, keys, read)
  const set = (node: SimulatedProcess, value: string, keys = KEYS) =>
    each(node, keys, (keyv, key) => keyv.set(key, value))
  return {
    sim,
    keyvAt,
    get,
    set,
    change: (node: SimulatedProcess) =>
      each(node, KEYS, (keyv, key) => (DELETED.includes(key) ? keyv.delete(key) : keyv.set(key, 'new'))),
    async replace(node: SimulatedProcess): Promise<void> {
      await sim.settled(node.cluster.drain())
      await sim.settled(node.cluster.shutdown())
      node.kill()
      await node.restart()
      await sim.advance('1s')
    },
    /** Reads from the moment at which all list each other, and then checks that the cache works again. */
    async assertNothingOld(): Promise<void> {
      await sim.until(() => sim.isOneView)
      for (const wait of [0, 10, 100, 1_000, 5_000]) {
        await sim.advance(wait)
        const values = await sim.settled(Promise.all(sim.nodes.flatMap((node) => begin(node, KEYS, read))))
        const old = values.filter((value) => value === 'old')
        assert.equal(old.length, 0, `old values ${wait} ms later`)
      }
      await sim.advance('20s')
      await set(sim.nodes[0], 'again')
      for (const node of sim.nodes) assert.deepEqual(new Set(await get(node)), new Set(['again']))
    },
  }
}

for (const seconds of [2, 15, 120]) {
  test(`serves no old value after a pause of ${seconds} s`, async (t) => {
    const { sim, set, change, assertNothingOld } = await startCache(t)
    const [writer, , sleeper] = sim.nodes
    await set(writer, 'old')
    sleeper.pause()
    await sim.advance(1_000 * seconds - 1_500)
    await change(writer)
    await sim.advance(500)
    sleeper.resume()
    // A short pause changes no member list, so the instances have met when their packets have arrived.
    await sim.advance(10)
    await assertNothingOld()
  })

  for (const side of ['majority', 'minority'])
    test(`serves no old value after writes of the ${side} in a partition of ${seconds + 10} s`, async (t) => {
      const { sim, set, change, assertNothingOld } = await startCache(t)
      const [one, two, alone] = sim.nodes
      const [writer, other] = side === 'majority' ? [one, alone] : [alone, one]
      await set(one, 'old')
      sim.partition([one, two], [alone])
      await sim.advance(1_000 * (seconds + 8))
      await set(other, 'old')
      await change(writer)
      sim.heal()
      await assertNothingOld()
    })
}

test('serves no old value if the writers have crashed before the partition heals', async (t) => {
  const { sim, set, change, assertNothingOld } = await startCache(t, { nodes: 4 })
  const [writers, others] = [sim.nodes.slice(0, 2), sim.nodes.slice(2)]
  sim.partition(writers, others)
  await sim.advance('2m')
  await set(others[0], 'old')
  await change(writers[0])
  for (const node of writers) node.kill()
  sim.heal()
  for (const node of writers) await node.restart()
  await assertNothingOld()
})

test('serves no old value after an instance has written before its join', async (t) => {
  const { sim, set, get, change } = await startCache(t, { nodes: 2, pool: 'apart' })
  const [early, late] = sim.nodes
  await set(early, 'old')
  await sim.advance('10s')
  await change(late)
  await sim.settled(late.cluster.join([early.address]))
  await sim.advance('1s')
  for (const node of sim.nodes) assert.ok(!(await get(node)).includes('old'))
})

for (const [blocked, seconds] of [
  ['briefly', 2],
  ['for two minutes', 120],
] as const)
  test(`serves no old value after a holder was blocked ${blocked}, also after a deploy`, async (t) => {
    const { sim, set, get, change, replace, assertNothingOld } = await startCache(t)
    const [writer, reader, holder] = sim.nodes
    await set(writer, 'old')
    holder.block()
    // The writes then skip the holder, and so never reach it.
    await get(writer)
    await change(writer)
    await sim.advance(1_000 * seconds)
    holder.unblock()
    await sim.advance('1s')
    for (const node of [writer, reader, holder]) await replace(node)
    await assertNothingOld()
  })

test('serves no old value if the other instance has crashed just before the end of a pause', async (t) => {
  const { sim, set, change, assertNothingOld } = await startCache(t, { nodes: 2 })
  const [writer, sleeper] = sim.nodes
  await set(writer, 'old')
  sleeper.pause()
  await sim.advance('2m')
  await change(writer)
  writer.kill()
  sleeper.resume()
  await writer.restart()
  await assertNothingOld()
})

/** The writer cannot reach the holder, and the old values come from a clock that is ahead. */
async function failWrites(t: TestContext) {
  const cache = await startCache(t, {}, { timeout: 100 })
  const { sim, set, change } = cache
  const [writer, ahead, holder] = sim.nodes
  await sim.settled(writer.cluster.setTags({ starting: 'true' }))
  await sim.advance('5s')
  ahead.jumpClock(900)
  assert.ok((await set(ahead, 'old')).every(Boolean))
  sim.cut(writer, holder)
  assert.ok((await change(writer)).includes(false))
  await sim.advance('3s')
  return cache
}

test('serves no old value to others after a write has failed', async (t) => {
  const { sim, get } = await failWrites(t)
  for (const node of sim.nodes.slice(1)) assert.ok(!(await get(node)).includes('old'))
})

test('passes no old value on to instances that start after a write has failed', async (t) => {
  const { sim, get, replace } = await failWrites(t)
  const [writer, ...others] = sim.nodes
  await sim.settled(writer.cluster.leave())
  writer.kill()
  sim.heal()
  for (const node of others) await replace(node)
  for (const node of others) assert.ok(!(await get(node)).includes('old'))
})

test('waits once for an absent holder, and serves the other keys meanwhile', async (t) => {
  const { sim, set, get } = await startCache(t)
  const [node, , sleeper] = sim.nodes
  await set(node, 'old')
  sleeper.pause()
  const hitCounts = new Set<number>()
  for (const limitMs of [TIMEOUT_MS + 50, 50, 50, 50]) {
    const startedAt = sim.now
    const values = await get(node)
    assert.ok(sim.now - startedAt < limitMs, `${sim.now - startedAt} ms`)
    assert.deepEqual(new Set(values), new Set(['old', undefined]))
    hitCounts.add(values.filter(Boolean).length)
    if (limitMs > TIMEOUT_MS) assert.deepEqual(await set(node, 'old'), values.map(Boolean))
    await sim.advance('3s')
  }
  assert.equal(hitCounts.size, 1)
})

test('keeps its entries in a deploy, and beyond the idle timeout', async (t) => {
  const { sim, set, get, replace } = await startCache(t)
  await set(sim.nodes[0], 'kept')
  for (const node of sim.nodes) await replace(node)
  await sim.advance('2m')
  assert.deepEqual(new Set(await get(sim.nodes[1])), new Set(['kept']))
})

test('evicts the least recently used entries, and refuses no key', async (t) => {
  const { sim, set, get } = await startCache(t, { nodes: 1 }, { maxBytes: SHARDS * 4_000 })
  const [node] = sim.nodes
  const value = 'x'.repeat(1_000)
  await set(node, value, ['favorite'])
  const keys = Array.from({ length: 300 }, (_, i) => `page:${i}`)
  for (const key of keys) {
    assert.deepEqual(await set(node, value, [key]), [true])
    assert.deepEqual(await get(node, ['favorite']), [value])
  }
  const hits = (await get(node, keys)).filter(Boolean).length
  assert.ok(hits > 2 * SHARDS && hits < 3 * SHARDS, `${hits} hits`)
})

test('drops the old value if the new one is too large', async (t) => {
  const { sim, set, get } = await startCache(t, { nodes: 1 })
  const [node] = sim.nodes
  await set(node, 'old', ['a', 'b'])
  assert.deepEqual(await set(node, 'x'.repeat(3 * 2 ** 20), ['a']), [false])
  assert.deepEqual(await get(node, ['a', 'b']), [undefined, 'old'])
  await assert.rejects(set(node, 'x'.repeat(17 * 2 ** 20), ['b']), /16|large|exceeds/)
  assert.deepEqual(await get(node, ['b']), [undefined])
})

test('takes long keys, expires values, and clears one namespace', async (t) => {
  const { sim, keyvAt } = await startCache(t, { nodes: 2 })
  const [here, there] = sim.nodes
  const key = `/검색?q=${'차'.repeat(1_000)}`
  const [short, long] = ['user', 'users'].map((namespace) => keyvAt(here, { namespace, useKeyPrefix: false }))
  await sim.settled(Promise.all([short.set(`s${key}`, '녹차'), long.set(key, '홍차', 60_000)]))
  assert.equal(await sim.settled(short.get(`s${key}`)), '녹차')
  await sim.settled(short.clear())
  assert.equal(await sim.settled(short.get(`s${key}`)), undefined)

  // Keyv checks the expiry too, so this asks the store.
  const { store } = keyvAt(there, { namespace: 'users' })
  await sim.advance('59s')
  assert.match(await sim.settled(store.get(key)), /홍차/)
  await sim.advance('1s')
  assert.equal(await sim.settled(store.get(key)), undefined)
})

test('rejects after a shutdown', async (t) => {
  const { sim, get } = await startCache(t, { nodes: 1 })
  await sim.settled(sim.nodes[0].cluster.shutdown())
  await assert.rejects(get(sim.nodes[0], ['a']), { name: 'ClusterClosed' })
})
