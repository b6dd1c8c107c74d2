/** Workers and callers of 1.0.0, which has neither `requestAny()` nor streams. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { assertGuarantees, historiesOf } from '../../support/jobs/rules.ts'
import { folderOf } from '../../support/local.ts'
import { releasedLibrary, withoutReleased } from '../../support/released.ts'
import { JobCluster } from './job-cluster.ts'

/** A caller can still send a call shortly after that second has begun. */
const MIN_OUTLASTING_MS = 800

const old = () => ({ library: releasedLibrary('1.0.0') })

describe('beside 1.0.0', { skip: withoutReleased, concurrency: 2 }, () => {
  test('old and new workers serve old and new callers, and an upgrade fails no job', async (t) => {
    const cluster = new JobCluster(t)
    const share = { nodeName: 'workers', share: folderOf(t) }
    const oldHost = await cluster.start('worker', { ...old(), ...share })
    await cluster.start('worker', old())
    const caller = await cluster.startTraffic({}, { method: 'requestAny', isStream: false })
    await cluster.progress()
    const sharing = await cluster.start('worker', share)
    await cluster.progress()
    const oldCaller = await cluster.startTraffic(old(), { method: 'requestOwner', isStream: false })
    await cluster.progress()
    await cluster.drain(oldHost)
    await cluster.progress()
    await cluster.finish('faulty', caller)

    // As the reference says, a hand-over breaks the calls of 1.0 that outlast it by a second.
    const outlasting = historiesOf(cluster.entries())
      .filter(
        ({ submitted, calls }) =>
          submitted.process === oldCaller.name && calls.every(({ process }) => process === sharing.name),
      )
      .filter(
        ({ submitted, settled }) =>
          settled?.outcome === 'broken' && settled.at - submitted.at > MIN_OUTLASTING_MS,
      )
      .map(({ job }) => job.id)
    assertGuarantees(
      cluster.entries().filter(({ id = '' }) => !outlasting.includes(id)),
      'graceful',
    )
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
