import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findingsOf } from '../../../../src/links/monitoring/job-findings.ts'
import type { TopicJobs } from '../../../../src/links/sending/job-queues.ts'

const IDLE: TopicJobs = {
  waitingJobs: 0,
  oldestWaitMs: 0,
  usableWorkers: 0,
  failingWorkers: [],
  hungWorkers: [],
  withoutWorker: [],
}

const about = (queue: Partial<TopicJobs>) => findingsOf({ topic: 't', queue: { ...IDLE, ...queue } }, 0)

test('misses no worker while no job waits, or during the first 10 s of opening links', () => {
  assert.deepEqual(about({}), [])
  const connecting = (oldestWaitMs: number) =>
    about({ withoutWorker: [{ waitingJobs: 1, isConnecting: true, oldestWaitMs }] })
  assert.deepEqual(connecting(9_999), [])
  const [{ cause, level }] = connecting(10_000)
  assert.equal(cause, 'no worker')
  assert.equal(level, 'problem')
})

test('judges two filters without a worker by the longer wait', () => {
  const withoutWorker = [1, 12, 2].map((n) => ({
    waitingJobs: n,
    oldestWaitMs: n * 1_000,
    isConnecting: false,
  }))
  const [{ level, text }] = about({ withoutWorker })
  assert.equal(level, 'problem')
  assert.match(text, /^12 job\(s\) wait, the oldest for 12 s/)
})

test('judges failing workers by the worst one', () => {
  const failingWorkers = [5, 10, 6].map((failures) => ({
    name: `w${failures}`,
    failures,
    lastError: `e${failures}`,
  }))
  const [{ level, text }] = about({ failingWorkers })
  assert.equal(level, 'problem')
  assert.match(text, /on w10, w6, w5 \(10 in a row\).* e10$/)
})

test('names no limit for a hung handler without concurrency', () => {
  const places = { taken: 3, hung: 2, limit: Number.POSITIVE_INFINITY, hasHadJobs: true }
  assert.match(findingsOf({ topic: 't', places }, 0)[0].text, /^2 place/)
})

test('names the waiting jobs behind hung handlers, if there are any', () => {
  const textOf = (queue: TopicJobs) => about({ ...queue, hungWorkers: ['w'] })[0].text
  assert.match(textOf(IDLE), /^they keep places on w\. Restart/)
  assert.match(
    textOf({ ...IDLE, usableWorkers: 1, waitingJobs: 2, oldestWaitMs: 3_000 }),
    /^they keep places on w; 2 job\(s\) wait, the oldest for 3 s\. Restart/,
  )
})

test('tells a cause that has ended apart from the present one', () => {
  const refusal = { cause: 'all busy', at: -7_000, text: 'all workers were busy', isLasting: false } as const
  const lines = about({ refusal, hungWorkers: ['w'] }).map(
    ({ level, cause, text }) => `${level} ${cause}: ${text}`,
  )
  assert.equal(lines.length, 2)
  assert.match(lines[0], /^warning hung handlers: they keep places on w\. Restart/)
  assert.equal(lines[1], 'problem all busy: a job failed 7 s ago: all workers were busy')
})
