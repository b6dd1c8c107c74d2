/**
 * Handlers in their own threads: their responses, and that one which hangs, throws, exits or uses
 * up memory harms nothing else.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import {
  Cluster,
  type ClusterOptions,
  type HandlerFailed,
  type HandlerOptions,
  HandlerQueueFull,
  HandlerTimeout,
  InvalidArgument,
} from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { startMember } from '../../../support/members.ts'
import { THREADS } from '../../../support/scale.ts'
import { textOf } from '../../../support/text.ts'

const MODULE = new URL('../../../support/programs/handlers.js', import.meta.url)

const lone = (t: TestContext, options: ClusterOptions = {}) =>
  startMember(t, { nodeName: 'lone', threads: 'one', ...options })

function handle(cluster: Cluster, name: string, options: Omit<HandlerOptions, 'module'> = {}): void {
  cluster.handle('query', name, { module: MODULE, export: name, ...options })
}

/** The response to a query of this member; undefined if there was none. */
async function ask(
  cluster: Cluster,
  name: string,
  payload = '',
  timeout = 30_000,
): Promise<string | undefined> {
  const { answers } = await cluster.query(name, payload, { timeout }).finished
  return answers.length === 0 ? undefined : textOf(answers[0].payload)
}

async function failure(cluster: Cluster): Promise<HandlerFailed> {
  const [failed]: HandlerFailed[] = await once(cluster, 'handler-failed')
  return failed
}

for (const threads of THREADS) {
  test(`answers a query by a function in a thread (threads: ${threads})`, async (t) => {
    const cluster = await lone(t, { threads })
    const asking = await lone(t, { nodeName: 'asking', threads: 'none' })
    await asking.join([`127.0.0.1:${cluster.localMember().port}`])
    cluster.handle('query', 'echo', { module: MODULE })
    const { answers } = await asking.query('echo', 'hello', { nodes: ['lone'], timeout: 30_000 }).finished
    assert.deepEqual(
      answers.map(({ from, payload }) => [from, textOf(payload)]),
      [['lone', 'query echo hello thread']],
    )
  })
}

test('passes a user event to the handler of its name only', async (t) => {
  const cluster = await lone(t)
  cluster.handle('user-event', 'fail', { module: MODULE.href, export: 'fail' })
  cluster.handle('user-event', 'quiet', { module: MODULE.href, export: 'quiet' })
  const failed = failure(cluster)
  await cluster.userEvent('other', 'x')
  await cluster.userEvent('quiet', 'x')
  const { lamportTime } = await cluster.userEvent('fail', 'x')
  const { error, ...rest } = await failed
  assert.deepEqual(rest, {
    type: 'handler-failed',
    kind: 'user-event',
    name: 'fail',
    lamportTime,
    reason: 'threw',
  })
  assert.ok(error instanceof RangeError && error.message === 'the handler is broken')
})

test('answers other queries while a handler keeps its thread busy', async (t) => {
  const cluster = await lone(t)
  handle(cluster, 'hang')
  cluster.handle('query', 'echo', { module: MODULE })
  // The first call starts the thread, so that the second one runs at once and never returns.
  assert.match(String(await ask(cluster, 'hang', 'go on')), /^thread/)
  const hung = cluster.query('hang', 'stay', { timeout: 120_000 })
  assert.equal(await ask(cluster, 'echo', 'x'), 'query echo x thread')
  hung.close()
  assert.deepEqual((await hung.finished).answers, [])
})

for (const name of ['hang', 'sleep']) {
  test(`ends a handler that does not return (${name}), and replaces it`, async (t) => {
    const cluster = await lone(t)
    handle(cluster, name, { timeout: 3_000 })
    cluster.handle('query', 'echo', { module: MODULE })
    const failed = failure(cluster)
    const hung = cluster.query(name, 'stay', { timeout: 20_000 })
    const waiting = name === 'hang' ? cluster.query(name, 'go on', { timeout: 30_000 }) : undefined
    assert.equal(await ask(cluster, 'echo', 'x'), 'query echo x thread')
    const { reason, error } = await failed
    assert.equal(reason, 'timeout')
    assert.ok(error instanceof HandlerTimeout && error.timeout === 3_000)
    hung.close()
    if (waiting !== undefined) {
      const { answers } = await waiting.finished
      assert.match(textOf(answers[0].payload), /^thread \d+$/)
    }
  })
}

test('ends a handler without a timeout at the deadline of its query', async (t) => {
  const cluster = await lone(t)
  handle(cluster, 'hang')
  const failed = failure(cluster)
  assert.equal(await ask(cluster, 'hang', 'stay', 2_000), undefined)
  const { reason, error } = await failed
  assert.equal(reason, 'timeout')
  assert.ok(error instanceof HandlerTimeout && error.timeout <= 2_000)
})

test('reports a handler that throws, exits or cannot be loaded', async (t) => {
  const cluster = await lone(t)
  const seen: HandlerFailed[] = []
  cluster.on('handler-failed', (failed) => seen.push(failed))
  for (const [name, exported, message] of [
    ['fail', 'fail', /the handler is broken/],
    ['exit', 'exit', /exited with code: 3/],
    ['nothing', 'nothing', /No handler function/],
  ] as const) {
    cluster.handle('query', name, { module: MODULE, export: exported })
    for (const time of [1, 2]) {
      const failed = failure(cluster)
      cluster.query(name, '', { timeout: 30_000 })
      const { reason, error } = await failed
      assert.equal(reason, 'threw')
      assert.match(error instanceof Error ? error.message : '', message, `${name}, time ${time}`)
    }
  }
  cluster.handle('query', 'missing', { module: new URL('./missing.js', MODULE) })
  const failed = failure(cluster)
  cluster.query('missing', '', { timeout: 30_000 })
  assert.match(String((await failed).error), /Cannot find module/)
  assert.equal(seen.length, 7)
  cluster.handle('query', 'echo', { module: MODULE })
  assert.equal(await ask(cluster, 'echo', 'x'), 'query echo x thread')
})

