import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FailingWorkers, WorkerHealth } from '../../../../src/links/sending/failing-workers.ts'

const TICK_MS = 500

/** The workers are named by their indexes. */
function scene(workerCount = 3) {
  const rule = new FailingWorkers()
  const warnings: string[] = []
  const workers = Array.from({ length: workerCount }, (_, index) => ({
    health: new WorkerHealth(),
    updateWaiting() {},
    warnOfFailures: (isOutage: boolean) => void warnings.push(isOutage ? 'outage' : `worker ${index}`),
  }))
  let now = 1_000_000
  const fail = (index: number, count = 1, everyMs = 0) => {
    for (let i = 0; i < count; i++) {
      now += everyMs
      rule.onSent(workers[index], false)
      rule.onFailed(workers[index], 'down', false, now)
    }
  }
  const succeed = (index: number, count = 1) => {
    for (let i = 0; i < count; i++) rule.onSucceeded(workers[index])
  }
  const tick = (count: number, job?: { timeout: number; maxWaitMs?: number | undefined }) => {
    for (let i = 0; i < count; i++) {
      now += TICK_MS
      rule.tick(now, job && { call: job, maxWaitMs: job.maxWaitMs })
    }
  }
  /** The jobs that another worker gets before the first one is admitted. */
  const missedJobs = () => {
    let count = 0
    for (; !rule.admits(workers[0]) && count < 1_000; count++) rule.onSent(workers[1], false)
    return count
  }
  /** How long a job waits before the first worker is admitted. */
  const stallMs = (timeout: number, maxWaitMs?: number) => {
    const start = now
    while (!rule.admits(workers[0]) && now < start + timeout) tick(1, { timeout, maxWaitMs })
    return now - start
  }
  const avoided = () => workers.flatMap((worker, index) => (rule.avoids(worker) ? [index] : []))
  rule.setWorkers(workers)
  return { rule, workers, warnings, fail, succeed, tick, missedJobs, stallMs, avoided }
}

test('a worker misses one rotation for each strike beyond four, and 16 at most', () => {
  for (const [strikes, rotations] of [
    [4, 0],
    [5, 1],
    [6, 2],
    [20, 16],
    [500, 16],
  ]) {
    const { fail, missedJobs } = scene()
    fail(0, strikes)
    assert.equal(missedJobs(), 3 * rotations, `${strikes} strikes`)
  }
})

test('an avoided worker is updated at each job of another, which may end its pause', (t) => {
  const { rule, workers, fail } = scene()
  fail(0, 5)
  const update = t.mock.method(workers[0], 'updateWaiting')
  rule.onSent(workers[1], false)
  assert.equal(update.mock.callCount(), 1)
})

test('a job that goes from one worker to the next counts as one missed job', () => {
  const { rule, workers, fail, missedJobs } = scene()
  fail(0, 5)
  for (const isRepeated of [false, true, true]) rule.onSent(workers[1], isRepeated)
  assert.equal(missedJobs(), 2)
})

test("a success clears the strikes of its worker, and nobody else's", () => {
  const { fail, succeed, avoided } = scene()
  fail(0, 5)
  fail(1, 10)
  succeed(1)
  fail(1, 4)
  assert.deepEqual(avoided(), [0])
})

test('a strike that all workers have counts for none', () => {
  const { fail, avoided } = scene()
  fail(0, 6)
  fail(1, 7)
  fail(2)
  assert.deepEqual(avoided(), [0, 1])
  fail(2)
  assert.deepEqual(avoided(), [1])
})

test('the last worker that is left has no strikes', () => {
  const { rule, workers, fail, avoided } = scene()
  fail(0, 30)
  rule.setWorkers([workers[0]])
  assert.deepEqual(avoided(), [])
})

