/** Callers and workers of the previous release. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { countOutcomes } from '../../support/jobs/rules.ts'
import { PREVIOUS_RELEASE, releasedLibrary, withoutReleased } from '../../support/released.ts'
import { JobCluster } from './job-cluster.ts'

/** Larger than the largest window. */
const DOWNLOAD = { isStream: true, parts: 12, partBytes: 200_000, readMs: 5 }

describe(`beside ${PREVIOUS_RELEASE}`, { concurrency: 2, skip: withoutReleased }, () => {
  for (const older of ['caller', 'worker'] as const)
    test(`jobs and streams keep their guarantees with an older ${older}, and a broken worker is avoided`, async (t) => {
      const cluster = new JobCluster(t)
      const start = (role: typeof older) =>
        cluster.start(role, role === older ? { library: releasedLibrary() } : {})
      await start('worker')
      const broken = await start('worker')
      const caller = await start('caller')
      await caller.call('submit', 8, DOWNLOAD)
      await cluster.idle()
      assert.equal(countOutcomes(cluster.entries()).complete, 8)

      await broken.call('setBroken', true)
      await caller.call('submit', 100, { isStream: false, writeMs: 20 })
      await cluster.idle()
      const { threw } = countOutcomes(cluster.entries())
      assert.ok(threw >= 5 && threw <= 25, `${threw} of 100 jobs have failed`)

      await broken.call('setBroken', false)
      await caller.call('startTraffic', 1, {})
      await cluster.progress()
      await cluster.finish('faulty', caller)
    })
})
