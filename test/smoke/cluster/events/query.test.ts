/** Queries through the public API, with real actors and sockets, and each choice of threads. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import {
  type Cluster,
  ClusterClosed,
  ClusterLeft,
  type ClusterOptions,
  FeatureNotSupported,
  InvalidArgument,
  QueryAnswered,
  type QueryEvent,
  QueryExpired,
  QueryTooLarge,
  RelayTooLarge,
  ResponseTooLarge,
} from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { tolerantMember } from '../../../support/members.ts'
import { THREADS } from '../../../support/scale.ts'
import { textOf } from '../../../support/text.ts'

async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const read: Item[] = []
  for await (const item of items) read.push(item)
  return read
}

/** A cluster of these members. Each answers every query with its name. */
async function pool(
  t: TestContext,
  names: readonly string[],
  options: ClusterOptions = {},
): Promise<Cluster[]> {
  const members = await Promise.all(names.map((name) => tolerantMember(t, { nodeName: name, ...options })))
  const [first, ...others] = members
  for (const other of others) await other.join([`127.0.0.1:${first.localMember().port}`])
  for (const one of members) {
    while (one.members({ status: 'alive' }).length < names.length) await once(one, 'member-join')
    one.on('query', async (query) => query.respond(one.localMember().name))
  }
  return members
}

for (const threads of THREADS) {
  test(`ends a query as soon as all members have answered (threads: ${threads})`, async (t) => {
    const [a] = await pool(t, ['a', 'b'], { threads })
    const query = a.query('uptime', 'please', { requestAck: true, timeout: 60_000, relayFactor: 1 })
    const streamed: string[] = []
    for await (const { from, payload } of query.responses()) streamed.push(`${from} ${textOf(payload)}`)
    assert.deepEqual(streamed.sort(), ['a a', 'b b'])
    const { how, answers, acks, silent } = await query.finished
    assert.equal(how, 'answered', 'not the deadline of a minute')
    assert.deepEqual([answers.length, acks.length, silent], [2, 2, []])
  })
}

test('passes to listeners the sender and the deadline of a query', async (t) => {
  const asking = await tolerantMember(t, { nodeName: 'asking' })
  const received = once(asking, 'query')
  const before = Date.now()
  const query = asking.query('load', Uint8Array.of(1, 2, 3), { timeout: 60_000, nodes: ['asking'] })
  const [event]: QueryEvent[] = await received
  assert.deepEqual([event.type, event.name, event.source], ['query', 'load', 'asking'])
  assert.deepEqual([...event.payload], [1, 2, 3])
  assert.ok(event.deadline >= before + 60_000 && event.deadline <= Date.now() + 60_000)
  await assert.rejects(event.respond(new Uint8Array(1_024)), ResponseTooLarge)
  await event.respond('0.42')
  await assert.rejects(event.respond('0.43'), QueryAnswered)
  const { answers } = await query.finished
  assert.deepEqual(
    answers.map(({ payload }) => textOf(payload)),
    ['0.42'],
  )
})

// A response that fits only without a relay is sent directly, and the error says so.
test('sends responses up to the size limit', async (t) => {
  const [a, b] = await pool(t, ['a', 'b'])
  b.removeAllListeners('query')
  let taken = 0
  b.on('query', async (query) => {
    taken = await largest(query)
  })
  const { answers } = await a.query('big', '', { nodes: ['b'], timeout: 30_000 }).finished
  // 30 bytes of frame, 2 of the name, 1 of flags, 1 of the time, 3 before the payload,
  // and up to 5 of the id.
  await eventually('respond() resolves', () => taken > 0)
  assert.ok(answers[0].payload.length >= 1_024 - 42 && answers[0].payload.length === taken)
  b.removeAllListeners('query')
  const relayed: unknown[] = []
  b.on('query', (query) => {
    query.respond(new Uint8Array(answers[0].payload.length)).catch((error) => relayed.push(error))
  })
  const second = await a.query('big', '', { nodes: ['b'], relayFactor: 1, timeout: 30_000 }).finished
  assert.equal(second.answers.length, 1, 'it was sent all the same')
  await eventually('the error', () => relayed.length > 0)
  assert.ok(relayed[0] instanceof RelayTooLarge && relayed[0].bytes > relayed[0].limit)
})

/**
 * Responds with the longest payload that is accepted. It varies, since the ids of queries
 * have different lengths.
 */