test('a stall lasts for a quarter of the strikes or of the timeout, and ends before maxWait', () => {
  for (const [spanMs, timeout, maxWaitMs, expectedMs] of [
    [0, 60_000, undefined, TICK_MS],
    [20_000, 60_000, undefined, 5_000],
    [3_600_000, 60_000, undefined, 15_000],
    [3_600_000, 60_000, 3_000, 2_500],
  ] as const) {
    const { fail, stallMs } = scene()
    fail(0, 5, spanMs / 4)
    assert.equal(stallMs(timeout, maxWaitMs), expectedMs)
  }
})

test('a stall begins anew when a healthy worker gets a job, no job waits, or the avoided worker fails', () => {
  for (const cause of ['a job', 'an empty queue', 'a failure']) {
    const { rule, workers, fail, tick, stallMs } = scene()
    fail(0, 5, 60_000)
    tick(15, { timeout: 40_000 })
    if (cause === 'a job') rule.onSent(workers[1], false)
    else if (cause === 'an empty queue') tick(1)
    else fail(0)
    assert.equal(stallMs(40_000), 10_000, cause)
  }
})

test('after a stall, an avoided worker gets a job at each tick', () => {
  const { rule, workers, fail, stallMs } = scene()
  fail(0, 5, 60_000)
  stallMs(40_000)
  rule.onSent(workers[0], false)
  assert.equal(stallMs(40_000), TICK_MS)
})

test('an avoided worker is reported once, if it fails again after twelve successes of the others', () => {
  const { workers, warnings, fail, succeed } = scene()
  succeed(1, 100)
  fail(0, 5)
  succeed(1, 11)
  fail(0)
  succeed(2)
  assert.deepEqual(warnings, [])
  fail(0, 3)
  assert.deepEqual(warnings, ['worker 0'])
  assert.equal(workers[0].health.isFailing, true)
})

test('a worker is not reported while the others fail jobs too, unless they are avoided', () => {
  const { warnings, fail, succeed } = scene()
  fail(0, 5)
  succeed(2, 12)
  fail(1, 5)
  fail(0)
  assert.deepEqual(warnings, [])
  succeed(2, 12)
  fail(1)
  fail(0)
  assert.deepEqual(warnings, ['worker 1', 'worker 0'])
})

test('a worker is failing until it succeeds, or until the others have its strikes too', () => {
  for (const end of ['a success', 'common strikes']) {
    const { workers, fail, succeed } = scene()
    fail(0, 5)
    succeed(1, 12)
    fail(0)
    if (end === 'a success') succeed(0)
    else for (const index of [1, 2]) fail(index, 2)
    assert.equal(workers[0].health.isFailing, false, end)
  }
})

test('twelve failures that are a tick apart are an outage, until any job succeeds', () => {
  const { rule, warnings, fail, succeed } = scene()
  for (let i = 0; i < 11; i++) fail(i % 3, 100, 5)
  assert.equal(rule.isOutage, false)
  fail(0, 1, TICK_MS)
  assert.equal(rule.isOutage, true)
  fail(0, 30, TICK_MS)
  assert.deepEqual(warnings, ['outage'])
  succeed(1)
  assert.equal(rule.isOutage, false)
})

test('twelve failures without a success blame an avoided worker, until another fails twice in a row', () => {
  const { rule, warnings, fail } = scene()
  fail(0, 11, TICK_MS)
  assert.deepEqual(warnings, [])
  fail(0, 1, TICK_MS)
  assert.deepEqual(warnings, ['worker 0'])
  fail(1)
  assert.equal(rule.isOutage, false)
  fail(1)
  assert.deepEqual(warnings, ['worker 0', 'outage'])
})

test('twelve workers that fail one job each are an outage', () => {
  const { warnings, fail } = scene(12)
  for (let index = 0; index < 12; index++) fail(index, 1, TICK_MS)
  assert.deepEqual(warnings, ['outage'])
})

test('an ordinary success or failure does not visit all workers', (t) => {
  const { workers, fail, succeed } = scene()
  fail(0, 5)
  const visit = t.mock.method(workers[2], 'updateWaiting')
  succeed(1)
  fail(1)
  assert.equal(visit.mock.callCount(), 0)
})
