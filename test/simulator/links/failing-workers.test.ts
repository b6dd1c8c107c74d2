/** How `requestAny()` treats a worker whose handler keeps throwing. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { never, readAll, scene, sleep, times } from './job-scene.ts'

const LONG = { timeout: 3_600_000 }
/** Two workers take turns until one has failed five jobs. It is skipped twice, and fails a sixth. */
const UNTIL_AVOIDED = 13
const ignore = () => undefined

function fail(): never {
  throw new Error('모델 서버\nis down')
}

function serve(cluster: Cluster, handler: () => unknown) {
  const worker = { calls: 0, handler }
  cluster.subscribe('job', () => ++worker.calls && worker.handler(), { concurrency: 4 })
  return worker
}

/** `n2` is healthy, and `n3` is broken. `send` sends jobs one after the other, and returns how many `n3` has received. */
async function outage(t: TestContext) {
  const all = await scene(t)
  const { sim, a, b, c } = all
  const [healthy, broken] = [serve(b, () => 'ok'), serve(c, fail)]
  await sim.settled(a.subscribers('job'))
  async function send(count: number, call = (): Promise<unknown> => a.requestAny('job')): Promise<number> {
    const before = broken.calls
    for (let i = 0; i < count; i++) await sim.settled(call().catch(ignore), 100)
    return broken.calls - before
  }
  const sendBatch = (count: number) => Promise.allSettled(times(count, () => a.requestAny('job', '', LONG)))
  return { ...all, healthy, broken, send, sendBatch }
}

test('after five failures, a worker gets few jobs and causes one warning, until a job succeeds', async (t) => {
  const { sim, send, broken, warnings } = await outage(t)
  assert.equal(await send(8), 4)
  assert.deepEqual(warnings, [])
  assert.equal(await send(5), 2)
  assert.equal(await send(90), 10)
  assert.equal(warnings.length, 1)
  assert.match(warnings[0], /worker "n3" keeps failing the jobs of topic "job".*모델 서버.+is down$/)
  broken.handler = () => 'ok'
  await send(9)
  assert.equal(await send(10), 5)
  broken.handler = fail
  assert.equal(await send(18), 6, 'the next outage is detected as quickly')
  await sim.advance(10)
  assert.equal(warnings.length, 1)
})

test('a caller remembers failures through a pause, but not for ever', async (t) => {
  const { sim, send } = await outage(t)
  await sim.advance('2m')
  await send(UNTIL_AVOIDED)
  await sim.advance('4m')
  assert.equal(await send(6), 0)
  await sim.advance('6m')
  assert.ok((await send(6)) >= 2)
})

test('a restarted worker gets its share at once', async (t) => {
  const { sim, send } = await outage(t)
  await send(UNTIL_AVOIDED)
  const node = sim.nodes[2]
  node.kill()
  await sim.settled(node.boot({}))
  const restarted = serve(node.cluster, () => 'ok')
  await sim.settled(node.cluster.join([sim.nodes[0].address]))
  await sim.advance('10s')
  await send(6)
  assert.equal(restarted.calls, 3)
})

test('if all workers fail, they share the jobs, and none waits', async (t) => {
  const { sim, healthy, send, sendBatch } = await outage(t)
  healthy.handler = fail
  assert.equal(await send(40), 20)
  await sim.settled(sendBatch(100), 500)
})

test('a failing worker gets the waiting jobs once it is the only one', async (t) => {
  const { sim, healthy, broken, send, sendBatch } = await outage(t)
  await send(UNTIL_AVOIDED)
  healthy.handler = never
  void sendBatch(24)
  await sim.advance('1s')
  assert.equal(broken.calls, 6)
  sim.nodes[1].kill()
  await sim.advance('3s')
  assert.equal(broken.calls, 26)
})

test('while long jobs hold the others, a failing worker gets a job every 10 s, and all places once such a job keeps running', async (t) => {
  const { sim, a, healthy, broken, send, sendBatch, failure } = await outage(t)
  await send(UNTIL_AVOIDED)
  healthy.handler = never
  void sendBatch(20)
  assert.match((await failure(a.requestAny('job'))).message, /\(full\): worker "n3" keeps failing/)
  await sim.advance('20s')
  assert.equal(broken.calls, 6 + 2)
  broken.handler = never
  await sim.advance('6s')
  assert.equal(broken.calls, 8 + 1)
  await sim.advance('2s')
  assert.equal(broken.calls, 8 + 4)
})

