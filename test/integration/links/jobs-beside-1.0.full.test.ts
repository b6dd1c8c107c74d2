/** Workers and callers of 1.0.0, which has neither `requestAny()` nor streams. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { historiesOf } from '../../support/jobs/rules.ts'
import { folderOf } from '../../support/local.ts'
import { releasedLibrary, withoutReleased } from '../../support/released.ts'
import { JobCluster } from './job-cluster.ts'

const old = () => ({ library: releasedLibrary('1.0.0') })

describe('beside 1.0.0', { skip: withoutReleased, concurrency: 2 }, () => {
  test('old and new workers serve old and new callers, and an upgrade fails no job', async (t) => {
    const cluster = new JobCluster(t)
    const share = { nodeName: 'workers', share: folderOf(t) }
    const oldHost = await cluster.start('worker', { ...old(), ...share })
    await cluster.start('worker', old())
    const caller = await cluster.startTraffic({}, { method: 'requestAny', isStream: false })
    await cluster.progress()
    await cluster.start('worker', share)
    await cluster.progress()
    await cluster.startTraffic(old(), { method: 'requestOwner', isStream: false })
    await cluster.progress()
    await cluster.drain(oldHost)
    await cluster.progress()
    await cluster.finish('graceful', caller)
  })

  test('a stream that an old worker cannot give fails clearly', async (t) => {
    const cluster = new JobCluster(t)
    await cluster.start('worker', old())
    const caller = await cluster.start('caller')
    for (const method of ['request', 'requestOwner', 'requestAny'] as const)
      await caller.call('submit', 1, { method })
    await cluster.idle()
    for (const { settled } of historiesOf(cluster.entries())) {
      assert.deepEqual(settled?.parts, [])
      assert.match(settled.detail, /^RequestFailed.*The option stream needs Folkmoot 1\.1/)
    }
    await cluster.finish('faulty', caller)
  })
})
