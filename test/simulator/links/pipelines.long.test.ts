/** A slow handler is not a deadlock: publishers that await `publish()` keep their backpressure, and lose nothing. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { promiseHooks } from 'node:v8'
import type { ClusterOptions } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'
import { pipelineStage, sleep } from '../../support/pipeline-stage.ts'

const KiB = 1024
const MIDDLE = { name: 'n2', topic: 'work' }
const SINK = { name: 'n3', topic: 'store' }
/** A topic then drops messages at 8 MiB. */
const SMALL_BUDGET = { messagingMemoryLimit: 32 * 2 ** 20 }

async function scene(t: TestContext, options: ClusterOptions = {}, nodes = 3) {
  const logger = { debug() {}, info() {}, warn() {}, error() {} }
  const sim = await simulate({ nodes, options: { ...options, logger } })
  t.after(() => sim.end())
  const stages = sim.nodes.map(({ cluster }) => pipelineStage(cluster))
  const [source, middle, sink] = stages
  const assertAllArrive = async (count: number): Promise<void> => {
    const hasLost = () => stages.some((stage) => stage.figures().losses > 0)
    await sim.until(() => sink.figures().consumed === count || hasLost(), '10m')
    assert.equal(sink.figures().consumed, count)
  }
  return { sim, stages, source, middle, sink, assertAllArrive }
}

function assertUsualQueue(mebibytes: number): void {
  assert.ok(mebibytes < 1.2, `${mebibytes} MiB were queued`)
}

test('delivers all parts of queued jobs that take 40 s each', async (t) => {
  const { source, middle, sink, assertAllArrive } = await scene(t)
  sink.consume(SINK.topic, { ms: 100 })
  middle.runJobs(MIDDLE.topic, SINK, 400, 128 * KiB)
  void source.produce(MIDDLE, 3, 0)
  await assertAllArrive(1_200)
  assertUsualQueue(middle.figures().peakMiB)
})

for (const [pauseMs, topic, count] of [
  [3_000, SINK.topic, 850],
  [3_000, MIDDLE.topic, 200],
] as const)
  test(`drains the middle stage after the last one has paused for ${pauseMs} ms on "${topic}"`, async (t) => {
    const { sim, source, middle, sink, assertAllArrive } = await scene(t)
    sink.consume(topic, { ms: 100, except: { from: 50, to: 51, ms: pauseMs } })
    middle.forward(MIDDLE.topic, { ...SINK, topic })
    await sim.settled(source.produce(MIDDLE, count, 40_000))
    assert.equal(await sim.settled(middle.stop()), 'done')
    await assertAllArrive(count)
    assertUsualQueue(middle.figures().peakMiB)
  })

test('drains the middle stage without a loss after the last one has paused for 20 s', async (t) => {
  const { sim, source, middle, sink, assertAllArrive } = await scene(t)
  sink.consume(SINK.topic, { ms: 100, except: { from: 50, to: 51, ms: 20_000 } })
  middle.forward(MIDDLE.topic, SINK)
  await sim.settled(source.produce(MIDDLE, 200, 40_000))
  assert.equal(await sim.settled(middle.stop()), 'done')
  await assertAllArrive(200)
  assertUsualQueue(source.figures().peakMiB)
})

test('keeps the limit of a process without handlers through a pause of 20 s', async (t) => {
  const { source, sink, assertAllArrive } = await scene(t)
  sink.consume(SINK.topic, { ms: 100, except: { from: 5, to: 6, ms: 20_000 } })
  void source.produce(SINK, 80, 64 * KiB)
  await assertAllArrive(80)
  assertUsualQueue(source.figures().peakMiB)
})

