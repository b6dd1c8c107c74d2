/** What an operator sees of two topics, filters or workers that differ. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { LinkEnvironment } from '../../../../src/links/context.ts'
import { JobMetrics } from '../../../../src/links/monitoring/job-metrics.ts'
import type { TopicJobs } from '../../../../src/links/sending/job-queues.ts'
import { Counters, MAX_COUNTED_NAMES } from '../../../../src/util/counters.ts'
import { JOBS } from '../jobs.ts'
import { Script } from '../scripted.ts'

/** `b` and `c` subscribe to `t` and `u`, and grant no places. A filter is a list of names. */
function scene(environment?: Partial<LinkEnvironment>) {
  const script = new Script(environment)
  const { a, b, member, world, run } = script
  const c = member('c')
  b.topics = c.topics = ['t', 'u']
  const { sender, jobMonitor } = a.links
  const queueOf = (topic: string, filter: string) =>
    sender.jobs.find(topic, filter) ??
    sender.jobs.create(topic, filter, {
      isDraining: () => false,
      members: () => world.members.filter(({ name }) => filter.split(',').includes(name)),
      drainingMembers: () => undefined,
      explainNoWorker: () => 'none',
    })
  const submit = async (topic: string, filter: string, count = 1, timeout = 600_000) => {
    for (let i = 0; i < count; i++)
      sender.requestAny(queueOf(topic, filter), '', { timeout }).catch(() => undefined)
    await run(0)
  }
  const describe = (topic: string) => sender.jobs.describe().get(topic) ?? assert.fail(topic)
  const summaryOf = (topic: string) =>
    jobMonitor.summaries().find((one) => one.topic === topic) ?? assert.fail(topic)
  const causesOf = (topic: string) => summaryOf(topic).findings.map(({ cause }) => cause)
  return { ...script, c, sender, jobMonitor, queueOf, submit, describe, summaryOf, causesOf }
}

for (const filters of [
  ['b', 'absent'],
  ['absent', 'b'],
]) {
  test(`a topic adds up the filters ${filters}, and names only the jobs without a worker`, async () => {
    const { a, submit, describe, run } = scene()
    const waits = filters.map((filter, index) => ({ filter, jobs: 2 + index, ms: 2_000 - 1_000 * index }))
    for (const { filter, jobs } of waits) {
      await submit('t', filter, jobs)
      await run(1_000)
    }
    const { waitingJobs, oldestWaitMs, withoutWorker } = describe('t')
    const { jobs, ms } = waits[filters.indexOf('absent')]
    assert.equal(waitingJobs, 5)
    assert.equal(a.stats['links.jobs.waiting'], 5)
    assert.equal(oldestWaitMs, 2_000)
    assert.deepEqual(withoutWorker, [{ waitingJobs: jobs, oldestWaitMs: ms, isConnecting: false }])
  })

  test(`of the filters ${filters}, only the idle one is freed`, async () => {
    const { sender, queueOf, submit, run } = scene()
    for (const filter of filters) queueOf('t', filter)
    await submit('t', 'absent')
    await run(2_000)
    assert.deepEqual(
      filters.filter((filter) => sender.jobs.find('t', filter)),
      ['absent'],
    )
  })
}

for (const filters of [
  ['b', 'c'],
  ['c', 'b'],
]) {
  test(`the outage of one of the filters ${filters} shows for their topic`, async () => {
    const { world, queueOf, submit, describe, run } = scene()
    for (const filter of filters) await submit('t', filter)
    const [worker] = queueOf('t', 'b').workers
    while (!queueOf('t', 'b').failing.isOutage) {
      worker.onFailed('no database', false, world.now)
      await run(500)
    }
    assert.equal(describe('t').outageError, 'no database')
  })

  test(`each of the filters ${filters} notices a new subscriber`, async () => {
    const { b, c, queueOf, submit, run } = scene()
    for (const filter of filters) await submit('new', filter)
    await run(1_000)
    for (const { link } of [b, c]) await link.send('subscribe new')
    await run(0)
    assert.deepEqual(
      filters.map((filter) => queueOf('new', filter).workers.length),
      [1, 1],
    )
  })
}

test('names only the worker whose handlers hang, and only for that topic', async () => {
  const { c, submit, describe, run, causesOf } = scene()
  await submit('t', 'b,c')
  await c.link.send('hung t #1', 'hung other #1')
  assert.deepEqual(describe('t').hungWorkers, ['c'])
  for (const topic of ['t', 'u']) await submit(topic, 'b,c', 3, 1_000)
  await run(1_000)
  assert.deepEqual(causesOf('t'), ['hung handlers'])
  assert.deepEqual(causesOf('u'), ['all busy'])
})

test('shows the last error of each failing worker, not that of the queue', async () => {
  const { member, world, queueOf, submit, describe } = scene()
  member('d')
  await submit('t', 'b,c,d')
  const [b, c, healthy] = queueOf('t', 'b,c,d').workers
  for (let job = 0; job < 20; job++) {
    b.onFailed('no disk', false, world.now)
    c.onFailed('no GPU', false, world.now)
    healthy.onSucceeded()
  }
  assert.deepEqual(
    describe('t').failingWorkers.map(({ name, lastError }) => `${name}: ${lastError}`),
    ['b: no disk', 'c: no GPU'],
  )
})

