/** `requestOwner()`, judged by the calls of its handlers and by its results. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type Cluster, type RequestFailed, typed } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'
import { z } from 'zod'
import { IS_FULL_MATRIX } from '../../support/scale.ts'

const sleep = (milliseconds: number) => new Promise((resolve) => setTimeout(resolve, milliseconds))
const failureOf = (call: Promise<unknown>) =>
  call.then(
    () => assert.fail('the call has succeeded'),
    (error: RequestFailed) => error,
  )

async function scene(t: TestContext) {
  const sim = await simulate({ nodes: 3 })
  t.after(() => sim.end())
  const [a, b, c] = sim.nodes.map(({ cluster }) => cluster)
  const keys = Array.from({ length: 100 }, (_, i) => `key ${i}`)
  /** It belongs to b, and after b to c. */
  const key =
    keys.find((one) => String(a.owners(one, 2, { tags: {} }).map(({ name }) => name)) === 'n2,n3') ??
    assert.fail()
  const attempts = async () => (await sim.settled(a.stats())).links['links.requests.sent']
  return { sim, a, b, c, key, attempts }
}

test('selects the owner anew, and sends the arguments as they were at the call', async (t) => {
  for (const bytes of [3, 200_000]) {
    const { sim, a, b, c, key } = await scene(t)
    c.subscribe('echo', ({ payload, headers }) => ({ sum: payload.reduce((x, y) => x + y), ...headers }))
    const [payload, headers] = [new Uint8Array(bytes).fill(1), { tenant: 'ada' }]
    const tags: Record<string, string> = {}
    const call = a.requestOwner(key, 'echo', payload, { headers, tags })
    payload.fill(0)
    headers.tenant = 'bob'
    tags.role = 'nobody'
    void b.drain()
    const reply = await sim.settled(call)
    assert.deepEqual([reply.from, reply.json()], ['n3', { sum: bytes, tenant: 'ada' }])
    await sim.end()
  }
})

test('encodes the payload once, makes five attempts, and rejects with the last error', async (t) => {
  const { sim, a, key, attempts } = await scene(t)
  let encodings = 0
  const error = await sim.settled(
    failureOf(a.requestOwner(key, 'none', { toJSON: () => ++encodings }, { tags: {} })),
  )
  assert.deepEqual([error.reason, error.member, error.mayHaveRun], ['no-subscriber', 'n2', false])
  assert.equal(await attempts(), 5)
  assert.equal(encodings, 1)
})

test('waits for a member that matches the filter', async (t) => {
  const { sim, a, c } = await scene(t)
  c.subscribe('echo', (message) => message.text())
  const call = a.requestOwner('key', 'echo', 'text', { tags: { role: 'web' } })
  void c.setTags({ role: 'web' })
  assert.equal((await sim.settled(call)).text(), 'text')
})

test('does not retry after threw, full, timeout or broken', async (t) => {
  const { sim, a, b, key, attempts } = await scene(t)
  b.subscribe('throws', () => assert.fail('refused'))
  b.subscribe('hangs', () => new Promise(() => undefined), { concurrency: 1 })
  const reasonOf = async (topic: string, timeout?: number) =>
    (await failureOf(a.requestOwner(key, topic, '', { tags: {}, timeout }))).reason
  assert.equal(await sim.settled(reasonOf('throws')), 'threw')
  assert.equal(await sim.settled(reasonOf('hangs')), 'timeout')
  assert.equal(await sim.settled(reasonOf('hangs')), 'full')
  const broken = reasonOf('hangs', 60_000)
  await sim.advance('100ms')
  sim.nodes[1].kill()
  assert.equal(await sim.settled(broken), 'broken')
  assert.equal(await attempts(), 4)
})

test('counts a call as failed once, and only if the whole call fails', async (t) => {
  const { sim, a, b, key } = await scene(t)
  const failures = async () =>
    Object.entries((await sim.settled(a.stats())).links)
      .filter(([name, count]) => name.startsWith('links.requests.failed') && count > 0)
      .map(([name, count]) => `${count} ${/=(.*)}/.exec(name)?.[1]}`)
      .sort()
  const late = [
    a.requestOwner(key, 'late', undefined, { tags: {} }),
    a.requestOwner(key, 'late', '', { tags: {}, stream: true }),
    a.requestOwner(key, 'late', '', { tags: { role: 'web' } }),
  ]
  await sim.advance('300ms')
  b.subscribe('late', () => 'done')
  await sim.settled(Promise.all([b.setTags({ role: 'web' }), ...late]))
  assert.deepEqual(await failures(), [])

  b.subscribe('breaks', async function* () {
    yield 'first'
    throw new Error('boom')
  })
  await sim.settled(a.requestOwner(key, 'breaks', '', { tags: {}, stream: true }))
  await sim.settled(failureOf(a.requestOwner(key, 'none', '', { tags: {}, name: 'nobody' })))
  const error = await sim.settled(failureOf(a.requestOwner(key, 'none', undefined, { tags: {} })))
  await sim.settled(
    failureOf(a.requestOwner(key, 'late', '', { tags: {}, signal: AbortSignal.abort(error) })),
  )
  assert.deepEqual(await failures(), ['1 no-subscriber', '1 not-alive', '1 threw'])
})

