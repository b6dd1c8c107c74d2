import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JOBS } from '../jobs.ts'
import { accepted } from '../scripted.ts'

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