test('doubles the limit of held-up handlers every 4 s up to 24 MiB, until the subscriber continues', async (t) => {
  const { sim, source, middle, sink, assertAllArrive } = await scene(t)
  sink.consume(SINK.topic, { ms: 10, except: { from: 0, to: 1, ms: 27_000 } })
  middle.forward(MIDDLE.topic, SINK)
  const produced = source.produce(MIDDLE, 400, 128 * KiB)
  await sim.advance('3s')
  const queuedMiB: number[] = []
  for (let step = 0; step < 6; step++) {
    queuedMiB.push(Math.floor(middle.figures().queuedMiB))
    await sim.advance('4s')
  }
  // The handlers get a lead of 1 MiB once, in case a loop feeds them.
  assert.deepEqual(queuedMiB, [1, 3, 6, 12, 24, 24])
  await sim.settled(produced)
  assertUsualQueue(middle.figures().queuedMiB)
  await assertAllArrive(400)
})

test('gets its backpressure back after a pause of 9 s in a process that sends jobs and collects results', async (t) => {
  const { sim, middle, sink, assertAllArrive } = await scene(t)
  sink.consume(SINK.topic, { ms: 100, except: { from: 20, to: 21, ms: 9_000 } })
  middle.forward(MIDDLE.topic, SINK)
  await sim.settled(sink.produce(MIDDLE, 300, 128 * KiB))
  assert.ok(middle.figures().peakMiB > 2, 'the pause has not raised the limit')
  for (const stage of [middle, sink]) assertUsualQueue(stage.figures().queuedMiB)
  await assertAllArrive(300)
})

for (const [what, except] of [
  ['a pause of 3 s', { from: 20, to: 21, ms: 3_000 }],
  ['many slow calls', { from: 20, to: 40, ms: 2_000 }],
] as const)
  test(`keeps the backpressure of a process that sends jobs and collects results, through ${what}`, async (t) => {
    const { middle, sink, assertAllArrive } = await scene(t)
    sink.consume(SINK.topic, { ms: 100, except })
    middle.forward(MIDDLE.topic, SINK)
    void sink.produce(MIDDLE, 200, 64 * KiB)
    await assertAllArrive(200)
    for (const stage of [middle, sink]) assertUsualQueue(stage.figures().peakMiB)
  })

test('keeps the backpressure of two processes that replicate to each other, and pause together', async (t) => {
  const { middle, sink, assertAllArrive } = await scene(t)
  const pace = { ms: 100, except: { from: 20, to: 21, ms: 3_000 } }
  sink.consume(SINK.topic, pace)
  middle.consume(MIDDLE.topic, pace)
  void sink.produce(MIDDLE, 200, 64 * KiB)
  void middle.produce(SINK, 200, 64 * KiB)
  await assertAllArrive(200)
  for (const stage of [middle, sink]) assertUsualQueue(stage.figures().peakMiB)
})

test('drains one of two processes that replicate to each other, after both have paused for 3 s', async (t) => {
  const { sim, middle, sink } = await scene(t)
  const pace = { ms: 450, except: { from: 5, to: 6, ms: 3_000 } }
  sink.consume(SINK.topic, pace)
  middle.consume(MIDDLE.topic, pace)
  const endsAt = sim.now + 12_000
  const replicate = async (stage: typeof sink, output: typeof SINK) => {
    let sent = 0
    for (; sim.now < endsAt; sent++) await stage.produce(output, 1, 64 * KiB)
    return sent
  }
  const sentToMiddle = replicate(sink, MIDDLE)
  void replicate(middle, SINK)
  await sim.advance('12s')
  assert.equal(await sim.settled(middle.stop()), 'done')
  assert.equal(middle.figures().consumed, await sim.settled(sentToMiddle))
})

test('keeps the backpressure of a slow topic while another topic of the publisher is stalled', async (t) => {
  const { source, middle, sink, assertAllArrive } = await scene(t)
  middle.consume(MIDDLE.topic, { ms: 60_000 })
  void source.produce(MIDDLE, 3, 0)
  sink.consume(SINK.topic, { ms: 2_000 })
  void middle.produce(SINK, 40, 128 * KiB)
  await assertAllArrive(40)
  assertUsualQueue(middle.figures().peakMiB)
})