test('the timeout covers all attempts and pauses', async (t) => {
  const { sim, a, b, key, attempts } = await scene(t)
  const timed = async (topic: string, timeout: number) => {
    const startedAt = performance.now()
    const { reason } = await failureOf(a.requestOwner(key, topic, '', { tags: {}, timeout }))
    return { reason, ms: performance.now() - startedAt }
  }
  const refused = await sim.settled(timed('none', 290))
  assert.equal(refused.reason, 'no-subscriber')
  assert.ok(refused.ms < 290, `${refused.ms} ms`)
  assert.equal(await attempts(), 2)

  const late = timed('late', 2_000)
  await sim.advance('250ms')
  b.subscribe('late', () => new Promise(() => undefined))
  const { reason, ms } = await sim.settled(late)
  assert.equal(reason, 'timeout')
  assert.ok(ms >= 1_990 && ms < 2_050, `${ms} ms`)
})

test('a signal and the shutdown end a pause', async (t) => {
  const { sim, a, key, attempts } = await scene(t)
  const controller = new AbortController()
  const aborted = assert.rejects(
    a.requestOwner(key, 'none', '', { tags: {}, signal: controller.signal }),
    /enough/,
  )
  await sim.advance('50ms')
  controller.abort(new Error('enough'))
  await aborted
  await sim.advance('3s')
  assert.equal(await attempts(), 1)

  const closed = assert.rejects(a.requestOwner(key, 'none', undefined, { tags: {} }), {
    code: 'ERR_CLUSTER_CLOSED',
  })
  await sim.advance('50ms')
  await sim.settled(Promise.all([a.shutdown(), closed]))
  await assert.rejects(a.requestOwner(key, 'none', undefined, { tags: {} }), { code: 'ERR_CLUSTER_CLOSED' })
})

test('a later attempt inherits the deadline of a signal', async (t) => {
  const { sim, a, b, c, key } = await scene(t)
  let inner: Promise<RequestFailed> | undefined
  a.subscribe('outer', ({ signal }) => {
    inner = failureOf(a.requestOwner(key, 'inner', '', { tags: {}, signal, timeout: 60_000 }))
    return inner
  })
  c.request('n1', 'outer', '', { timeout: 3_000 }).catch(() => undefined)
  await sim.advance('80ms')
  b.subscribe('inner', () => new Promise(() => undefined), { concurrency: 1 })
  b.request('n2', 'inner', '', { timeout: 60_000 }).catch(() => undefined)
  // Only a receiver that has the earlier deadline refuses the request before the signal aborts.
  assert.equal((await sim.settled(inner ?? assert.fail())).reason, 'full')
})

test('a drain waits for a call that is between two attempts', async (t) => {
  const sim = await simulate({ nodes: 1 })
  t.after(() => sim.end())
  const [{ cluster }] = sim.nodes
  let call: Promise<RequestFailed> | undefined
  const until = () => {
    call = failureOf(cluster.requestOwner('key', 'none', undefined, { tags: {} }))
  }
  assert.equal((await sim.settled(cluster.drain({ until }))).how, 'done')
  await sim.settled(cluster.shutdown())
  assert.equal((await call)?.reason, 'not-alive')
})

test('the warning of a drain names a call that is between two attempts', async (t) => {
  const lines: string[] = []
  const logger = { debug() {}, info() {}, warn: (line: string) => void lines.push(line), error() {} }
  const sim = await simulate({ nodes: 1, options: { logger } })
  t.after(() => sim.end())
  const [{ cluster }] = sim.nodes
  const until = () => void failureOf(cluster.requestOwner('key', 'cart', undefined, { tags: {} }))
  assert.equal((await sim.settled(cluster.drain({ until, deadline: 600 }))).how, 'deadline')
  assert.match(lines.join('\n'), /the requests "cart" to the owner of a key/)
})