async function largest(query: QueryEvent): Promise<number> {
  for (let size = 1_024; ; size--) {
    const error = await query.respond(new Uint8Array(size)).then(
      () => undefined,
      (refusal: unknown) => refusal,
    )
    if (error === undefined) return size
    assert.ok(error instanceof ResponseTooLarge && error.bytes > error.limit)
  }
}

test('ends a query at its deadline, and names the silent members', async (t) => {
  const [a, b] = await pool(t, ['a', 'b'])
  b.removeAllListeners('query')
  const received = once(b, 'query')
  const { how, silent, answers } = await a.query('slow', '', { timeout: 2_000 }).finished
  assert.deepEqual([how, silent, answers.map(({ from }) => from)], ['deadline', ['b'], ['a']])
  const [event]: QueryEvent[] = await received
  // The two clocks differ by less than this.
  await eventually('the deadline of the receiver', () => Date.now() > event.deadline + 5)
  await assert.rejects(event.respond('late'), QueryExpired)
  assert.equal((await a.stats()).dispatch.open_queries, 0)
})

test('logs the late response of a listener', async (t) => {
  const warnings: string[] = []
  const log = (message: string) => warnings.push(message)
  const logger = { debug: () => undefined, info: () => undefined, warn: log, error: log }
  const alone = await tolerantMember(t, { nodeName: 'alone', logger })
  alone.on('query', async (query) => {
    await query.respond('one')
    await query.respond('two')
  })
  await alone.query('twice', '', { timeout: 60_000 }).finished
  await eventually('a warning', () => warnings.some((warning) => warning.includes('already sent')))
})

test('ends a query by signal, by close() or by shutdown()', async (t) => {
  const [a, b] = await pool(t, ['a', 'b'])
  b.removeAllListeners('query')
  const giveUp = new AbortController()
  const aborted = a.query('one', '', { signal: giveUp.signal, timeout: 60_000 })
  const closed = a.query('two', '', { timeout: 60_000 })
  const ended = a.query('three', '', { timeout: 60_000 })
  for (const query of [aborted, closed, ended]) await query.responses().next()
  giveUp.abort(new Error('enough'))
  await assert.rejects(aborted.finished, /enough/)
  assert.equal((await all(aborted.responses())).length, 1, 'what came can still be read')
  closed.close()
  closed.close()
  assert.deepEqual((await closed.finished).how, 'closed')
  assert.throws(() => a.query('x', '', { signal: AbortSignal.abort() }), { name: 'AbortError' })
  await a.shutdown()
  await assert.rejects(ended.finished, ClusterClosed)
  await assert.rejects(all(ended.responses()), ClusterClosed)
})

test('rejects invalid queries by name', async (t) => {
  const alone = await tolerantMember(t, { nodeName: 'alone', querySizeLimit: 200 })
  const refused: [string, Parameters<Cluster['query']>[2]][] = [
    ['_serf_list-keys', {}],
    ['_serf_', {}],
    ['x', { relayFactor: 256 }],
    ['x', { relayFactor: 0.5 }],
    ['x', { timeout: -1 }],
  ]
  for (const [name, options] of refused) assert.throws(() => alone.query(name, '', options), InvalidArgument)
  assert.throws(() => alone.query('_serf_ping', 'with a payload'), InvalidArgument)
  const ping = await alone.query('_serf_ping', undefined, { requestAck: true, timeout: 60_000 }).finished
  assert.deepEqual([ping.how, ping.acks], ['answered', ['alone']])
  const large = alone.query('x', new Uint8Array(200))
  await assert.rejects(
    large.finished,
    (error) => error instanceof QueryTooLarge && error.bytes > 200 && error.limit === 200,
  )
  await assert.rejects(all(large.responses()), QueryTooLarge)
  await assert.rejects(alone.query('x', '', { tags: { role: '(?=web)' } }).finished, InvalidArgument)
  const old = await tolerantMember(t, { nodeName: 'old', protocolVersion: 3 })
  assert.throws(() => old.query('x'), FeatureNotSupported)
  await alone.leave()
  assert.throws(() => alone.query('x'), ClusterLeft)
})

test('delivers queries among the events', async (t) => {
  const alone = await tolerantMember(t, { nodeName: 'alone' })
  const events = alone.events({ types: ['query'] })
  const query = alone.query('status', 'now', { timeout: 2_000 })
  const { value } = await events.next()
  assert.equal(value?.type === 'query' && textOf(value.payload), 'now')
  assert.deepEqual((await query.finished).silent, ['alone'])
  await eventually('it is dropped', async () => (await alone.stats()).dispatch.unanswered_queries === 0)
})