for (const [failed, name] of ['b', 'c'].entries())
  test(`an idle queue remembers that only ${name} has failed`, async () => {
    const { world, queueOf, submit } = scene()
    await submit('t', 'b,c')
    const { workers, failing } = queueOf('t', 'b,c')
    workers[failed].onFailed('error', false, world.now)
    assert.equal(failing.hasFailures, true)
  })

test('each of two avoided workers gets its turn, and a job at a standstill', async () => {
  const { member, world, queueOf, submit, run } = scene()
  member('d')
  await submit('t', 'b,c,d')
  const { workers, failing } = queueOf('t', 'b,c,d')
  const [avoided, healthy] = [workers.slice(0, 2), workers[2]]
  const admitted = () => avoided.map((worker) => failing.admits(worker))
  for (const worker of avoided) for (let job = 0; job < 6; job++) worker.onFailed('error', false, world.now)
  assert.deepEqual(admitted(), [false, false])
  for (let job = 0; job < 2 * workers.length; job++) failing.onSent(healthy, false)
  assert.deepEqual(admitted(), [true, true])
  for (const worker of avoided) failing.onSent(worker, false)
  assert.deepEqual(admitted(), [false, false])
  await run(1_000)
  assert.deepEqual(admitted(), [true, true])
})

test('a new subscriber of one topic does not end the incident of another', async () => {
  const { b, submit, run, causesOf } = scene()
  for (const topic of ['new', 'other']) await submit(topic, 'b', 1, 1_000)
  await run(5_000)
  await b.link.send('subscribe new')
  assert.deepEqual(causesOf('new'), [])
  assert.deepEqual(causesOf('other'), ['no worker'])
})

for (const filters of [
  ['b', 'absent'],
  ['absent', 'b'],
])
  test(`of the refusals of the filters ${filters}, it reports the one whose cause lasts`, async () => {
    const { submit, run, describe } = scene()
    for (const filter of filters) {
      await submit('t', filter, 2, 1_000)
      await run(1_000)
    }
    await run(5_000)
    assert.equal(describe('t').refusal?.cause, 'no worker')
  })

test('warns of each topic without a worker by its own wait and its own refusals', async () => {
  const warned: string[] = []
  const { submit, run } = scene({ workerMissing: (topic) => void warned.push(topic) })
  for (const topic of ['refused', 'early']) await submit(topic, 'absent')
  await submit('refused', 'absent', 1, 1_000)
  await run(15_000)
  await submit('late', 'absent')
  await run(10_000)
  assert.deepEqual(warned, ['early'])
})

/** Each topic has a handler with 5 places, of which this many hang. */
async function withHungHandlers(counts: Record<string, number>) {
  const script = scene()
  const link = await script.dial()
  const handlers = new Map(
    Object.keys(counts).map((topic) => [topic, script.hold(topic, { concurrency: 5 })]),
  )
  let id = 0
  for (const [topic, count] of Object.entries(counts))
    for (let call = 0; call < count; call++)
      await link.send(JOBS, `request ${topic} #${++id}`, `cancel #${id}`)
  await script.run(31_000)
  return { ...script, link, handlers }
}

test('counts the hung handlers of each topic, and tells callers when those of one have ended', async () => {
  const { a, link, handlers, run } = await withHungHandlers({ t: 1, u: 2 })
  assert.deepEqual(
    ['t', 'u'].map((topic) => a.stats[`links.topic.places.hung{topic=${topic}}`]),
    [1, 2],
  )
  assert.equal(link.take('hung'), 'hung t #1, hung u #2')
  await handlers.get('t')?.finish()
  await run(1_000)
  assert.equal(link.take('hung'), 'hung t')
})

test('a process that calls and handles a topic shows both sides, ranked by the worse finding', async () => {
  const { jobMonitor, submit, causesOf, run } = await withHungHandlers({ a: 1, z: 1 })
  await submit('z', 'absent')
  await run(10_000)
  assert.deepEqual(causesOf('z'), ['hung handlers', 'no worker'])
  assert.deepEqual(
    jobMonitor.summaries().map(({ topic }) => topic),
    ['z', 'a'],
  )
})

test('the topics without a label add up their jobs, and show the longest wait', () => {
  const metrics = new JobMetrics(new Counters())
  for (let topic = 0; topic < MAX_COUNTED_NAMES; topic++) metrics.onRefused(`${topic}`)
  const queueOf = (waitingJobs: number): TopicJobs => ({
    ...{ waitingJobs, oldestWaitMs: 1_000 * waitingJobs, usableWorkers: 1 },
    ...{ failingWorkers: [], hungWorkers: [], withoutWorker: [] },
  })
  const gauges = metrics.gauges([2, 4, 1].map((jobs) => ({ topic: `with ${jobs}`, queue: queueOf(jobs) })))
  assert.equal(gauges['links.topic.jobs.waiting{topic=other}'], 7)
  assert.equal(gauges['links.topic.jobs.age{topic=other}'], 4_000)
})
