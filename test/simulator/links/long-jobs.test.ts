/** Long jobs at a drain, judged by the calls of their handlers, their results and the warnings. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type Cluster, type Message, type Reply, type RequestFailed, typed } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'
import { z } from 'zod'
import { sleep } from '../../support/pipeline-stage.ts'
import { scaled } from '../../support/scale.ts'

const tags = { role: 'worker' }
const LONG = { timeout: 600_000 }
const SERIAL = { concurrency: 1 }
const range = (length: number) => Array.from({ length }, (_, i) => i)
const outcomeOf = (call: Promise<Reply>) =>
  call.then(
    ({ from }) => from,
    ({ reason, mayHaveRun }: RequestFailed) => `${reason} ${mayHaveRun}`,
  )

/** n1 calls the workers n2 and n3. The key belongs to n2. */
async function scene(t: TestContext, seed = 1) {
  const warnings: string[] = []
  const warn = (text: string) => void (text.startsWith('gossip:') || warnings.push(text))
  const sim = await simulate({
    nodes: 3,
    seed,
    options: { logger: { debug() {}, info() {}, warn, error: warn } },
  })
  t.after(() => sim.end())
  const [caller, owner, next] = sim.nodes.map(({ cluster }) => cluster)
  await sim.settled(Promise.all([owner.setTags(tags), next.setTags(tags), caller.waitFor({ tags }, 2)]))
  const key = String(range(100).find((i) => caller.owner(`${i}`, { tags })?.name === 'n2'))
  const started: number[] = []
  const serve = (cluster: Cluster, ms = 6_000) =>
    cluster.subscribe(
      'job',
      (message) => {
        started.push(Number(message.text()))
        return sleep(ms)
      },
      { concurrency: 2 },
    )
  const send = (count: number, bytes = 0) =>
    Promise.all(
      range(count).map((i) =>
        outcomeOf(caller.requestOwner(key, 'job', `${i}`.padEnd(bytes), { tags, ...LONG })),
      ),
    )
  const settled = async <Value>(promise: Promise<Value>) => {
    let isOver = false
    void Promise.allSettled([promise]).then(() => {
      isOver = true
    })
    await sim.until(() => isOver, '11m')
    return promise
  }
  const end = async (cluster: Cluster, deadline?: number) => {
    const { how } = await settled(cluster.drain({ deadline }))
    await settled(cluster.shutdown())
    return how
  }
  return { sim, caller, owner, next, key, warnings, started, serve, send, settled, end }
}

// Most of the large ones still wait in the caller's queue.
for (const bytes of [0, 1_000_000])
  test(`waiting jobs of ${bytes} bytes move to the next owner in their order`, async (t) => {
    const { sim, owner, next, warnings, started, serve, send, settled, end } = await scene(t)
    for (const worker of [owner, next]) serve(worker)
    const outcomes = send(12, bytes)
    await sim.advance('1s')
    assert.equal(await end(owner), 'done')
    assert.deepEqual(await settled(outcomes), ['n2', 'n2', ...Array(10).fill('n3')])
    assert.deepEqual(started, range(12))
    assert.deepEqual(warnings, [])
  })

test('a call that is given back after its deadline fails with timeout', async (t) => {
  const { sim, caller, owner, next, key, serve, send, settled } = await scene(t)
  const [callerNode, ownerNode] = sim.nodes
  serve(owner)
  void send(2)
  const outcome = outcomeOf(caller.requestOwner(key, 'job', '', { tags, timeout: 4_000 }))
  await sim.advance(100)
  owner.drain().catch(() => undefined)
  await sim.advance('1s')
  // The caller sends its recall, and reads the reply only after the deadline.
  ownerNode.block()
  serve(next)
  await sim.advance('1s')
  callerNode.block()
  ownerNode.unblock()
  await sim.advance('2s')
  callerNode.unblock()
  assert.equal(await settled(outcome), 'timeout false')
})

test('a recalled call that the next owner refuses has the usual number of attempts', async (t) => {
  const { sim, caller, owner, next, key, serve, send, settled } = await scene(t)
  const [, ownerNode] = sim.nodes
  serve(owner)
  void send(2)
  const outcome = outcomeOf(caller.requestOwner(key, 'job', '', { tags, timeout: 20_000 }))
  await sim.advance(100)
  owner.drain().catch(() => undefined)
  await sim.advance('1s')
  // The next owner unsubscribes between the recall and its reply.
  ownerNode.block()
  const subscription = serve(next)
  await sim.advance('1s')
  subscription.close()
  ownerNode.unblock()
  await sim.advance('10s')
  serve(next)
  assert.equal(await settled(outcome), 'no-subscriber false')
})

