/** Reply topics, subjects and iterators between real members. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { type Cluster, type Message, typed } from 'folkmoot'
import { z } from 'zod'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { localPair, PATIENT, remoteMember } from './members.ts'

const REPLIES = 10_000
const ASKERS = 20

/** Subscribes, asks `remote` to publish there without awaiting `ready`, and returns how many replies were missed. */
async function missedReplies(cluster: Cluster, count: number): Promise<number> {
  const open = new Set<string>()
  let asked = 0
  const ask = async (): Promise<void> => {
    while (asked < count) {
      const topic = `inbox ${cluster.processId} ${asked++}`
      const subscription = cluster.subscribe(topic, () => {
        open.delete(topic)
        subscription.close()
      })
      open.add(topic)
      if (asked % 2 === 0) await cluster.request('remote', 'reply', topic, PATIENT)
      else await cluster.publish('reply', topic, { name: 'remote' })
    }
  }
  await Promise.all(Array.from({ length: ASKERS }, ask))
  await eventually('the replies', () => open.size === 0).catch(() => undefined)
  return open.size
}

test(`misses none of ${REPLIES} replies on new topics, across the move to direct connections`, async (t) => {
  const own = await tolerantMember(t, { nodeName: 'own' })
  await remoteMember(t, own, 'remote', {})
  let missed = await missedReplies(own, REPLIES)
  const areDirect = async () => {
    missed += await missedReplies(own, ASKERS)
    return own.links().every(({ path }) => path === 'direct')
  }
  await eventually('both links are direct', areDirect, { every: 0 })
  assert.equal(missed + (await missedReplies(own, 200)), 0)
})

test(`misses none of ${REPLIES} replies between shares, also in a process that has just started`, async (t) => {
  const shared = { nodeName: 'own', threads: 'one', share: folderOf(t, 'share-') } as const
  const first = await tolerantMember(t, shared)
  const remote = { threads: 'one', share: folderOf(t, 'share-') } as const
  for (const _ of [1, 2]) await remoteMember(t, first, 'remote', remote)
  await eventually('both processes', async () => (await first.subscribers('reply')).length === 2)
  const missed = await missedReplies(first, REPLIES / 2)
  assert.deepEqual([missed, await missedReplies(await tolerantMember(t, shared), REPLIES / 2)], [0, 0])
})

test('yields checked values with their subjects, and ends during a read', async (t) => {
  const [one, two] = await localPair(t)
  const api = typed(two, {
    topics: { orders: { request: z.object({ id: z.number() }).refine(async () => true) } },
  })
  const orders = api.messages('orders', { prefix: 'eu.' })
  const invalid = once(two, 'invalid')
  await orders.ready
  const reads = [orders.next(), orders.next()]
  for (const id of [1, 'two', 3]) await one.publish('orders', { id }, { subject: `eu.${id}` })
  const read = (await Promise.all(reads)).map(({ value }) => [value.subject, value.value.id])
  assert.deepEqual(
    [read, (await invalid)[0].name],
    [
      [
        ['eu.1', 1],
        ['eu.3', 3],
      ],
      'orders',
    ],
  )
  const pending = orders.next()
  await orders.return()
  assert.equal((await pending).done, true)
})

test('runs a thread for each selection of a topic, and passes the subject on', async (t) => {
  const [one, two] = await localPair(t)
  const module = new URL('./thread-handlers.js', import.meta.url)
  const failures: string[] = []
  two.on('handler-failed', ({ error }) => failures.push((error as Error).message))
  for (const filter of [{ subject: 'us' }, { prefix: 'eu.' }])
    await two.handle('message', 'orders', { module, export: 'throwSubject', ...filter }).ready
  assert.throws(() => two.handle('message', 'orders', { module, subject: 'us' }), /already has a handler/)
  assert.throws(() => two.handle('query', 'orders', { module, subject: 'us' }), { name: 'InvalidArgument' })
  for (const subject of ['asia', 'eu.1', 'us']) await one.publish('orders', '', { subject })
  await eventually('two calls', () => failures.length === 2)
  assert.deepEqual(failures.sort(), ['eu.1', 'us'])
})

test('keeps an iterator through a drain, and ends it at the shutdown', async (t) => {
  const [one, two] = await localPair(t)
  const messages = two.messages('news')
  await messages.ready
  await one.publish('news', 'unread')
  assert.equal((await two.drain({ deadline: PATIENT.timeout })).how, 'undelivered')
  const read: Message[] = []
  const loop = (async () => {
    for await (const message of messages) read.push(message)
  })()
  await two.shutdown()
  await loop
  assert.deepEqual(
    read.map((message) => message.text()),
    ['unread'],
  )
  assert.throws(() => two.messages('news'), { name: 'ClusterClosed' })
})
