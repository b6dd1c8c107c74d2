/**
 * A name that returns at another address, as that of a pod in Kubernetes, in clusters with Serf
 * agents. Members of this package accept the new address at once. Serf agents do so only after a
 * leave: for them a killed member stays failed at its old address until it is reaped, which must
 * not mislead the others.
 */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import { addressOf, DETECTING, lightMember, listed, WITH_SERF } from '../../../support/processes/pool.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'

const WAIT = { within: 60_000 }

/**
 * A Serf agent and a member that know each other, and the name conflicts that the member
 * has reported.
 */
async function pair(t: TestContext): Promise<{ agent: SerfAgent; member: Cluster; conflicts: unknown[] }> {
  const agent = await SerfAgent.start(t, { name: 'agent' })
  const member = await lightMember(t, { nodeName: 'member', ...DETECTING })
  const conflicts: unknown[] = []
  member.on('name-conflict', (conflict) => conflicts.push(conflict))
  await member.join([agent.address])
  await agent.sees('member', 'alive')
  return { agent, member, conflicts }
}

function isAt(member: Cluster, address: string): Promise<true> {
  return eventually(
    `pod at ${address}`,
    () => {
      const pod = member.member('pod')
      return pod?.status === 'alive' && `${pod.address}:${pod.port}` === address
    },
    WAIT,
  )
}

async function ourPod(t: TestContext, seeds: string[]): Promise<MemberProcess> {
  const pod = await MemberProcess.start(t, { nodeName: 'pod', threads: 'none', bind: `${freshIp()}:0` })
  await pod.join(seeds)
  return pod
}

describe('a name at a new address', WITH_SERF, () => {
  test('lists a member that left at its new address', async (t) => {
    const { agent, member, conflicts } = await pair(t)
    const seeds = [agent.address, addressOf(member)]
    const before = await ourPod(t, seeds)
    await Promise.all([agent.sees('pod', 'alive'), isAt(member, before.address)])
    await before.leave()
    await Promise.all([agent.sees('pod', 'left'), listed(member, 'pod', 'left')])
    const after = await ourPod(t, seeds)
    await isAt(member, after.address)
    await agent.shows('pod', (pod) => pod?.addr === after.address && pod.status === 'alive')
    assert.deepEqual(conflicts, [])
    assert.doesNotMatch(agent.output, /[Cc]onflict/)
  })

  for (const kind of ['ours', 'real'] as const) {
    test(`lists a killed member (${kind}) at its new address`, async (t) => {
      const { agent, member, conflicts } = await pair(t)
      const seeds = [agent.address, addressOf(member)]
      const pod = async () => {
        if (kind === 'ours') return ourPod(t, seeds)
        const real = await SerfAgent.start(t, { name: 'pod' })
        await Promise.all(seeds.map((seed) => real.join([seed])))
        return real
      }
      const before = await pod()
      await Promise.all([agent.sees('pod', 'alive'), isAt(member, before.address)])
      await before.kill()
      // A Serf agent that starts with the name of a live member loses the vote about the
      // name, and ends.
      if (kind === 'real') await Promise.all([agent.sees('pod', 'failed'), listed(member, 'pod', 'failed')])
      const after = await pod()
      await isAt(member, after.address)
      // The other agent asks its peers about the name twice, logs the result, and keeps
      // the old address.
      await agent.prints('onflicting address for pod')
      await agent.sees('pod', 'failed')
      await isAt(member, after.address)
      assert.deepEqual(conflicts, [])
    })
  }
})