test('jobs stay at a draining owner until the next one subscribes', async (t) => {
  const { sim, owner, next, serve, send, settled } = await scene(t)
  serve(owner)
  const outcomes = send(6)
  void owner.drain()
  await sim.advance('8s')
  serve(next)
  assert.deepEqual(await settled(outcomes), ['n2', 'n2', 'n2', 'n2', 'n3', 'n3'])
})

test('requests that a drain cuts off unstarted have not run', async (t) => {
  const { sim, caller, owner, serve, settled, end } = await scene(t)
  serve(owner, 60_000)
  const outcomes = Promise.all(
    range(12).map(() => outcomeOf(caller.request('n2', 'job', new Uint8Array(1_000_000), LONG))),
  )
  await sim.advance('1s')
  assert.equal(await end(owner, 5_000), 'deadline')
  assert.deepEqual(await settled(outcomes), ['broken true', 'broken true', ...Array(10).fill('full false')])
})

test('calls that an owner refuses after its leave go to the next owner', async (t) => {
  const { sim, owner, next, started, serve, send, settled } = await scene(t)
  for (const worker of [owner, next]) serve(worker)
  const outcomes = send(12, 1_000_000)
  await sim.advance('1s')
  await settled(owner.leave())
  await settled(owner.shutdown())
  assert.deepEqual(await settled(outcomes), ['broken true', 'broken true', ...Array(10).fill('n3')])
  assert.equal(started.length, 12)
})

for (const fault of ['kill', 'partition'])
  test(`a handler runs at most once if a ${fault} interrupts the recalls`, async (t) => {
    const seen = new Set<string>()
    for (const seed of range(scaled(4))) {
      const { sim, caller, owner, next, started, serve, send, settled } = await scene(t, seed + 1)
      for (const worker of [owner, next]) serve(worker, 3)
      await settled(caller.subscribers('job'))
      const sent = send(40)
      await sim.until(() => started.length > 0)
      owner.drain().catch(() => undefined)
      await sim.advance(2 ** (seed % 4))
      if (fault === 'kill') sim.nodes[1].kill()
      else sim.partition([sim.nodes[1]])
      await sim.advance('3s')
      sim.heal()
      const outcomes = await settled(sent)
      assert.equal(new Set(started).size, started.length)
      for (const [i, outcome] of outcomes.entries())
        if (!outcome.endsWith('true')) assert.equal(started.includes(i), !outcome.endsWith('false'))
      for (const outcome of outcomes) seen.add(outcome)
      await sim.end()
    }
    assert.ok(seen.has('n3'), `no job was recalled: ${[...seen]}`)
  })

for (const [count, isTyped] of [
  [3, false],
  [3, true],
  [1, false],
] as const)
  test(`a drain ${count > 1 ? 'finishes the jobs' : 'names the running job'} of a loop, typed: ${isTyped}`, async (t) => {
    const { sim, caller, owner, warnings, end } = await scene(t)
    const messages = isTyped
      ? typed(owner, { topics: { job: { request: z.number() } } }).messages('job')
      : owner.messages('job')
    let finished = 0
    void (async () => {
      for await (const _ of messages) await sleep(8_000).then(() => finished++)
    })()
    for (const i of range(count)) void caller.publish('job', i)
    await sim.advance('1s')
    assert.equal(await end(owner, 60_000), 'done')
    assert.equal(finished, count > 1 ? count : 0)
    assert.match(warnings.join(), count > 1 ? /^$/ : /still running in loops over messages\("job"\)/)
  })

test('a topic is stuck only after the timeout of its running request', async (t) => {
  const { sim, caller, owner, warnings } = await scene(t)
  owner.subscribe('job', () => new Promise(() => undefined), SERIAL)
  for (const timeout of [50_000, 100_000]) void outcomeOf(caller.request('n2', 'job', '', { timeout }))
  await sim.advance('49s')
  assert.equal(warnings.join(), '')
  await sim.advance('3s')
  assert.match(warnings.join(), /"job" is stuck/)
})

