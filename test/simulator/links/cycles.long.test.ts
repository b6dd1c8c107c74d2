/** Handlers with `concurrency` that publish to each other finish, if their messages fit the limit of a queue. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Message } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'
import { pipelineStage, type Splitting } from '../../support/pipeline-stage.ts'

test('finishes jobs that go round a cycle twice, while a publisher keeps feeding it', async (t) => {
  const [jobs, hops] = [1_200, 4]
  const sim = await simulate({ nodes: 2 })
  t.after(() => sim.end())
  const send = (from: number, payload: Uint8Array) =>
    sim.nodes[from].cluster.publish(`step ${1 - from}`, payload, { name: sim.nodes[1 - from].name })
  let finished = 0
  for (const [i, { cluster }] of sim.nodes.entries()) {
    const handler = async ({ payload }: Message) => {
      await new Promise((resolve) => setTimeout(resolve, 1))
      if (++payload[0] < hops) await send(i, payload)
      else finished += 1
    }
    await sim.settled(cluster.subscribe(`step ${i}`, handler, { concurrency: 1 }).ready)
  }
  const feed = async () => {
    for (let i = 0; i < jobs; i++) await send(0, new Uint8Array(32_768))
  }
  void feed()
  await sim.advance('25s')
  assert.equal(finished, jobs)
})

test('finishes a cycle that leads through a request, before that times out', async (t) => {
  const parts = 40
  const sim = await simulate({ nodes: 2 })
  t.after(() => sim.end())
  const [a, b] = sim.nodes.map(({ cluster }) => cluster)
  let answered = 0
  const split = async ({ isRequest }: Message) => {
    for (let part = 0; !isRequest && part < parts; part++) await a.publish('part', new Uint8Array(65_536))
  }
  a.subscribe('job', split, { concurrency: 1 })
  b.subscribe('part', () => b.request('n1', 'job').then(() => answered++), { concurrency: 1 })
  void b.publish('job')
  await sim.advance('5s')
  assert.equal(answered, parts)
})

/** The first member splits jobs while it holds a lock, which the second one needs to store each part. */
async function lockedJobs(t: TestContext, jobs: number, parts: number, bytes: number) {
  const logger = { debug() {}, info() {}, warn() {}, error() {} }
  const sim = await simulate({ nodes: 2, options: { logger } })
  t.after(() => sim.end())
  const [publisher, subscriber] = sim.nodes.map(({ cluster }) => cluster)
  let lock: Promise<unknown> = Promise.resolve()
  const locked = (work: () => unknown) => () => {
    const result = lock.then(work)
    lock = result.catch(() => undefined)
    return result
  }
  let stored = 0
  const split = async () => {
    for (let part = 0; part < parts; part++) await publisher.publish('part', new Uint8Array(bytes))
  }
  const store = () => stored++
  publisher.subscribe('job', locked(split), { concurrency: 1 })
  subscriber.subscribe('part', locked(store), { concurrency: 1 })
  for (let job = 0; job < jobs; job++) void subscriber.publish('job')
  await sim.advance('1s')
  return { sim, publisher, storedParts: () => stored }
}

for (const [jobs, parts, bytes, when = ''] of [
  [4, 40, 65_536, ', during a drain'],
  [2, 40, 65_536],
  [4, 40, 65_536],
  [150, 2, 16_384],
] as const)
  test(`finishes ${jobs} jobs of ${parts} parts whose cycle leads through a lock${when}`, async (t) => {
    const { sim, publisher, storedParts } = await lockedJobs(t, jobs, parts, bytes)
    if (when !== '') publisher.drain().catch(() => undefined)
    await sim.advance('15s')
    assert.equal(storedParts(), jobs * parts)
  })

test('loses no part of a cycle through a lock in a drain of 5 s', async (t) => {
  const { sim, publisher, storedParts } = await lockedJobs(t, 4, 40, 65_536)
  await sim.settled(publisher.drain({ deadline: 5_000 }))
  await sim.settled(publisher.shutdown())
  assert.equal(storedParts(), 160)
})

for (const atMs of [500, 3_000, 7_000])
  test(`loses no part of a cycle through a lock, with a partition ${atMs} ms into a drain`, async (t) => {
    const { sim, publisher, storedParts } = await lockedJobs(t, 4, 40, 65_536)
    const drained = publisher.drain()
    await sim.advance(atMs)
    sim.partition([sim.nodes[0]])
    await sim.advance(600)
    sim.heal()
    assert.equal((await sim.settled(drained)).how, 'done')
    await sim.settled(publisher.shutdown())
    assert.equal(storedParts(), 160)
  })