test('rejects invalid arguments, and sends nothing', async (t) => {
  const { a, attempts } = await scene(t)
  const invalid: unknown[][] = [
    [7, 'topic'],
    ['key', ''],
    ['key', 'topic', new Map()],
    ...[
      null,
      { tag: {} },
      { tags: 'web' },
      { ready: 1 },
      { timeout: 0 },
      { key: null },
      { headers: 'a' },
    ].map((options) => ['key', 'topic', '', options]),
  ]
  for (const args of invalid)
    await assert.rejects(Reflect.apply(a.requestOwner, a, args), { code: 'ERR_INVALID_ARGUMENT' })
  assert.equal((await attempts()) ?? 0, 0)
})

test('typed() validates the request and the response', async (t) => {
  const { sim, a, b, key } = await scene(t)
  const api = typed(a, { topics: { double: { request: z.number(), response: z.number().max(10) } } })
  const call = api.requestOwner(key, 'double', 4, { tags: {} })
  await sim.advance('50ms')
  b.subscribe('double', (message) => 2 * message.json<number>())
  assert.deepEqual(await sim.settled(call), { from: 'n2', value: 8 })
  await assert.rejects(api.requestOwner(key, 'double', JSON.parse('"4"'), { tags: {} }), {
    code: 'ERR_INVALID_PAYLOAD',
  })
  await assert.rejects(sim.settled(api.requestOwner(key, 'double', 6, { tags: {} })), {
    code: 'ERR_INVALID_PAYLOAD',
  })
})

for (let seed = 1; seed <= (IS_FULL_MATRIX ? 50 : 2); seed++)
  test(`runs a handler at most once through drains, kills and partitions, seed ${seed}`, async (t) => {
    const runs = new Map<string, number>()
    const results: { id: string; phase: string; error?: RequestFailed }[] = []
    let phase = 'drain'
    let lastId = 0
    const isServing = new Set<Cluster>()
    const call = (cluster: Cluster, id = String(++lastId)) =>
      cluster.requestOwner(`key ${id}`, 'work', id, { tags: {} }).then(
        (reply) => results.push({ id: reply.text(), phase }),
        (error) => results.push({ id, phase, error }),
      )
    let lastRun: { owner: string; caller: string } | undefined
    const work = async (id: string, owner: string, caller: string) => {
      runs.set(id, (runs.get(id) ?? 0) + 1)
      lastRun = { owner, caller }
      await sleep(40)
      return id
    }
    /** A fault must interrupt a running call, whatever the seed. */
    const untilCallEnters = (nodes: readonly { name: string }[]) => {
      const isInside = (member: string) => nodes.some(({ name }) => name === member)
      lastRun = undefined
      return sim.until(() => lastRun !== undefined && isInside(lastRun.owner) && !isInside(lastRun.caller))
    }
    const program = async (cluster: Cluster) => {
      isServing.add(cluster)
      setInterval(() => isServing.has(cluster) && call(cluster), 40)
      // Until then, this member owns keys and refuses their requests.
      await sleep(300)
      cluster.subscribe('work', (message) => work(message.text(), cluster.localMember().name, message.source))
    }
    const sim = await simulate({ nodes: 4, seed, program })
    t.after(() => sim.end())
    for (const node of sim.nodes) {
      const { cluster } = node
      await sim.settled(cluster.drain({ until: () => isServing.delete(cluster) }))
      await sim.settled(cluster.shutdown())
      node.kill()
      await node.restart()
      await sim.advance('2s')
    }
    phase = 'kill'
    for (const node of sim.nodes.slice(0, 2)) {
      await untilCallEnters([node])
      node.kill()
      await sim.advance('2s')
      await node.restart()
      await sim.advance('2s')
    }
    phase = 'partition'
    for (const time of ['2s', '12s']) {
      await untilCallEnters(sim.nodes.slice(0, 2))
      sim.partition(sim.nodes.slice(0, 2))
      await sim.advance(time)
      sim.heal()
      await sim.advance('8s')
    }

    assert.deepEqual(
      [...runs].filter(([, count]) => count > 1),
      [],
    )
    for (const { id, error } of results) {
      if (error === undefined) assert.equal(runs.get(id), 1)
      else if (!error.mayHaveRun) assert.equal(runs.get(id), undefined, error.message)
    }
    const failedIn = (name: string) => results.filter(({ phase, error }) => phase === name && error)
    assert.deepEqual(failedIn('drain'), [])
    for (const name of ['kill', 'partition'])
      assert.ok(
        failedIn(name).some(({ id }) => runs.has(id)),
        `${name}: a failed call has run, so a retry would have repeated it`,
      )
    assert.ok(results.slice(-20).every(({ error }) => error === undefined))
  })