test('ends only the thread when a timer of a handler throws later', async (t) => {
  const cluster = await lone(t)
  handle(cluster, 'leaveBehind')
  for (const _ of [1, 2]) {
    const failed = failure(cluster)
    assert.equal(await ask(cluster, 'leaveBehind'), 'fine')
    const { error, lamportTime, reason } = await failed
    assert.match(String(error), /left behind/)
    assert.deepEqual([lamportTime, reason], [undefined, 'threw'])
  }
})

test('reports responses that cannot be sent', async (t) => {
  const cluster = await lone(t)
  for (const [name, code] of [
    ['bigint', 'ERR_INVALID_ARGUMENT'],
    ['large', 'ERR_RESPONSE_TOO_LARGE'],
  ]) {
    handle(cluster, name)
    const failed = failure(cluster)
    const query = cluster.query(name, '', { timeout: 60_000 })
    const { reason, error } = await failed
    query.close()
    assert.deepEqual((await query.finished).answers, [])
    assert.equal(reason, 'unanswered')
    assert.equal(Reflect.get(Object(error), 'code'), code)
  }
  handle(cluster, 'quiet', { timeout: 60_000 })
  cluster.on('handler-failed', (failed) => assert.fail(failed.reason))
  assert.equal(await ask(cluster, 'quiet', '', 3_000), undefined)
})

test('runs as many handlers at once as the option allows', async (t) => {
  const cluster = await lone(t)
  handle(cluster, 'together', { concurrency: 3, timeout: 60_000 })
  const answers = await Promise.all(Array.from({ length: 9 }, () => ask(cluster, 'together', '1000', 60_000)))
  const spans = answers.map((answer) => (answer ?? '').split(' ').map(Number))
  const most = Math.max(
    ...spans.map(([start]) => spans.filter(([from, to]) => from <= start && start < to).length),
  )
  assert.equal(most, 3)
  assert.ok(new Set(spans.map(([, , thread]) => thread)).size <= 3)
})

test('reports events beyond the queue of a handler that hangs', async (t) => {
  const cluster = await lone(t, { eventBuffer: 8_192 })
  let full = 0
  cluster.on('handler-failed', ({ reason, error }) => {
    assert.equal(reason, 'queue-full')
    assert.ok(error instanceof HandlerQueueFull && error.limit === 1_024)
    full += 1
  })
  cluster.handle('user-event', 'flood', { module: MODULE, export: 'hang', timeout: 600_000 })
  let received = 0
  cluster.on('user-event', () => {
    received += 1
  })
  for (let i = 0; i < 1_500; i++) await cluster.userEvent('flood', 'stay')
  while (received < 1_500) await once(cluster, 'user-event')
  assert.equal(full, 1_500 - 1 - 1_024)
})

for (const name of ['hang', 'sleep']) {
  test(`ends a running handler at shutdown (${name})`, async () => {
    const open = () =>
      process.getActiveResourcesInfo().filter((name) => /Worker|MessagePort/.test(name)).length
    // The threads of the test before close within a turn or two.
    await eventually('nothing is open', () => open() === 0)
    const cluster = await Cluster.create({ nodeName: 'lone', bind: '127.0.0.1:0', threads: 'one' })
    cluster.on('handler-failed', ({ reason }) => assert.fail(reason))
    handle(cluster, name, { timeout: 60_000 })
    for (let i = 0; i < 3; i++) cluster.query(name, '60000', { timeout: 60_000 })
    let received = 0
    cluster.on('query', () => {
      received += 1
    })
    while (received < 3) await once(cluster, 'query')
    // A thread needs a moment to start. It must be ended in its loop, not while it starts.
    await new Promise((resolve) => setTimeout(resolve, 500))
    await cluster.shutdown()
    await eventually('nothing is left open', () => open() === 0, { every: 5 })
    assert.throws(() => handle(cluster, 'late'), { code: 'ERR_CLUSTER_CLOSED' })
  })
}

test('replaces a handler that was stopped', async (t) => {
  const cluster = await lone(t)
  const first = cluster.handle('query', 'echo', { module: MODULE, export: 'fail' })
  assert.throws(() => cluster.handle('query', 'echo', { module: MODULE }), InvalidArgument)
  await first.stop()
  await first.stop()
  assert.equal(cluster.listenerCount('query'), 0)
  cluster.handle('query', 'echo', { module: MODULE })
  assert.equal(await ask(cluster, 'echo', 'x'), 'query echo x thread')
})

test('rejects invalid options', async (t) => {
  const cluster = await lone(t, { threads: 'none' })
  for (const options of [
    { module: 'node:fs' },
    { module: './handlers.js' },
    { module: MODULE, timeout: 0 },
    { module: MODULE, timeout: 1e9 },
    { module: MODULE, concurrency: 65 },
    { module: MODULE, concurrency: 1.5 },
    { module: MODULE, export: '' },
  ]) {
    assert.throws(() => cluster.handle('query', 'x', options), InvalidArgument)
  }
  assert.equal(cluster.listenerCount('query'), 0)
})
