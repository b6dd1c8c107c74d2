/** How `Cluster` connects links to its events, its lifecycle and its metrics. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { HandlerFailed } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'
import { Links } from '../../../src/links/links.ts'

const sleep = (milliseconds: number) => new Promise((resolve) => setTimeout(resolve, milliseconds))

async function scene(t: TestContext) {
  const sim = await simulate({ nodes: 3 })
  t.after(() => sim.end())
  const log: string[] = []
  for (const { cluster, name } of sim.nodes) {
    cluster.subscribe('news', (message) => log.push(`${name} ${message.text()}`))
    cluster.on('messages-lost', ({ source }) => log.push(`${name} lost ${source}`))
  }
  const [a, b, c] = sim.nodes.map(({ cluster }) => cluster)
  return { sim, log, a, b, c }
}

test('links only to the members that match the filter', async (t) => {
  const { sim, log, a, b } = await scene(t)
  await sim.settled(b.setTags({ role: 'chat' }))
  await sim.until(() => a.member('n2')?.tags.role === 'chat')
  await a.publish('news', 'by tag', { tags: { role: 'chat' } })
  await a.publish('news', 'no match', { name: 'n3', tags: { role: 'chat' } })
  await a.publish('news', 'by name', { name: 'n2' })
  await sim.advance('2s')
  assert.deepEqual([log, a.links().map(({ member }) => member)], [['n2 by tag', 'n2 by name'], ['n2']])
})

test('rejects invalid arguments and calls after the shutdown with typed errors', async (t) => {
  const { sim, a } = await scene(t)
  await assert.rejects(a.publish(''), { code: 'ERR_INVALID_ARGUMENT' })
  for (const filter of ['{ "tag": 1 }', 'null'])
    await assert.rejects(a.publish('news', '', JSON.parse(filter)), { code: 'ERR_INVALID_ARGUMENT' })
  await assert.rejects(a.publish('news', new Uint8Array(2 ** 24 + 1)), {
    code: 'ERR_MESSAGE_TOO_LARGE',
    limit: 2 ** 24,
  })
  assert.throws(() => a.subscribe('news', JSON.parse('7')), { code: 'ERR_INVALID_ARGUMENT' })
  const pending = assert.rejects(a.request('n2', 'news'), { code: 'ERR_CLUSTER_CLOSED' })
  await sim.settled(a.shutdown())
  await pending
  await assert.rejects(a.publish('news'), { code: 'ERR_CLUSTER_CLOSED' })
  await assert.rejects(a.request('n2', 'news'), { code: 'ERR_CLUSTER_CLOSED' })
  assert.throws(() => a.subscribe('news', () => undefined), { code: 'ERR_CLUSTER_CLOSED' })
})

test('delivers through a short partition, and reports the gap of a long one', async (t) => {
  const { sim, log, a } = await scene(t)
  for (const time of ['0s', '2s', '1m']) {
    sim.partition([sim.nodes[1]])
    await a.publish('news', time, { name: 'n2' })
    await sim.advance(time)
    sim.heal()
    await sim.advance('1m')
  }
  // Once when the link ends, and again when the sender can confirm it.
  assert.deepEqual(log, ['n2 0s', 'n2 2s', 'n2 lost n1', 'n2 lost n1'])
})

test('sends the queued messages before it leaves', async (t) => {
  const { sim, log, a } = await scene(t)
  for (let i = 0; i < 2_000; i++) void a.publish('news', 'x'.repeat(2_000), { name: 'n2' })
  let delivered = 0
  sim.nodes[1].cluster.on('member-leave', () => (delivered = log.length))
  await sim.settled(a[Symbol.asyncDispose]())
  assert.equal(delivered, 2_000)
})

test('drains after its handlers have responded, and reports those that outlast the deadline', async (t) => {
  const { sim, a, b, c } = await scene(t)
  const failures: HandlerFailed[] = []
  for (const [cluster, time] of [
    [b, 5_000],
    [c, 60_000],
  ] as const) {
    cluster.subscribe('work', () => sleep(time).then(() => cluster.state))
    cluster.on('handler-failed', (failure) => failures.push(failure))
  }
  const replies = Promise.allSettled(
    ['n2', 'n3'].map((name) => a.request(name, 'work', '', { timeout: 90_000 })),
  )
  await sim.advance(100)
  const ends = [b, c].map((cluster) => cluster.drain().finally(() => cluster.shutdown()))
  assert.deepEqual(
    (await sim.settled(Promise.all(ends))).map(({ how }) => how),
    ['done', 'deadline'],
  )
  const results = (await sim.settled(replies)).map((one) =>
    one.status === 'fulfilled' ? one.value.text() : one.reason.reason,
  )
  assert.deepEqual(results, ['alive', 'broken'])
  assert.deepEqual(
    failures.map(({ kind, name, reason }) => [kind, name, reason]),
    [['message', 'work', 'cut']],
  )
})

test('counts messages and requests, and emits handler-failed', async (t) => {
  const { sim, a, b } = await scene(t)
  const failures: HandlerFailed[] = []
  b.on('handler-failed', (failure) => failures.push(failure))
  b.subscribe('json', (message) => message.json())
  await a.publish('json', '{')
  await assert.rejects(
    sim.settled(a.request('n2', 'json', '{')),
    /payload of a message on topic json is not JSON/,
  )
  assert.deepEqual(
    failures.map(({ kind, name, reason }) => [kind, name, reason]),
    Array(2).fill(['message', 'json', 'threw']),
  )
  const { links } = await sim.settled(b.stats())
  assert.deepEqual(
    [
      links['links.messages.received'],
      links['links.requests.received'],
      links['links.open{direction=inbound}'],
    ],
    [1, 1, 1],
  )
  const failed = (await sim.settled(a.metrics())).find(
    ({ name }) => name === 'folkmoot.links.requests.failed',
  )
  assert.ok(failed?.type === 'counter')
  assert.deepEqual(
    failed.values.filter(({ value }) => value > 0),
    [{ labels: { actor: 'main', reason: 'threw' }, value: 1 }],
  )
})

test('looks at its peers when members change, and not for other events', async (t) => {
  const { sim, a } = await scene(t)
  await sim.advance('1m')
  const { mock } = t.mock.method(Links.prototype, 'onMembersChanged')
  await sim.settled(a.userEvent('deploy'))
  await sim.advance('2s')
  assert.equal(mock.callCount(), 0)
  await sim.settled(a.setTags({ role: 'web' }))
  assert.ok(mock.callCount() > 0)
})

test('applies concurrency, and refuses the requests that cannot be answered in time', async (t) => {
  const { sim, a, b } = await scene(t)
  let calls = 0
  b.subscribe('work', () => sleep(300).then(() => ++calls), { concurrency: 1 })
  const outcome = (request: Promise<unknown>) =>
    request.then(
      () => 'ok',
      ({ reason, mayHaveRun }) => `${reason} ${mayHaveRun}`,
    )
  const outcomes = Promise.all(
    [1_000, 1_000, 1_000, 800].map((timeout) => outcome(a.request('n2', 'work', '', { timeout }))),
  )
  assert.deepEqual([await sim.settled(outcomes), calls], [['ok', 'ok', 'ok', 'full false'], 3])
})
