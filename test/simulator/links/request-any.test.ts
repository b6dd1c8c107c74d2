/** The rules of `requestAny()`, one by one. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { never, scene, sleep, times } from './job-scene.ts'

const LONG = { timeout: 200_000 }

/** Serves the topic `job`, and returns the payloads in the order of their starts. */
function work(cluster: Cluster, ms: number, concurrency?: number): string[] {
  const started: string[] = []
  cluster.subscribe('job', (message) => sleep(started.push(message.text()) && ms), { concurrency })
  return started
}

const submit = (cluster: Cluster, count: number) =>
  Promise.all(times(count, (i) => cluster.requestAny('job', i, LONG)))

test('jobs wait in the caller, which counts them, and a new worker gets the oldest at once', async (t) => {
  const { sim, a, b, c, stat } = await scene(t)
  const first = work(b, 10_000, 2)
  const all = submit(a, 7)
  await sim.advance('1s')
  assert.deepEqual(first, ['0', '1'])
  assert.equal(await stat(a, 'jobs.waiting'), 5)
  const second = work(c, 10_000, 3)
  await sim.advance(50)
  assert.deepEqual(second, ['2', '3', '4'])
  await sim.settled(all)
  assert.equal(await stat(a, 'jobs.waiting'), 0)
  assert.equal(await stat(a, 'memory.used.bytes'), 0)
})

test('workers without a limit share a burst, and single jobs go to the least busy', async (t) => {
  const { sim, a, b, c } = await scene(t)
  const [slow, fast] = [work(b, 10_000), work(c, 100)]
  await sim.settled(a.subscribers('job'))
  const all = submit(a, 60)
  await sim.advance('1s')
  assert.ok(Math.abs(slow.length - fast.length) <= 6, `${slow.length} and ${fast.length}`)
  for (let i = 0; i < 4; i++) assert.equal((await sim.settled(a.requestAny('job'))).from, 'n3')
  await sim.settled(all)
})

test('a burst sends each payload once', async (t) => {
  const { sim, a, b, c, stat } = await scene(t)
  for (const worker of [b, c]) work(worker, 50, 2)
  await sim.settled(submit(a, 4))
  await sim.settled(Promise.all(times(100, () => a.requestAny('job', 'x'.repeat(20_000)))))
  assert.ok((await stat(a, 'sent.bytes')) < 105 * 20_000)
})

test('a refused job keeps its payload and headers, and finds the one free worker', async (t) => {
  const { sim, a, b } = await scene(t, {}, 9)
  for (const { cluster, name } of sim.nodes.slice(2)) {
    cluster.subscribe('job', never, { concurrency: 1 })
    b.request(name, 'job', '', LONG).catch(() => undefined)
  }
  b.subscribe('job', ({ payload, headers }) => `${payload.length} ${headers.tenant}`)
  await sim.advance('1s')
  for (const bytes of [1, 2, 3, 200_000, 200_001]) {
    const call = a.requestAny('job', new Uint8Array(bytes), { headers: { tenant: 'ada' } })
    assert.equal((await sim.settled(call, 200)).text(), `${bytes} ada`)
  }
})

test('the error says whether no worker subscribes, or all were busy', async (t) => {
  const { sim, a, b, c, failure } = await scene(t)
  assert.match((await failure(a.requestAny('job'))).message, /\(no-subscriber\): no worker subscribes/)
  c.messages('job')
  for (let i = 0; i < 2; i++) {
    assert.equal((await failure(a.requestAny('job'))).reason, 'no-subscriber')
    await sim.advance('2s')
  }
  work(b, 20_000, 1)
  const running = submit(a, 1)
  await sim.advance(100)
  const error = await failure(a.requestAny('job'))
  assert.match(error.message, /\(full\): all workers were busy/)
  assert.equal(error.mayHaveRun, false)
  const waiting = a.requestAny('job')
  await sim.advance(100)
  work(c, 0)
  assert.equal((await sim.settled(waiting, 50)).from, 'n3')
  await sim.settled(running)
})

test('rejects invalid arguments, and waiting jobs at an abort and at the shutdown', async (t) => {
  const { sim, a, b, failure, stat } = await scene(t)
  for (const options of [
    'null',
    '{"key":""}',
    '{"timeout":0}',
    '{"tags":1}',
    '{"allowDraining":1}',
    '{"headers":1}',
  ])
    assert.match((await failure(a.requestAny('job', '', JSON.parse(options)))).message, /^requestAny: /)
  assert.match((await failure(a.requestAny(''))).message, /^requestAny: the topic/)
  const controller = new AbortController()
  const calls = times(3, (i) => a.requestAny('job', i, i === 1 ? { signal: controller.signal } : {}))
  controller.abort('enough')
  assert.equal(await failure(calls[1]), 'enough')
  assert.equal(await stat(a, 'jobs.waiting'), 2)
  const started = work(b, 0)
  await sim.settled(Promise.allSettled(calls))
  assert.deepEqual(started, ['0', '2'])
  const waiting = a.requestAny('other')
  void a.shutdown()
  assert.equal((await failure(waiting)).code, 'ERR_CLUSTER_CLOSED')
})

test('beyond the memory budget, a job is refused at once, and the others run', async (t) => {
  const { sim, a, b } = await scene(t, { messagingMemoryLimit: 32 * 2 ** 20 })
  const send = () => a.requestAny('job', new Uint8Array(2 ** 20), LONG)
  const accepted = times(16, send)
  await assert.rejects(send(), /\(full\).*messagingMemoryLimit/)
  b.subscribe('job', () => sleep(100))
  await sim.settled(Promise.all(accepted))
})

