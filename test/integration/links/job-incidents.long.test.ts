/** A broken worker and a lasting overload among real processes. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Entry } from '../../support/jobs/application.ts'
import { countOutcomes, historiesOf } from '../../support/jobs/rules.ts'
import { folderOf } from '../../support/local.ts'
import { JobCluster } from './job-cluster.ts'

const PLAIN = {
  method: 'requestAny',
  isStream: false,
  parts: 1,
  partBytes: 0,
  readMs: 0,
  ending: 'complete',
} as const

describe('incidents of jobs', { concurrency: 2 }, () => {
  test('one broken worker of four fails few jobs of a batch, and gets its places back', async (t) => {
    const cluster = new JobCluster(t)
    const share = { nodeName: 'workers', share: folderOf(t) }
    for (const options of [{}, {}, share]) await cluster.start('worker', options)
    const broken = await cluster.start('worker', share)
    const caller = await cluster.startTraffic({}, { ...PLAIN, writeMs: 10 })
    await cluster.progress()
    await caller.call('stopTraffic')
    await cluster.idle()

    await broken.call('setBroken', true)
    await caller.call('submit', 300, { ...PLAIN, writeMs: 100 })
    await cluster.idle()
    const { threw } = countOutcomes(cluster.entries())
    assert.ok(threw <= 30, `${threw} of 300 jobs have failed`)

    await broken.call('setBroken', false)
    await caller.call('startTraffic', 1, { ...PLAIN, writeMs: 10 })
    await cluster.progress()
    await cluster.finish('faulty', caller)
  })

  test('under lasting overload, the jobs that start also finish, although they take most of their timeout', async (t) => {
    const cluster = new JobCluster(t)
    for (let i = 0; i < 2; i++) await cluster.start('worker')
    const caller = await cluster.start('caller')
    let jobs = 0
    const submit = () =>
      caller.call('submit', 1, {
        ...PLAIN,
        writeMs: 2_500 + ((++jobs * 370) % 1_000),
        ending: 'timeout',
        endsAfterMs: 5_000,
      })
    const arrivals = setInterval(submit, 375)
    // The caller detects the overload by the first jobs that miss their time.
    const judged = (entries: Entry[]) =>
      historiesOf(entries)
        .filter(({ calls, settled }) => calls.length > 0 && settled)
        .slice(16)
    await cluster
      .until('24 further jobs have run', (entries) => judged(entries).length >= 24)
      .finally(() => clearInterval(arrivals))
    const outcomes = judged(cluster.entries()).map(({ settled }) => settled?.outcome)
    const answered = outcomes.filter((outcome) => outcome === 'complete').length
    t.diagnostic(`${answered} of ${outcomes.length} jobs were answered`)
    assert.ok(answered >= 0.8 * outcomes.length, String(outcomes))
    assert.ok((await cluster.finish('graceful', caller)).full > 0)
  })

  test('under lasting overload, maxWait refuses the excess of a process in a share', async (t) => {
    const cluster = new JobCluster(t)
    const share = { nodeName: 'callers', share: folderOf(t) }
    await cluster.start('worker')
    await cluster.start('caller', share)
    const caller = await cluster.startTraffic(share, { ...PLAIN, writeMs: 600, maxWait: 300 })
    await cluster.until('jobs are answered and refused', (entries) => {
      const { complete, full } = countOutcomes(entries)
      return complete >= 10 && full >= 10
    })
    await cluster.finish('faulty', caller)
    for (const { calls, settled } of historiesOf(cluster.entries()))
      if (settled?.outcome === 'full') assert.deepEqual(calls, [])
  })
})
