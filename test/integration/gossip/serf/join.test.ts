/** A member and two Serf agents become one cluster, whichever of them dials. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import {
  addressOf,
  asSerfMember,
  lightMember,
  listed,
  PLACEMENTS,
  PROTOCOL,
  twoAgents,
  WITH_SERF,
} from '../../../support/processes/pool.ts'
import type { SerfAgent, SerfMember } from '../../../support/processes/serf-agent.ts'

const byName = (a: { name: string }, b: { name: string }) => (a.name < b.name ? -1 : 1)

function agentRow({ name, address }: SerfAgent, tags: Record<string, string>): SerfMember {
  return {
    name,
    addr: address,
    port: Number(address.split(':')[1]),
    tags,
    status: 'alive',
    protocol: PROTOCOL,
  }
}

/** The members of this node in the format of `serf members -detailed`. */
function asSerfLists(member: Cluster): SerfMember[] {
  return member.members().map(({ name, address, port, tags, status, delegate }) => ({
    name,
    addr: `${address}:${port}`,
    port,
    tags: { ...tags },
    status,
    protocol: { min: delegate.min, max: delegate.max, version: delegate.current },
  }))
}

/** Checks that all three list the same alive members with the same addresses, tags and versions. */
async function assertOnePool([one, two]: [SerfAgent, SerfAgent], member: Cluster): Promise<void> {
  const { name } = member.localMember()
  await Promise.all([one.sees(name, 'alive'), two.sees(name, 'alive')])
  await Promise.all([listed(member, one.name, 'alive'), listed(member, two.name, 'alive')])
  const rows = [
    agentRow(one, { role: 'judge', zone: 'north' }),
    agentRow(two, { role: 'judge' }),
    asSerfMember(member),
  ]
  const expected = rows.sort(byName)
  assert.deepEqual((await one.members()).sort(byName), expected)
  assert.deepEqual((await two.members()).sort(byName), expected)
  assert.deepEqual(asSerfLists(member).sort(byName), expected)
}

describe('three lists, one cluster', WITH_SERF, () => {
  for (const threads of ['per-actor', 'none'] as const) {
    test(`joins two agents by the address of one (threads: ${threads})`, async (t) => {
      const agents = await twoAgents(t)
      const member = await lightMember(t, {
        nodeName: 'folk',
        threads,
        tags: { role: 'moot', motto: 'a=b, ünïcode' },
      })
      const { reached } = await member.join([agents[0].address])
      assert.equal(reached, 1)
      await assertOnePool(agents, member)
    })
  }

  for (const threads of PLACEMENTS) {
    test(`accepts an agent that brings a second one (threads: ${threads})`, async (t) => {
      const agents = await twoAgents(t)
      const member = await lightMember(t, { nodeName: 'folk', threads, tags: { role: 'moot' } })
      await agents[1].join([addressOf(member)])
      await assertOnePool(agents, member)
    })
  }

  test('joins without compression', async (t) => {
    const agents = await twoAgents(t)
    const member = await lightMember(t, { nodeName: 'folk', compression: false, tags: { role: 'moot' } })
    await member.join(agents.map(({ address }) => address))
    await assertOnePool(agents, member)
  })
})