test('under lasting overload, the jobs that start also finish in time', async (t) => {
  const { sim, a, b } = await scene(t)
  work(b, 200, 4)
  const counts: Record<string, number> = { done: 0, timeout: 0, full: 0, atOnce: 0 }
  for (let i = 0; i < 800; i++) {
    const at = sim.now
    a.requestAny('job', i, { timeout: 2_000 }).then(
      () => counts.done++,
      ({ reason }) => counts[sim.now - at < 100 ? 'atOnce' : reason]++,
    )
    await sim.advance(25)
  }
  await sim.advance('3s')
  assert.ok(counts.done > 380 && counts.timeout < 10 && counts.atOnce > 200, JSON.stringify(counts))
})

test('a blocked worker gets one job of a burst, and none once it is tagged', async (t) => {
  const { sim, a, b, c } = await scene(t, { hostStall: { after: 3_000, action: 'tag' } })
  work(b, 10)
  work(c, 10)
  await sim.settled(submit(a, 20))
  await sim.advance(100)
  sim.nodes[1].block()
  const countFailed = async (caller: Cluster) => {
    const calls = times(50, () => caller.requestAny('job', '', { ready: undefined, timeout: 1_000 }))
    return (await sim.settled(Promise.allSettled(calls))).filter(({ status }) => status === 'rejected').length
  }
  assert.equal(await countFailed(a), 1)
  assert.equal(await countFailed(a), 0)
  sim.nodes[1].unblock()
  await sim.advance('1s')
  sim.nodes[1].block()
  await sim.until(() => a.member('n2')?.tags['host-stalled'] === 'true')
  assert.equal(await countFailed(a), 0)
})

test('jobs with different filters share a worker, oldest first', async (t) => {
  const { sim, a, b } = await scene(t)
  const started = work(b, 1_000, 1)
  const calls: Promise<unknown>[] = []
  for (let i = 0; i < 6; i++) {
    calls.push(a.requestAny('job', i, { ...LONG, name: i % 3 === 0 ? 'n2' : undefined }))
    await sim.advance(100)
  }
  await sim.settled(Promise.all(calls))
  assert.deepEqual(started, times(6, String))
})

test("the caller's drain waits for its jobs, and the last worker serves itself only with allowDraining", async (t) => {
  const { sim, a, b, failure } = await scene(t)
  const started = work(b, 3_000, 1)
  const all = submit(a, 4)
  assert.equal((await sim.settled(a.drain())).how, 'done')
  assert.equal(started.length, 4)
  await sim.settled(all, 1)
  const allowed = Promise.all(times(3, () => b.requestAny('job', '', { ...LONG, allowDraining: true })))
  const drained = b.drain()
  assert.match((await failure(b.requestAny('job'))).message, /pass allowDraining: true/)
  await sim.settled(allowed)
  assert.equal((await sim.settled(drained)).how, 'done')
})

test('a job that waits among ordinary requests leaves a draining worker', async (t) => {
  const { sim, a, b, c } = await scene(t)
  work(b, 4_000, 1)
  const requests = Promise.all(times(3, () => c.request('n2', 'job', '', LONG)))
  await sim.advance(100)
  const job = a.requestAny('job', '', LONG)
  await sim.advance(4_100)
  work(c, 0)
  void b.drain()
  assert.equal((await sim.settled(job, '2s')).from, 'n3')
  await sim.settled(requests)
})

test('a job can wait for longer than an idle link lasts', async (t) => {
  const { sim, a, b } = await scene(t, {}, 2)
  const job = a.requestAny('job', '', { timeout: Number.POSITIVE_INFINITY })
  await sim.advance('400s')
  work(b, 0)
  await sim.settled(job, 100)
})

test('allowDraining has no effect unless the caller drains and no worker is ready', async (t) => {
  const { sim, a, b, c, failure } = await scene(t)
  const options = { allowDraining: true, timeout: 500 }
  const started = work(b, 0)
  b.drain({ until: never }).catch(() => undefined)
  await sim.advance(500)
  assert.match((await failure(a.requestAny('job', '', options))).message, /no worker subscribes/)
  assert.match((await failure(b.requestAny('other', '', options))).message, /no worker subscribes/)
  work(c, 10, 1)
  await sim.advance(100)
  await sim.settled(Promise.all(times(3, () => b.requestAny('job', '', options))))
  assert.deepEqual(started, [])
})

test('a starting worker gets a job only if the filter allows that', async (t) => {
  const { sim, a, b, failure } = await scene(t, { ready: false })
  work(b, 0)
  assert.equal((await failure(a.requestAny('job'))).reason, 'no-subscriber')
  for (const ready of [false, undefined])
    assert.equal((await sim.settled(a.requestAny('job', '', { ready }))).from, 'n2')
})

test('a job counts as one request, however many workers refuse it', async (t) => {
  const { sim, a, b, c, stat } = await scene(t)
  for (const worker of [b, c]) work(worker, 5_000, 1)
  const others = submit(b, 2)
  await sim.settled(a.subscribers('job'))
  await sim.advance('1s')
  await sim.settled(Promise.all([others, submit(a, 1)]))
  assert.equal(await stat(a, 'requests.sent'), 1)
})

test('a stream names the worker that has taken the job', async (t) => {
  const { sim, a, c } = await scene(t)
  c.subscribe('job', async function* () {
    yield 'token'
  })
  const parts = await sim.settled(a.requestAny('job', '', { stream: true }))
  assert.equal(parts.from, 'n3')
  await parts.return()
})

test('rejects a job after the shutdown', async (t) => {
  const { sim, a, failure } = await scene(t)
  await sim.settled(a.shutdown())
  assert.equal((await failure(a.requestAny('job'))).code, 'ERR_CLUSTER_CLOSED')
})