test('keeps the backpressure of a streamed response while its caller pauses', async (t) => {
  const { sim, middle, sink, assertAllArrive } = await scene(t)
  sink.consume(SINK.topic, { ms: 100, except: { from: 5, to: 6, ms: 3_000 } })
  middle.runJobs(MIDDLE.topic, SINK, 30, 128 * KiB)
  const download = () => sim.nodes[2].cluster.request(MIDDLE.name, MIDDLE.topic, '', { timeout: 60_000 })
  await sim.settled(Promise.all([download(), download()]))
  await assertAllArrive(60)
  assertUsualQueue(middle.figures().peakMiB)
})

test('loses nothing that a process publishes to its own slow handler', async (t) => {
  const { sink, assertAllArrive } = await scene(t, SMALL_BUDGET)
  sink.consume(SINK.topic, { ms: 4_000 })
  void sink.produce(SINK, 30, 512 * KiB)
  await assertAllArrive(30)
})

test('paces the source while the middle stage waits over 30 s for a queue that moves', async (t) => {
  const { source, middle, sink, assertAllArrive } = await scene(t, SMALL_BUDGET)
  sink.consume(SINK.topic, { ms: 10, except: { from: 0, to: 40, ms: 3_000 } })
  middle.forward(MIDDLE.topic, SINK, 14)
  void source.produce(MIDDLE, 120, 256 * KiB)
  await assertAllArrive(120)
})

test('loses nothing in a middle stage without `concurrency`', async (t) => {
  const { source, middle, sink, assertAllArrive } = await scene(t)
  sink.consume(SINK.topic, { ms: 100 })
  middle.forward(MIDDLE.topic, SINK, Number.POSITIVE_INFINITY)
  void source.produce(MIDDLE, 300, 256 * KiB)
  await assertAllArrive(300)
})

for (const ending of ['drain', 'leave'] as const)
  test(`delivers what a raised limit has added for a slow subscriber, in a ${ending}`, async (t) => {
    const { sim, source, sink, assertAllArrive } = await scene(t)
    const { cluster } = sim.nodes[1]
    let published = 0
    let isStopped = false
    const runJob = async () => {
      while (!isStopped) {
        published += 1
        await cluster.publish(SINK.topic, new Uint8Array(600 * KiB), { name: SINK.name })
      }
    }
    sink.consume(SINK.topic, { ms: ending === 'drain' ? 6_000 : 4_500 })
    cluster.subscribe(MIDDLE.topic, runJob, { concurrency: 1 })
    void source.produce(MIDDLE, 2, 0)
    await sim.until(() => sink.figures().consumed === 1)
    isStopped = true
    await sim.settled<unknown>(cluster[ending]())
    await sim.settled(cluster.shutdown())
    await assertAllArrive(published)
  })

test('keeps memory for other publishers while many workers drain toward one paused subscriber', async (t) => {
  const { sim, source, sink, stages } = await scene(t, SMALL_BUDGET, 13)
  const workers = stages.slice(3)
  let received = 0
  sim.nodes[2].cluster.subscribe('news', () => void received++)
  sink.consume(SINK.topic, { ms: 28_000 })
  for (const [i, worker] of workers.entries()) {
    worker.runJobs(MIDDLE.topic, SINK, 50, 128 * KiB)
    void source.produce({ ...MIDDLE, name: `n${i + 4}` }, 2, 0)
  }
  await sim.advance('6s')
  for (const worker of workers) worker.stop().catch(() => undefined)
  await sim.advance('18s')
  await sim.settled(source.produce({ ...SINK, topic: 'news' }, 5, 200 * KiB))
  await sim.advance('2s')
  assert.equal(received, 5)
})

test('leaves its subscriber only the usual backlog after a drain that has had enough time', async (t) => {
  const { sim, source, middle, sink } = await scene(t)
  sink.consume(SINK.topic, { ms: 150, except: { from: 0, to: 1, ms: 7_000 } })
  middle.runJobs(MIDDLE.topic, SINK, 40, 64 * KiB)
  void source.produce(MIDDLE, 2, 0)
  await sim.advance('7s')
  assert.equal(await sim.settled(middle.stop()), 'done')
  assert.ok(sink.figures().consumed >= 60, `${sink.figures().consumed} were consumed`)
})