for (const [jobs, parts] of [
  [120, 1],
  [40, 3],
])
  test(`finishes ${jobs} jobs of a cycle whose handlers share a lock with the loop that feeds it`, async (t) => {
    const sim = await simulate({ nodes: 2 })
    t.after(() => sim.end())
    const outputOf = (i: number) => ({ name: sim.nodes[1 - i].name, topic: `step ${1 - i}` })
    const stages = sim.nodes.map(({ cluster }) => pipelineStage(cluster))
    for (const [i, stage] of stages.entries()) {
      stage.shareLock()
      stage.split(`step ${i}`, outputOf(i), { parts, ms: 5, concurrency: 1 })
    }
    void stages[0].produce(outputOf(0), jobs, 65_536)
    await sim.advance('20s')
    assert.equal(stages[1].figures().consumed, jobs * parts ** 2)
  })

/** Each queue has to hold about 13 MiB. */
const LONG_QUEUES = { parts: 7, bytes: 300_000, ms: 200, concurrency: 1 }

/** Two members split a job for each other twice. */
async function splitJobs(t: TestContext, work: Splitting & { bytes: number; budget?: number }, skewMs = 150) {
  const warnings: string[] = []
  const logger = { debug() {}, info() {}, warn: (text: string) => void warnings.push(text), error() {} }
  const sim = await simulate({ nodes: 2, options: { messagingMemoryLimit: work.budget, logger } })
  t.after(() => sim.end())
  // The first message starts a member's ticks, and real members do not tick at the same moment.
  sim.nodes[0].cluster.subscribe('early', () => undefined)
  void sim.nodes[0].cluster.publish('early', '', { name: sim.nodes[0].name })
  await sim.advance(skewMs)
  const start = (i: number) => {
    const stage = pipelineStage(sim.nodes[i].cluster)
    const output = { name: sim.nodes[1 - i].name, topic: `step ${1 - i}` }
    stage.split(`step ${i}`, output, work)
    void stage.produce(output, 1, work.bytes)
    return stage
  }
  const stages = [start(0), start(1)]
  return {
    sim,
    stages,
    warnings,
    start,
    finishedParts: () => stages.map((stage) => stage.figures().consumed),
  }
}

test('uses all of its concurrency once a cycle moves again', async (t) => {
  const [parts, ms, concurrency] = [16, 700, 4]
  const { sim, finishedParts } = await splitJobs(t, { parts, bytes: 100_000, ms, concurrency }, 0)
  const calls = 1 + parts + parts ** 2
  await sim.advance((2 * calls * ms) / concurrency)
  assert.deepEqual(finishedParts(), [256, 256])
})

for (const work of [
  LONG_QUEUES,
  { parts: 15, bytes: 9_000, ms: 200, concurrency: 1 },
  { parts: 15, bytes: 27_628, ms: 7_723, concurrency: 32 },
  { parts: 12, bytes: 109_930, ms: 1_085, concurrency: 4 },
  // About 23 MiB, which is just below the limit.
  { parts: 6, bytes: 660_000, ms: 1_126, concurrency: 1 },
])
  test(`finishes a cycle of ${work.parts ** 2} parts of ${work.bytes} bytes without a loss`, async (t) => {
    const { sim, stages, finishedParts } = await splitJobs(t, work)
    await sim.until(() => finishedParts().every((count) => count === work.parts ** 2), '2m')
    for (const stage of stages) assert.equal(stage.figures().losses, 0)
  })

test('ends a cycle that exceeds the limit, and reports its loss at both ends', async (t) => {
  const { sim, stages, warnings } = await splitJobs(t, { ...LONG_QUEUES, budget: 32 * 2 ** 20 })
  await sim.until(() => stages.some((stage) => stage.figures().losses > 0), '5m')
  assert.ok(warnings.some((text) => text.includes('are being dropped')))
  await sim.until(
    () => sim.nodes.every(({ cluster }) => cluster.links().every((link) => !link.queuedBytes)),
    '5m',
  )
})

for (const atMs of [4_000, 6_000, 8_000]) {
  test(`finishes a cycle that has a partition after ${atMs} ms`, async (t) => {
    const { sim, finishedParts } = await splitJobs(t, LONG_QUEUES)
    await sim.advance(atMs)
    sim.partition([sim.nodes[0]])
    await sim.advance(600)
    sim.heal()
    await sim.advance('40s')
    assert.deepEqual(finishedParts(), [49, 49])
  })

  test(`finishes the job of a member that restarts ${atMs} ms into a cycle`, async (t) => {
    const { sim, start, finishedParts } = await splitJobs(t, LONG_QUEUES)
    await sim.advance(atMs)
    sim.nodes[1].kill()
    await sim.nodes[1].restart()
    await sim.advance('20s')
    const [before] = finishedParts()
    start(1)
    await sim.advance('20s')
    assert.equal(finishedParts()[0], before + 49)
  })
}
