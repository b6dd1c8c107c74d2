/** The metrics of several `node:cluster` workers, as prom-client's `AggregatorRegistry` combines them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { registerMetrics } from 'folkmoot/metrics/prometheus'
import { type ObjectStorage, objects } from 'folkmoot/objects'
import { memoryStorage } from 'folkmoot/simulator'
import { AggregatorRegistry, Registry } from 'prom-client'
import { deferred } from '../../../../src/util/deferred.ts'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, folderOf } from '../../../support/local.ts'
import { startLocal } from './local-members.ts'

/** Does what the primary does with the responses of its workers. Returns the value of a sample. */
async function aggregate(workers: readonly Cluster[]): Promise<(sample: string) => number> {
  const responses = await Promise.all(
    workers.map(async (cluster) => {
      const registry = new Registry()
      await registerMetrics(cluster, registry)
      return registry.getMetricsAsJSON()
    }),
  )
  const text = await AggregatorRegistry.aggregate(responses).metrics()
  return (sample) => Number(new RegExp(`^${sample}.*\\} (\\S+)$`, 'm').exec(text)?.[1])
}

const ALIVE = 'folkmoot_members_by_status\\{.*"alive"'

test('counts a shared member once', async (t) => {
  const share = folderOf(t, 'share-')
  const workers: Cluster[] = []
  for (let i = 0; i < 4; i++) workers.push(await startLocal(t, { share, nodeName: 'host' }))
  for (const worker of workers) await worker.userEvent('started')
  const valueIn = await aggregate(workers)
  assert.deepEqual([valueIn(ALIVE), valueIn('serf_events_total\\{')], [1, 4])
})

test('adds up the objects of the workers of a share, and shows an outage that one of them sees', async (t) => {
  const share = folderOf(t, 'share-')
  const workers: Cluster[] = []
  for (let i = 0; i < 2; i++) workers.push(await startLocal(t, { share, nodeName: 'host' }))
  const memory = memoryStorage()
  let writable = Promise.resolve()
  const storage: ObjectStorage = { ...memory, write: (...args) => writable.then(() => memory.write(...args)) }
  const counter = { initial: { count: 0 }, methods: { add: (state: { count: number }) => ++state.count } }
  const [counters] = workers.map((cluster) => objects(cluster, 'counters', { storage, ...counter }))
  const valuesOf = async (...names: string[]) =>
    names.map((name) => `folkmoot_objects_${name}\\{`).map(await aggregate(workers))
  const addToAll = () => Promise.all(Array.from({ length: 40 }, (_, i) => counters.get(`방${i}`).add()))
  const listsBoth = async (one: Cluster) => (await aggregate([one]))('folkmoot_objects_holders') === 2
  for (const worker of workers) await eventually('it lists both holders', () => listsBoth(worker))
  await addToAll()
  assert.deepEqual(await valuesOf('holders', 'open', 'writes_total', 'storage_down'), [2, 40, 40, 0])

  const { promise, resolve } = deferred()
  writable = promise
  const slow = addToAll()
  await eventually('all objects wait', async () => (await valuesOf('storage_waits'))[0] === 40, { every: 10 })
  resolve()
  await slow
  memory.isDown = true
  const waiting = counters.get('방0').add()
  await eventually('the outage shows', async () => (await valuesOf('storage_down'))[0] === 1)
  memory.isDown = false
  await waiting
})

test('adds up the work of separate members, but not their views of the cluster', async (t) => {
  const [one, two, isolated] = await Promise.all(
    ['one', 'two', 'isolated'].map((nodeName) => startLocal(t, { nodeName })),
  )
  await two.join([addressOf(one)])
  await one.userEvent('started')
  await eventually('both have the event', async () => (await two.stats()).serf.event_time === 2)
  for (const cluster of [one, two])
    cluster.query('open', '', { nodes: ['nobody'], timeout: 60_000 }).finished.catch(() => undefined)
  await eventually(
    'both queries are open',
    async () => (await aggregate([one, two]))('folkmoot_open_queries\\{') === 2,
  )
  const valueIn = await aggregate([one, two, isolated])
  const samples = [ALIVE, 'folkmoot_event_time\\{', 'folkmoot_connection\\{', 'serf_events_total\\{']
  assert.deepEqual(samples.map(valueIn), [2, 2, 0, 2])
})

test('marks only sums as such on the registered metrics, which a registry keeps after a worker has ended', async (t) => {
  const registry = new Registry()
  const cluster = await startLocal(t, { share: folderOf(t, 'share-'), nodeName: 'host' })
  await registerMetrics(cluster, registry)
  const registered = new Map(registry.getMetricsAsArray().map(({ name, aggregator }) => [name, aggregator]))
  const scraped = await registry.getMetricsAsJSON()
  assert.deepEqual(
    [...registered.values()],
    scraped.map(({ aggregator }) => aggregator),
  )
  assert.equal(registered.get('folkmoot_connection'), 'first')
})
