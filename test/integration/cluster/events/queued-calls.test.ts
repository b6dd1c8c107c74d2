/** Calls that are not awaited count toward the memory budget. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Cluster, EventQueueFull } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { tolerantMember } from '../../../support/members.ts'

const MiB = 2 ** 20
const SMALL = { messagingMemoryLimit: 32 * MiB }
/** Half of the budget, at 4 KiB for each call. */
const CAPACITY = 4_096

async function usedBytes(cluster: Cluster): Promise<unknown> {
  const metric = (await cluster.metrics()).find(({ name }) => name === 'folkmoot.links.memory.used.bytes')
  return metric?.type === 'gauge' && metric.values[0].value
}

test('delivers each accepted event in order, refuses the others, and has room again', async (t) => {
  const cluster = await tolerantMember(t, SMALL)
  const delivered: number[] = []
  cluster.on('user-event', ({ name }) => delivered.push(Number(name)))
  const calls = Array.from({ length: CAPACITY + 10 }, (_, i) => cluster.userEvent(String(i)))
  // Other methods are not affected.
  const [results] = await Promise.all([
    Promise.allSettled(calls),
    cluster.setTags({ a: 'b' }),
    cluster.stats(),
  ])

  assert.equal(
    results.findIndex(({ status }) => status === 'rejected'),
    CAPACITY,
  )
  await assert.rejects(calls[CAPACITY + 9], EventQueueFull)
  await assert.rejects(calls[CAPACITY], { calls: CAPACITY, bytes: 16 * MiB, message: /^userEvent: / })
  await cluster.userEvent(String(CAPACITY))
  await eventually('the events', () => delivered.length > CAPACITY)
  assert.deepEqual(delivered, [...new Array(CAPACITY + 1).keys()])
  assert.equal(await usedBytes(cluster), 0)
})

test('warns once for the refused calls of each loop', async (t) => {
  const warnings: string[] = []
  const ignore = () => undefined
  const logger = { debug: ignore, info: ignore, error: ignore, warn: (text: string) => warnings.push(text) }
  const cluster = await tolerantMember(t, { ...SMALL, logger })
  const refusals = () =>
    warnings.filter((text) => /userEvent failed and was not awaited.*await each call/.test(text))
  for (const loop of [1, 2]) {
    const calls = Array.from({ length: CAPACITY + 100 }, () => cluster.userEvent('e'))
    await calls[CAPACITY - 1]
    await eventually('the warning', () => refusals().length >= loop)
    assert.equal(refusals().length, loop)
  }
})

test('leaves the tags as the last accepted call has set them', async (t) => {
  const cluster = await tolerantMember(t, SMALL)
  const calls = Array.from({ length: CAPACITY + 10 }, (_, i) => cluster.setTags({ n: String(i) }))
  const results = await Promise.allSettled(calls)
  assert.equal(
    results.findIndex(({ status }) => status === 'rejected'),
    CAPACITY,
  )
  assert.deepEqual({ ...cluster.localMember().tags }, { n: String(CAPACITY - 1) })
})

test('reports a refused query in each part of its handle', async (t) => {
  const cluster = await tolerantMember(t)
  cluster.on('query', () => new Promise(() => undefined))
  const open = Array.from({ length: 1_024 }, () => cluster.query('q', '', { timeout: 60_000 }))
  const refused = cluster.query('q')
  refused.close()
  for (const part of [refused.started, refused.finished, refused.responses().next(), refused.acks().next()])
    await assert.rejects(part, { code: 'ERR_TOO_MANY_QUERIES', limit: 1_024 })
  await open[1_023].started
  open[0].close()
  await cluster.query('q').started
})
