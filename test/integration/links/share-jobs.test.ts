/** `requestAny()` among the processes of one share. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deferred } from '../../../src/util/deferred.ts'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { PATIENT } from './members.ts'

test('the jobs of a draining process go to the other process of its share', async (t) => {
  const options = { nodeName: 'shared', share: folderOf(t, 'share-'), threads: 'one' } as const
  const processes = { staying: await tolerantMember(t, options), draining: await tolerantMember(t, options) }
  const gate = deferred()
  const started: string[] = []
  for (const [name, cluster] of Object.entries(processes))
    cluster.subscribe('job', () => started.push(name) && gate.promise, { concurrency: 1 })
  const jobs = Promise.all([1, 2, 3, 4].map(() => processes.draining.requestAny('job', '', PATIENT)))
  await eventually('each process has a job', () => started.length === 2)
  const drained = processes.draining.drain({ deadline: PATIENT.timeout, until: () => gate.resolve() })
  await jobs
  assert.deepEqual(started.slice(2), ['staying', 'staying'])
  assert.equal((await drained).how, 'done')
})
