/**
 * TCP between members is blocked after they have joined, and UDP goes on. All stay alive, and
 * somebody has to say it.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { VirtualNetwork, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { allAlive } from '../../../support/processes/test-member.ts'

test('reports members that are alive and cannot be reached over TCP', {
  skip: withoutNamespaces || withoutSerf,
}, async (t) => {
  const network = new VirtualNetwork(t)
  const [one, two] = [network.add(), network.add()]
  const options = { pushPullInterval: 500, tcpTimeout: 2_000, suspicionMult: 100, threads: 'none' } as const
  const [member, real] = await Promise.all([
    MemberProcess.start(t, { nodeName: 'ours', namespace: one.namespace, ...options }),
    SerfAgent.run(t, { name: 'real', namespace: two.namespace }),
  ])
  await member.join([two.ip])
  await allAlive([member, real])
  const tcpProblem = async () =>
    (await member.diagnose()).find(({ level, text }) => level === 'problem' && text.startsWith('TCP to 1'))
  assert.equal(await tcpProblem(), undefined)
  network.drop({ protocol: 'tcp' })
  await eventually('doctor reports it', tcpProblem, { within: 60_000, every: 500 })
  assert.ok(
    member.log.some(({ text }) =>
      text.includes(`cannot exchange state with ${two.ip}:7946, though it is alive`),
    ),
  )
  assert.deepEqual(await member.failures(), [])
  network.drop()
  await eventually('the path works again', async () => (await tcpProblem()) === undefined, { within: 60_000 })
})
