/**
 * Two clusters without labels in one network. One gets the address of a dead member of the other,
 * and they stay apart.
 */

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { folderOf } from '../../../support/local.ts'
import { VirtualNetwork, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { allAlive, listsExactly } from '../../../support/processes/test-member.ts'

/** Waits until a member has dialled this often, for what the metric counts. */
async function hasTried(member: MemberProcess, metric: string, times: number): Promise<void> {
  const isDone = async () => ((await member.stats()).gossip[metric] ?? 0) >= times
  await eventually(`${member.name} has ${metric} ${times}`, isDone, { within: 60_000, every: 200 })
}

test('does not join another cluster at the address of a failed or remembered member', {
  skip: withoutNamespaces || withoutSerf,
}, async (t) => {
  const folder = folderOf(t)
  const network = new VirtualNetwork(t)
  const [one, two, three] = [network.add(), network.add(), network.add()]
  const options = {
    nodeName: 'x1',
    namespace: one.namespace,
    threads: 'none',
    reconnectInterval: 500,
    snapshotPath: join(folder, 'snapshot'),
  } as const
  const [x1, x2, y1] = await Promise.all([
    MemberProcess.start(t, options),
    MemberProcess.start(t, { nodeName: 'x2', namespace: two.namespace, threads: 'none' }),
    SerfAgent.run(t, { name: 'y1', namespace: three.namespace }),
  ])
  await x2.join([one.ip])
  await x2.kill()
  await listsExactly(x1, `x1 ${one.ip} alive`, `x2 ${two.ip} failed`)
  const y2 = await SerfAgent.run(t, { name: 'y2', namespace: two.namespace, flags: [`-join=${three.ip}`] })
  await listsExactly(y2, `y1 ${three.ip} alive`, `y2 ${two.ip} alive`)
  await hasTried(x1, 'folkmoot.reconnect.attempts', 3)
  assert.deepEqual(await x1.lines(), [`x1 ${one.ip} alive`, `x2 ${two.ip} failed`])
  await x1.kill()
  const again = await MemberProcess.start(t, options)
  await hasTried(again, 'folkmoot.rejoin.tries', 2)
  assert.deepEqual(await again.lines(), [`x1 ${one.ip} alive`, `x2 ${two.ip} failed`])
  assert.deepEqual(await y1.listed('alive'), ['y1', 'y2'])
})

test('sends no gossip to a foreign node at the address of a failed member', {
  skip: withoutNamespaces || withoutSerf,
}, async (t) => {
  const network = new VirtualNetwork(t)
  const [one, two, three] = [network.add(), network.add(), network.add()]
  const options = { threads: 'none' } as const
  const [x1, x2, x3] = await Promise.all([
    SerfAgent.run(t, { program: 'folkmoot', name: 'x1', ...one }),
    MemberProcess.start(t, { nodeName: 'x2', namespace: two.namespace, ...options }),
    MemberProcess.start(t, { nodeName: 'x3', namespace: three.namespace, ...options }),
  ])
  await Promise.all([x2.join([one.ip]), x3.join([one.ip])])
  await allAlive([x1, x2, x3])
  await x2.kill()
  for (const member of [x1, x3])
    await listsExactly(member, `x1 ${one.ip} alive`, `x2 ${two.ip} failed`, `x3 ${three.ip} alive`)
  const stranger = await SerfAgent.run(t, { name: 'y1', ...two })
  // Each command waits until its news was sent as often as it is to be sent.
  for (const role of ['web', 'db', 'cache']) await x1.setTag('role', role)
  assert.deepEqual(await stranger.listed('alive'), ['y1'])
  assert.deepEqual(await x1.listed('alive'), ['x1', 'x3'])
})
