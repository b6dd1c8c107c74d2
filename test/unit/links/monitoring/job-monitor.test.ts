import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JOBS } from '../jobs.ts'
import { accepted, Script } from '../scripted.ts'

test('a new subscriber ends the incident of a missing worker, but not that of busy ones', () => {
  const { jobMonitor } = new Script().a.links
  for (const reason of ['busy', 'no-worker'] as const) {
    jobMonitor.onRefused(reason, reason, 'the cause')
    jobMonitor.onTopicChanged(reason)
  }
  assert.deepEqual(
    jobMonitor.summaries().map(({ topic }) => topic),
    ['busy'],
  )
})

test('a refused job is an incident for a minute', async () => {
  const { a, run } = new Script()
  a.links.jobMonitor.onRefused('t', 'busy', 'the cause')
  await run(59_999)
  assert.equal(a.links.jobMonitor.summaries().length, 1)
  await run(1)
  assert.equal(a.links.jobMonitor.summaries().length, 0)
})

for (const concurrency of [3, undefined])
  test(`a subscription with the concurrency ${concurrency} is listed from its first job on`, async () => {
    const { a, link, hold } = await accepted()
    const places = () => a.links.jobMonitor.summaries().map(({ places }) => places)
    hold('t', { concurrency })
    await link.send('request t #1')
    assert.deepEqual(places(), [])
    await link.send(JOBS, 'request t #2')
    assert.deepEqual(places(), [{ taken: 2, limit: concurrency ?? null }])
  })
