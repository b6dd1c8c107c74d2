/** A few members among many Serf agents, which close a watch connection. */
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, lightMember } from '../../../support/processes/pool.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'

/** More than the candidates that a member tries. */
const AGENTS = 16
const MEMBERS = 4

test('each member is watched by the three others', { skip: withoutSerf }, async (t) => {
  const seeds: string[] = []
  for (let i = 0; i < AGENTS; i++) seeds.push((await SerfAgent.start(t, { name: `agent-${i}` })).address)
  const members: Cluster[] = []
  for (let i = 0; i < MEMBERS; i++) {
    const member = await lightMember(t, { nodeName: `app-${i}` })
    await member.join(i === 0 ? seeds : [addressOf(members[0])])
    await member.waitFor({}, AGENTS + i + 1)
    members.push(member)
  }
  let watched: number[] = []
  await eventually(
    () => `each member watches three, not ${watched}`,
    async () => {
      watched = await Promise.all(members.map(async (member) => (await member.stats()).gossip.watched))
      return watched.every((count) => count === MEMBERS - 1)
    },
  )
})
