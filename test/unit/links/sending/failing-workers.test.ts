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
  const fail = (index: number, count: number) => {
    for (let i = 0; i < count; i++) rule.onThrew(workers[index], 'down', false)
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
