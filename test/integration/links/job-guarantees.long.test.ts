/** `requestAny()` and streams among real processes. Half of the seeded jobs are cancelled, time out or throw. */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { PATIENCE_MS } from '../../support/jobs/application.ts'
import { historiesOf, runningHandlers } from '../../support/jobs/rules.ts'
import { DETECTING, folderOf } from '../../support/local.ts'
import { VirtualNetwork, withoutNamespaces } from '../../support/networks/virtual-network.ts'
import { freeze } from '../../support/processes/child-process.ts'
import { JobCluster, type JobProcess } from './job-cluster.ts'

const skip = process.platform !== 'linux' && 'needs signals'
const shareOf = (t: TestContext, nodeName: string) => ({ nodeName, share: folderOf(t) })

/** Opens a stream that only a fault can end. Returns a function that checks that it has failed. */
async function openEndlessStream(cluster: JobCluster, caller: JobProcess): Promise<() => void> {
  const [parts, writeMs] = [PATIENCE_MS / 100, 100]
  const find = () => historiesOf(cluster.entries()).find(({ job }) => job.parts === parts)
  await caller.call('submit', 1, { parts, writeMs })
  await eventually('the endless stream', () => find()?.calls[0])
  return () => assert.equal(find()?.settled?.outcome, 'broken')
}

describe('jobs and streams', { skip, concurrency: 2 }, () => {
  test('no job fails while workers and callers drain, also within shares', async (t) => {
    const cluster = new JobCluster(t)
    const [workers, callers] = [shareOf(t, 'workers'), shareOf(t, 'callers')]
    const single = await cluster.start('worker')
    const workerHost = await cluster.start('worker', workers)
    await cluster.start('worker', workers)
    const callerHost = await cluster.startTraffic(callers)
    const caller = await cluster.startTraffic(callers)
    const attached = await cluster.start('worker', workers)
    for (const leaving of [attached, workerHost, callerHost, single]) {
      await cluster.progress()
      await cluster.drain(leaving)
    }
    await cluster.progress()
    await cluster.finish('graceful', caller)
  })

  test("a long job and a long stream outlast the host process of their worker's share", async (t) => {
    const cluster = new JobCluster(t)
    const share = shareOf(t, 'workers')
    const host = await cluster.start('caller', share)
    const caller = await cluster.start('caller')
    const worker = await cluster.start('worker', share)
    for (const isStream of [false, true])
      await caller.call('submit', 1, { isStream, parts: PATIENCE_MS / 100, writeMs: 100, ending: 'abort' })
    await cluster.until('both run', (entries) => runningHandlers(entries).length === 2)
    await eventually('the link is direct', async () => (await caller.call('paths')).includes('direct'))
    await cluster.drain(host)
    await eventually('a link through the new host process', async () =>
      (await worker.call('paths')).includes('relayed'),
    )
    assert.equal(runningHandlers(cluster.entries()).length, 2)
    await caller.call('cancelAll')
    await cluster.finish('graceful', caller)
  })

  test('the guarantees hold through kills and pauses, also within a share', async (t) => {
    const cluster = new JobCluster(t)
    const workers = shareOf(t, 'workers')
    const workerHost = await cluster.start('worker', workers)
    const caller = await cluster.startTraffic({}, { method: 'requestAny' })
    const assertCut = await openEndlessStream(cluster, caller)
    const attached = await cluster.start('worker', workers)
    const single = await cluster.start('worker')
    const other = await cluster.startTraffic()
    for (const paused of [attached, single, other]) {
      await cluster.progress()
      await freeze(paused.child)
      await cluster.progress([caller])
      paused.child.kill('SIGCONT')
    }
    for (const killed of [workerHost, other, single]) {
      await cluster.progress()
      await cluster.kill(killed)
    }
    await cluster.progress()
    await cluster.finish('faulty', caller)
    assertCut()
  })

  test('the guarantees hold through a partition', { skip: withoutNamespaces }, async (t) => {
    const [cluster, network] = [new JobCluster(t), new VirtualNetwork(t)]
    const [near, far] = [network.add(), network.add()]
    const distant = await cluster.start('worker', { ...DETECTING, machine: far })
    const caller = await cluster.startTraffic({ ...DETECTING, machine: near })
    const assertCut = await openEndlessStream(cluster, caller)
    const nearby = await cluster.start('worker', { ...DETECTING, machine: near })
    await cluster.progress()

    network.drop({ from: far }, { to: far })
    await eventually(
      'the failure is detected',
      async () => !(await caller.call('readyMembers')).includes(distant.name),
    )
    await cluster.progress([caller, nearby])
    network.drop()
    await distant.call('join', [caller.address, nearby.address])
    await cluster.progress()
    await cluster.finish('faulty', caller)
    assertCut()
  })
})
