import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FailingWorkers, WorkerHealth } from '../../../../src/links/sending/failing-workers.ts'

/** The first of three workers has just become avoided. */
function scene() {
  const rule = new FailingWorkers()
  const workers = [0, 1, 2].map(() => ({
    health: new WorkerHealth(),
    pendingJobs: 0,
    updateWaiting() {},
    warnOfFailures() {},
  }))
  const fail = (index: number, count: number, elapsedMs = 0) => {
    for (let i = 0; i < count; i++) rule.onThrew(workers[index], 'down', false, elapsedMs)
  }
  const standStill = (ticks: number) => {
    rule.onWaiting()
    for (let i = 0; i < ticks; i++) rule.tick()
  }
  rule.setWorkers(workers)
  fail(0, 5)
  return { rule, workers, fail, standStill }
}

test('an avoided worker gets a job 10 s after the last progress of its queue', () => {
  for (const progress of ['a place', 'a success', 'its own job']) {
    const { rule, workers, standStill } = scene()
    standStill(15)
    if (progress === 'a place') rule.onPlaced()
    else if (progress === 'a success') rule.onSucceeded(workers[1])
    else rule.onSent(workers[0], false)
    standStill(19)
    assert.equal(rule.admits(workers[0]), false, progress)
    standStill(1)
    assert.equal(rule.admits(workers[0]), true, progress)
  }
})

test('a worker is no longer avoided once another one has shown that errors are common', () => {
  const { rule, workers, fail } = scene()
  rule.onSucceeded(workers[1])
  assert.equal(rule.avoids(workers[0]), true)
  fail(1, 2)
  rule.onSucceeded(workers[1])
  assert.equal(rule.avoids(workers[0]), false)
})

test("the end of one worker's outage does not excuse another", () => {
  const { rule, workers, fail } = scene()
  fail(1, 10)
  rule.onSucceeded(workers[1])
  assert.deepEqual(
    workers.map((worker) => rule.avoids(worker)),
    [true, false, false],
  )
})

test('a job that runs for 1 s, and twice as long as any failure of the series, shows a recovery', () => {
  for (const [longestMs, ticks] of [
    [0, 3],
    [2_000, 9],
  ]) {
    const { rule, workers, fail, standStill } = scene()
    const [worker] = workers
    fail(0, 1, 60_000)
    rule.onSucceeded(worker)
    fail(0, 1, longestMs)
    fail(0, 30)
    worker.pendingJobs = 1
    rule.onSent(worker, false)
    standStill(ticks - 1)
    assert.equal(rule.avoids(worker), true)
    standStill(1)
    assert.equal(rule.avoids(worker), false)
    fail(0, 1)
    assert.equal(rule.avoids(worker), true, 'one further failure is enough')
  }
})

test('a job from before the last failure, or one that was cancelled, shows no recovery', () => {
  for (const end of ['another job fails', 'cancelled']) {
    const { rule, workers, fail, standStill } = scene()
    workers[0].pendingJobs = 1
    rule.onSent(workers[0], false)
    if (end === 'cancelled') workers[0].pendingJobs = 0
    else fail(0, 1)
    standStill(10)
    assert.equal(rule.avoids(workers[0]), true, end)
  }
})

test('a failure causes only a short pause while another worker keeps throwing too', () => {
  for (const [otherFailures, pause] of [
    [1, 12],
    [2, 3],
    [5, 12],
  ]) {
    const { workers, fail } = scene()
    fail(1, otherFailures)
    fail(0, 1)
    assert.equal(workers[0].health.jobsToSkip, pause)
  }
})

test('a worker that has succeeded since its warning causes another one in its next outage', (t) => {
  const { rule, workers, fail, standStill } = scene()
  const [worker] = workers
  const warn = t.mock.method(worker, 'warnOfFailures')
  worker.pendingJobs = 1
  rule.onSent(worker, false)
  standStill(3)
  rule.onSucceeded(worker)
  fail(0, 30)
  assert.equal(warn.mock.callCount(), 1)
})

test('the first pause of a worker is short', () => {
  assert.equal(scene().workers[0].health.jobsToSkip, 3)
})

test('jobs for healthy workers do not count as progress until one has found a place', () => {
  const { rule, workers, standStill } = scene()
  standStill(19)
  rule.onSent(workers[1], false)
  standStill(1)
  assert.equal(rule.admits(workers[0]), true)
})

test('a job that goes from one worker to the next shortens a pause only once', () => {
  const { rule, workers } = scene()
  for (const isRepeated of [false, true, true, false]) rule.onSent(workers[1], isRepeated)
  assert.equal(rule.admits(workers[0]), false)
  rule.onSent(workers[1], false)
  assert.equal(rule.admits(workers[0]), true)
})

test('an ordinary success or failure does not visit all workers', (t) => {
  const { rule, workers, fail } = scene()
  const visit = t.mock.method(workers[2], 'updateWaiting')
  rule.onSucceeded(workers[1])
  fail(0, 1)
  fail(1, 1)
  assert.equal(visit.mock.callCount(), 0, 'beside an avoided worker')
  rule.onSucceeded(workers[0])
  visit.mock.resetCalls()
  rule.onSucceeded(workers[1])
  assert.equal(visit.mock.callCount(), 0, 'among healthy workers')
})