test('keeps the backpressure of a loop until shortly before the deadline of a drain, and afterwards', async (t) => {
  const { sim, middle, sink } = await scene(t)
  const unhandled = () => published - sink.figures().consumed
  let published = 0
  const loop = async () => {
    for (; ; published++) await middle.produce(SINK, 1, 64 * KiB)
  }
  sink.consume(SINK.topic, { ms: 200 })
  loop().catch(() => undefined)
  await sim.advance('10s')
  const drained = sim.nodes[1].cluster.drain()
  await sim.advance('15s')
  assert.ok(unhandled() < 40, `${unhandled()} messages are unhandled`)
  await sim.settled(drained)
  await sim.advance('1s')
  const afterDrain = unhandled()
  await sim.advance('10s')
  assert.ok(unhandled() <= afterDrain, `${unhandled()} messages are unhandled, after ${afterDrain}`)
})

test('drains a worker without a loss, whose dispatcher pauses for 4 s', async (t) => {
  const { sim, middle, sink } = await scene(t)
  let [jobs, results] = [0, 0]
  const collect = () => sleep(results++ % 20 === 5 ? 4_000 : 60)
  sim.nodes[2].cluster.subscribe(SINK.topic, collect, { concurrency: 1 })
  middle.forward(MIDDLE.topic, SINK)
  const dispatch = async () => {
    for (const endsAt = sim.now + 5_000; sim.now < endsAt; await sleep(10)) {
      jobs += 1
      await sink.produce(MIDDLE, 1, 64 * KiB)
    }
  }
  void dispatch()
  await sim.advance('5s')
  assert.equal(await sim.settled(middle.stop()), 'done')
  await sim.advance('1m')
  assert.equal(results, jobs)
})

for (const subscribers of [1, 3])
  test(`keeps no promise for each message of a publisher that never waits for ${subscribers} slow subscribers`, async (t) => {
    const { sim, stages } = await scene(t, {}, 1 + subscribers)
    const publish = (bytes: number) => sim.nodes[0].cluster.publish(SINK.topic, new Uint8Array(bytes))
    for (const stage of stages.slice(1)) stage.consume(SINK.topic, { ms: 1_000 })
    for (let i = 0; i < 50; i++) void publish(128 * KiB)
    await sim.advance('2s')
    let pending = 0
    const stop = promiseHooks.createHook({ init: () => void pending++, settled: () => void pending-- })
    for (let i = 0; i < 1_000; i++) void publish(10)
    stop()
    assert.ok(pending < 10, `${pending} promises are pending`)
  })

test('loses nothing if the middle stage has more to forward than the last one handles during a drain', async (t) => {
  const { sim, source, middle, sink, assertAllArrive } = await scene(t)
  sink.consume(SINK.topic, { ms: 270 })
  middle.forward(MIDDLE.topic, SINK)
  await sim.settled(source.produce(MIDDLE, 300, 18_500))
  assert.equal(await sim.settled(middle.stop()), 'done')
  await assertAllArrive(300)
})

test('paces and finishes the publishers of 6,000 topics', async (t) => {
  const [topics, count] = [6_000, 8]
  const { sim, middle, sink, assertAllArrive } = await scene(t)
  const outputs = Array.from({ length: topics }, (_, i) => ({ ...SINK, topic: `room ${i}` }))
  for (const { topic } of outputs) sink.consume(topic, { ms: 500 })
  await sim.advance('1s')
  await sim.settled(Promise.all(outputs.map((output) => middle.produce(output, count, 8_000))))
  await assertAllArrive(topics * count)
  // One message of each topic takes about 50 MiB, and a second one would not fit.
  assert.ok(middle.figures().peakMiB < 55, `${middle.figures().peakMiB} MiB were queued`)
})
