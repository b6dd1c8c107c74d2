/** Forced leaves and prunes between members and Serf agents, in both directions. */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import {
  addressOf,
  DETECTING,
  joinAgents,
  lightMember,
  listed,
  twoAgents,
  WITH_SERF,
} from '../../../support/processes/pool.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'

/**
 * A member and an agent, and a third one named `gone` that has failed. Gossip goes to failed members
 * too, so with a second one the agent could miss the member.
 */
async function withFailed(t: TestContext, kind: 'member' | 'agent') {
  const agent = await SerfAgent.start(t, { name: 'agent' })
  const member = await lightMember(t, { nodeName: 'folk', ...DETECTING })
  await joinAgents(member, [agent])
  const gone =
    kind === 'agent' ? await SerfAgent.start(t, { name: 'gone' }) : await lightMember(t, { nodeName: 'gone' })
  await gone.join([agent.address, addressOf(member)])
  await Promise.all([listed(member, 'gone', 'alive'), agent.sees('gone', 'alive')])
  await (gone instanceof SerfAgent ? gone.kill() : gone.shutdown())
  await Promise.all([listed(member, 'gone', 'failed'), agent.sees('gone', 'failed')])
  return { agent, member }
}

describe('forced leaves', WITH_SERF, () => {
  test('follows the forced leave of an agent, which follows the prune of a member', async (t) => {
    const { agent, member } = await withFailed(t, 'member')
    await agent.forceLeave('gone', { prune: false })
    await listed(member, 'gone', 'left')
    await member.forceLeave('gone', { prune: true })
    await agent.shows('gone', (gone) => gone === undefined)
    await eventually('the member prunes it', () => member.member('gone') === undefined)
  })

  test('follows the prune of an agent, which follows the forced leave of a member', async (t) => {
    const { agent, member } = await withFailed(t, 'agent')
    assert.deepEqual(await member.forceLeave('gone'), { status: 'left' })
    await agent.sees('gone', 'left')
    await agent.forceLeave('gone', { prune: true })
    await eventually('the member prunes it', () => member.member('gone') === undefined)
  })

  test('is refuted by a live member of either kind', async (t) => {
    // An agent sends a forced leave only if another member is alive.
    const [agent, other] = await twoAgents(t)
    const member = await lightMember(t, { nodeName: 'folk' })
    await joinAgents(member, [agent, other])
    // A leave counts only if its Lamport time is later than that of the join.
    await agent.prints('messageJoinType: folk')
    // The agent lists the member as leaving before this command returns.
    await agent.forceLeave('folk', { prune: false })
    await agent.sees('folk', 'alive')
    await member.forceLeave(agent.name)
    await agent.prints('Refuting an older leave intent')
    await listed(member, agent.name, 'alive')
  })
})