test('a burst of long jobs after an outage uses all places of the recovered worker in time', async (t) => {
  const { sim, a, healthy, broken, send } = await outage(t)
  await send(UNTIL_AVOIDED + 6)
  healthy.handler = broken.handler = () => sleep(20_000)
  await sim.advance('30s')
  await sim.settled(Promise.all(times(8, () => a.requestAny('job', '', { timeout: 25_000 }))))
})

test('a job gets an avoided worker before its maxWait ends, if long jobs hold the others', async (t) => {
  const { sim, a, healthy, broken, send, sendBatch } = await outage(t)
  await send(UNTIL_AVOIDED)
  healthy.handler = never
  broken.handler = () => 'ok'
  void sendBatch(4)
  await sim.advance(100)
  assert.equal((await sim.settled(a.requestAny('job', '', { ...LONG, maxWait: 2_000 }))).from, 'n3')
})

test('a recovered worker fills its places before its first long job ends, also with a short maxWait', async (t) => {
  const { sim, a, healthy, broken, send } = await outage(t)
  await send(UNTIL_AVOIDED)
  healthy.handler = broken.handler = never
  for (let i = 0; i < 60; i++) {
    a.requestAny('job', '', { ...LONG, maxWait: 20 }).catch(ignore)
    await sim.advance('1s')
  }
  assert.equal(broken.calls, 6 + 4)
})

async function* endless() {
  yield 'first'
  await never()
}

test('the first part of a stream shows the recovery of a worker that has failed at once', async (t) => {
  const { a, healthy, broken, send } = await outage(t)
  await send(UNTIL_AVOIDED)
  broken.handler = endless
  await send(9, () => a.requestAny('job', '', { stream: true }))
  healthy.handler = endless
  assert.equal(await send(7, () => a.requestAny('job', '', { stream: true })), 3)
})

test('a worker that fails after a first part is avoided until a stream ends without an error', async (t) => {
  const { a, broken, send } = await outage(t)
  const open = () => a.requestAny('job', '', { stream: true })
  broken.handler = async function* () {
    yield 'first'
    fail()
  }
  assert.equal(await send(UNTIL_AVOIDED + 27, () => readAll(open())), 6 + 3)
  broken.handler = async function* () {
    yield 'first'
    await sleep(5)
  }
  await send(9, async () => (await open()).return())
  assert.ok((await send(4, () => readAll(open()))) >= 2)
})

test('a series of invalid jobs raises the limit for a while', async (t) => {
  const { broken, send } = await outage(t)
  const succeed = async (count: number) => {
    broken.handler = () => 'ok'
    await send(count)
    broken.handler = fail
  }
  await send(8)
  await succeed(2)
  assert.equal(await send(16), 8)
  await succeed(120)
  assert.equal(await send(18), 6)
})

test('when an outage of all workers ends, the first success clears them all', async (t) => {
  const { sim, healthy, broken, send, sendBatch } = await outage(t)
  healthy.handler = fail
  await send(60)
  healthy.handler = broken.handler = () => sleep(50)
  await send(1)
  await sim.settled(sendBatch(8), 80)
})

test('a job with a short timeout gets an avoided worker in time, if long jobs hold the others', async (t) => {
  const { sim, a, healthy, broken, send, sendBatch } = await outage(t)
  await send(UNTIL_AVOIDED)
  healthy.handler = never
  broken.handler = () => sleep(2_000)
  void sendBatch(4)
  assert.equal((await sim.settled(a.requestAny('job'))).from, 'n3')
})

test('during a batch, a worker that fails slowly gets one job at a time, and a cancellation does not clear it', async (t) => {
  const { sim, a, healthy, broken, send, sendBatch } = await outage(t)
  await send(UNTIL_AVOIDED)
  broken.handler = () => sleep(1_000).then(fail)
  assert.equal(await send(9, () => a.requestAny('job', '', { timeout: 50 })), 1)
  healthy.handler = () => sleep(100)
  await sim.settled(sendBatch(120))
  assert.equal(broken.calls, 7 + 3)
})

test('a long outage causes one warning, also if the workers change', async (t) => {
  const { sim, a, send, warnings } = await outage(t)
  for (let i = 0; i < 3; i++) {
    await send(UNTIL_AVOIDED)
    await sim.advance('4m')
  }
  serve(a, () => 'ok')
  await send(UNTIL_AVOIDED)
  assert.equal(warnings.length, 1)
})