for (const stream of [false, true])
  test(`without a time limit, ${stream ? 'an open stream is not' : 'a request that hangs is'} stuck`, async (t) => {
    const { sim, caller, owner, warnings } = await scene(t)
    const hang = () => new Promise(() => undefined)
    owner.subscribe('job', hang, SERIAL)
    for (const _ of range(2))
      caller.request('n2', 'job', '', { timeout: Number.POSITIVE_INFINITY, stream }).catch(() => undefined)
    await sim.advance('35s')
    assert.match(warnings.join(), stream ? /^$/ : /"job" is stuck/)
  })

test('an iterable page with a cursor named next is an ordinary response', async (t) => {
  const { caller, owner, settled } = await scene(t)
  const page = { items: [1], next: 'cursor' }
  owner.subscribe('page', () => ({
    ...page,
    async *[Symbol.asyncIterator]() {
      yield* page.items
    },
  }))
  assert.deepEqual((await settled(caller.request('n2', 'page'))).json(), page)
})

test('allowDraining selects a draining owner only for a draining caller without a ready one', async (t) => {
  const { sim, caller, owner, next, serve, settled } = await scene(t)
  const ask = (from: Cluster) =>
    settled(
      Promise.all(
        range(10).map((i) => outcomeOf(from.requestOwner(`${i}`, 'job', '', { tags, allowDraining: true }))),
      ),
    ).then((all) => [...new Set(all)])
  for (const worker of [owner, next]) serve(worker, 1)
  owner.drain({ until: () => sleep(18_000) }).catch(() => undefined)
  await sim.advance('1s')
  assert.deepEqual(await ask(owner), ['n3'])
  await settled(next.leave())
  assert.deepEqual(await ask(owner), ['n2'])
  assert.deepEqual(await ask(caller), ['not-alive false'])
  await assert.rejects(settled(owner.requestOwner('key', 'job', '', { tags })), /drains.*allowDraining: true/)
})

test('the validation errors of requestOwner() name that method', async (t) => {
  const { caller } = await scene(t)
  const options = [
    { tags: 'a' },
    { ready: 1 },
    { status: 'a' },
    { timeout: 0 },
    { key: 1 },
    { headers: 'a' },
    { signal: 1 },
    { allowDraining: 1 },
  ]
  for (const args of [[''], ['job', new Map()], ...options.map((one) => ['job', '', one])])
    await assert.rejects(Reflect.apply(caller.requestOwner, caller, ['key', ...args]), {
      message: /^requestOwner: /,
    })
})

test("the manual's ways to call handlers of 60 s survive a rolling restart", async (t) => {
  const { sim, caller, warnings, settled, end } = await scene(t)
  const counts = { started: 0, finished: 0 }
  const work = () => {
    counts.started += 1
    return sleep(60_000).then(() => ++counts.finished)
  }
  const schemas = { topics: { typed: { request: z.number(), response: z.number() } } }
  const serve = async (cluster: Cluster) => {
    const nested = async ({ signal }: Message) =>
      (
        await cluster.requestOwner('key', 'plain', '', { tags, signal, timeout: Number.POSITIVE_INFINITY })
      ).text()
    cluster.subscribe('plain', work)
    cluster.subscribe('limited', work, SERIAL)
    cluster.subscribe('nested', nested)
    cluster.subscribe('orders', work, { prefix: 'eu.' })
    typed(cluster, schemas).subscribe('typed', work)
    for await (const _ of cluster.messages('loop')) await work()
  }
  const workers = sim.nodes.slice(1)
  for (const { cluster } of workers) void serve(cluster)
  for (const node of workers) {
    const subscribers = await settled(caller.subscribers('plain', { tags }))
    const calls = Promise.all([
      caller.request(caller.pick({ tags }), 'plain', '', LONG),
      ...subscribers.map((one) => caller.request(one, 'plain', '', LONG)),
      ...range(4).map((i) => caller.requestOwner(`${i}`, 'limited', '', { tags, ...LONG })),
      caller.request(node.name, 'nested', '', LONG),
      typed(caller, schemas).requestOwner('key', 'typed', 1, { tags, ...LONG }),
      caller.publish('orders', '', { subject: 'eu.42' }),
      ...range(2).map(() => caller.publish('loop', '', { name: node.name })),
    ])
    await sim.advance('1s')
    assert.equal(await end(node.cluster, 150_000), 'done')
    node.kill()
    await node.restart()
    void serve(node.cluster)
    await settled(Promise.all([node.cluster.setTags(tags), caller.waitFor({ tags, ready: true }, 2), calls]))
  }
  assert.deepEqual(counts, { started: 26, finished: 26 })
  assert.deepEqual(warnings, [])
})
