/** The payload of an event, a query or a response belongs to the listener or iterator that gets it. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import type { Cluster, Threads } from 'folkmoot'
import { serveAgent } from 'folkmoot/agent'
import { type Client, connect } from 'folkmoot/client'
import { eventually } from '../../../support/eventually.ts'
import { tolerantMember } from '../../../support/members.ts'
import { utf8 } from '../../../support/text.ts'
import { PATIENT } from '../../links/members.ts'

const TEXTS = ['first', '', 'second', '', 'x'.repeat(300)]

/** Reads a payload, and then overwrites and transfers its whole buffer. */
function consume({ payload }: { payload: Uint8Array }): string {
  const text = Buffer.from(payload).toString()
  const { buffer } = payload
  assert.ok(buffer instanceof ArrayBuffer)
  assert.equal(buffer.byteLength, payload.length)
  payload.fill(0)
  structuredClone(buffer, { transfer: [buffer] })
  return text
}

const member = (t: TestContext, threads: Threads = 'none') => tolerantMember(t, { nodeName: 'one', threads })

async function client(t: TestContext): Promise<Client> {
  const { address } = await serveAgent(await member(t), { address: '127.0.0.1:0' })
  const connected = await connect(address)
  t.after(() => connected.shutdown())
  return connected
}

const RECEIVERS: Record<string, (t: TestContext) => Promise<Cluster | Client>> = {
  'a member without threads': member,
  'a member with threads': (t) => member(t, 'per-actor'),
  'a client': client,
}

for (const [receiver, start] of Object.entries(RECEIVERS)) {
  test(`each listener and iterator of ${receiver} owns the payloads of events and queries`, async (t) => {
    const cluster = await start(t)
    const heard: string[][] = [[], []]
    for (const texts of heard) {
      cluster.on('user-event', (event) => texts.push(consume(event)))
      cluster.on('query', (query) => texts.push(consume(query)))
    }
    const source: { events(options: { types: ('user-event' | 'query')[] }): AsyncIterable<object> } = cluster
    const iterators = heard.map(() => source.events({ types: ['user-event', 'query'] }))
    for (const text of TEXTS) await cluster.userEvent('news', text)
    for (const text of TEXTS) await cluster.query('news', text, PATIENT).started
    const expected = [...TEXTS, ...TEXTS].sort()
    await eventually('all have arrived', () => heard[0].length === expected.length)
    for (const iterator of iterators) {
      const texts: string[] = []
      for await (const event of iterator) {
        assert.ok('payload' in event && event.payload instanceof Uint8Array)
        if (texts.push(consume({ payload: event.payload })) === expected.length) break
      }
      heard.push(texts)
    }
    for (const texts of heard) assert.deepEqual(texts.sort(), expected)
  })

  test(`each reader of a query of ${receiver} owns the responses, and senders keep their bytes`, async (t) => {
    const cluster = await start(t)
    cluster.on('query', (query) => {
      const sent = query.respond(query.payload)
      query.payload.fill(0)
      return sent
    })
    for (const text of TEXTS) {
      const payload = utf8(text)
      const query = cluster.query('echo', payload, PATIENT)
      consume({ payload })
      const read: string[] = []
      for await (const answer of query.responses()) read.push(consume(answer))
      read.push(...(await query.finished).answers.map(consume))
      for await (const answer of query.responses()) read.push(consume(answer))
      assert.deepEqual(read, [text, text, text])
    }
  })
}

test('a listener does not change what a handler in a thread gets', async (t) => {
  const cluster = await member(t)
  cluster.on('query', consume)
  const module = new URL('../../links/thread-handlers.js', import.meta.url)
  cluster.handle('query', 'echo', { module, export: 'describe' })
  cluster.on('query', consume)
  const results = await Promise.all(TEXTS.map((text) => cluster.query('echo', text, PATIENT).finished))
  assert.deepEqual(
    results.map(({ answers }) => JSON.parse(answers[0].text()).text),
    TEXTS,
  )
})

test('text() keeps a byte order mark, and json() accepts one', async (t) => {
  const cluster = await member(t)
  const next = once(cluster, 'user-event')
  await cluster.userEvent('file', '\ufeff[1]')
  const [event] = await next
  assert.equal(event.text(), '\ufeff[1]')
  assert.deepEqual(event.json(), [1])
})

test('the payload null of an event or a query arrives as JSON', async (t) => {
  const cluster = await member(t)
  const received = Promise.all([once(cluster, 'user-event'), once(cluster, 'query')])
  await cluster.userEvent('invalidate', null)
  await cluster.query('load', null, PATIENT).started
  for (const [event] of await received) assert.deepEqual([event.text(), event.json()], ['null', null])
})
