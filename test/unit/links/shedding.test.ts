/** The rule for jobs that take half of their timeout or more. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { expiryOf, Shedding } from '../../../src/links/shedding.ts'

const MISSED_AT = 100_000
const JOB = { arrivedAt: 50_000, deadline: 55_000 }

function afterJobs(...durations: number[]): Shedding {
  const shedding = new Shedding(0)
  for (const ms of durations) shedding.onJobFinished(JOB, ms)
  shedding.onMissed(MISSED_AT)
  return shedding
}

/** How much time a job must have left to be started. */
function neededMs(shedding: Shedding, { afterMs = 0, timeout = 5_000 } = {}): number {
  const now = MISSED_AT + afterMs
  for (let arrivedAt = now - timeout; ; arrivedAt++) {
    const job = { arrivedAt, deadline: arrivedAt + timeout }
    if (!shedding.isRisky(job, now)) return expiryOf(job) - now - 1
  }
}

test('a long job needs its duration for four durations after a miss, and a shorter one for a second', () => {
  for (const [ms, lastsMs] of [
    [3_000, 12_000],
    [2_500, 10_000],
    [2_499, 1_000],
  ]) {
    const shedding = afterJobs(ms, ms)
    assert.equal(neededMs(shedding, { afterMs: lastsMs }), ms)
    assert.equal(shedding.isOverloaded(MISSED_AT + lastsMs + 1), false)
  }
})

test('an ordinary request never needs more than half of its time', () => {
  const shedding = afterJobs()
  shedding.onFinished(3_000)
  assert.equal(neededMs(shedding), 2_500)
})

test('a job that has hardly waited always starts', () => {
  assert.equal(neededMs(afterJobs(4_800)), 4_250)
})

test('a job with a timeout that the long ones would miss is judged like a short one', () => {
  const shedding = afterJobs(2_000, 4_000)
  assert.equal(neededMs(shedding, { timeout: 3_500 }), 1_750)
  assert.equal(neededMs(shedding, { timeout: 3_500, afterMs: 1_001 }), 0)
})

test('a job that was cut off raises the estimate only among long jobs', () => {
  const [long, short] = [afterJobs(3_250, 3_250, 3_250), afterJobs(100, 100, 100)]
  for (const shedding of [long, short]) shedding.onJobCut(JOB)
  assert.equal(neededMs(long), 3_875)
  assert.equal(neededMs(short), 100)
})

test('the next backlog keeps the kind of the jobs, but not the durations of an overload that has ended', () => {
  const next = new Shedding(MISSED_AT + 20_000, afterJobs(4_000, 4_000, 4_000))
  next.onJobFinished(JOB, 2_000)
  next.onMissed(MISSED_AT + 20_000)
  assert.equal(neededMs(next, { afterMs: 25_000 }), 2_000)
})

test('jobs that are always cut off count as long ones, and need most of their time', () => {
  const shedding = afterJobs()
  for (let i = 0; i < 3; i++) shedding.onJobCut(JOB)
  assert.equal(neededMs(shedding), 4_250)
})

test('a job that was cut off by a timeout that the long ones would miss leaves the estimate as it was', () => {
  const shedding = afterJobs(3_000, 3_000)
  shedding.onJobCut({ arrivedAt: 50_000, deadline: 51_000 })
  assert.equal(neededMs(shedding), 3_000)
})

test('a response that will leave late needs that much more time', () => {
  const shedding = afterJobs(100)
  const arrivedAt = MISSED_AT - 4_000
  const request = { arrivedAt, deadline: arrivedAt + 5_000 }
  assert.equal(shedding.isRisky(request, MISSED_AT), false)
  assert.equal(shedding.isRisky(request, MISSED_AT, 900), true)
})
