/** docs/examples/sharedb.mjs, between two servers that share a database. */
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { type TestContext, test } from 'node:test'
import { promisify } from 'node:util'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { importExample } from './examples/libraries.ts'

type Done = (error?: Error) => void

/** ShareDB has no type declarations. */
interface Doc {
  data?: { text: string }
  subscribe(done: Done): void
  unsubscribe(done: Done): void
  create(data: { text: string }, done: Done): void
  submitOp(operation: object, done: Done): void
}

const ShareDB = createRequire(import.meta.url)('sharedb')
const { ClusterPubSub } = await importExample('sharedb.mjs')

const finished = (call: (done: Done) => void) => promisify(call)()
const prepend = (doc: Doc, text: string) =>
  finished((done) => doc.submitOp({ p: ['text', 0], si: text }, done))
const shows = (doc: Doc, text: string) => eventually(`the text "${text}"`, () => doc.data?.text === text)

/** Opens one document on two members, and on a server whose operations reach neither. */
async function openDocument(t: TestContext, id: string) {
  const one = await tolerantMember(t, { nodeName: 'one' })
  const two = await tolerantMember(t, { nodeName: 'two' })
  await two.join([addressOf(one)])
  const subscribe = t.mock.method(two, 'subscribe')
  const db = new ShareDB.MemoryDB()
  const [here, there, cutOff] = [new ClusterPubSub(one), new ClusterPubSub(two), undefined].map(
    (pubsub): Doc => new ShareDB({ db, pubsub }).connect().get('notes', id),
  )
  for (const doc of [here, there]) await finished((done) => doc.subscribe(done))
  await finished((done) => here.create({ text: '' }, done))
  await shows(there, '')
  await finished((done) => cutOff.subscribe(done))
  const [topic] = subscribe.mock.calls[0].arguments
  return { here, there, cutOff, subscribers: () => one.subscribers(topic) }
}

test('merges concurrent edits, and unsubscribes with the last client', async (t) => {
  const { here, there, subscribers } = await openDocument(t, 'shopping')
  for (let i = 0; i < 20; i++) await Promise.all([prepend(here, 'a'), prepend(there, 'b')])
  await eventually('all edits', () => [here, there].every(({ data }) => data?.text.length === 40))
  assert.deepEqual(here.data, there.data)

  assert.equal((await subscribers()).length, 2)
  await finished((done) => there.unsubscribe(done))
  await eventually('one subscriber', async () => (await subscribers()).length === 1)
})

test('recovers a missed operation with the next one', async (t) => {
  const { here, there, cutOff } = await openDocument(t, 'shopping')
  await prepend(cutOff, 'a')
  await prepend(here, 'a')
  await shows(there, 'aa')
})

test('serves a document whose ID is longer than a topic', async (t) => {
  const { here, there } = await openDocument(t, 'x'.repeat(1_000))
  await prepend(there, 'a')
  await shows(here, 'a')
})

test('keeps the order across channels, and delivers each message only on its channel', async (t) => {
  const one = await tolerantMember(t, { nodeName: 'one' })
  const two = await tolerantMember(t, { nodeName: 'two', seeds: [addressOf(one)] })
  const [sender, receiver] = [one, two].map((cluster) => new ClusterPubSub(cluster))
  const received: string[] = []
  for (const channel of ['events', 'calls']) {
    const stream = await promisify(receiver.subscribe).call(receiver, channel)
    stream.on('data', () => received.push(channel))
  }
  const round = [...Array.from({ length: 500 }, () => 'events'), 'calls']
  for (let i = 0; i < 5; i++) {
    for (const channel of round)
      await finished((done) => sender.publish([channel], { text: 'x'.repeat(200) }, done))
    await eventually('all messages', () => received.length >= round.length)
    assert.equal(received.indexOf('calls'), round.length - 1)
    assert.equal(received.splice(0).length, round.length)
  }
})
