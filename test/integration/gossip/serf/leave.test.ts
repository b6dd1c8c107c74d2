/**
 * How membership ends between members and Serf agents: a crash is a failure, and a graceful leave
 * never is. A member is killed after each leave. Once its failure is detected, the leaver would
 * have been declared failed too.
 */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import {
  addressOf,
  DETECTING,
  joinAgents,
  lightMember,
  listed,
  memberEvents,
  PLACEMENTS,
  REPEATING,
  twoAgents,
  WITH_SERF,
} from '../../../support/processes/pool.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'
import { IS_FULL_MATRIX, scaled } from '../../../support/scale.ts'

/** The events about one member except its join, which may come late. */
function about(received: string[], name: string): string[] {
  return received.filter((event) => event.endsWith(name) && !event.startsWith('member-join'))
}

function many<Made>(count: number, make: (i: number) => Promise<Made>): Promise<Made[]> {
  return Promise.all(Array.from({ length: count }, (_, i) => make(i)))
}

/** Members and agents join all seeds, and then leave together. Returns their names. */
async function joinAndLeave(t: TestContext, round: number, seeds: string[]): Promise<string[]> {
  const guests = await many(IS_FULL_MATRIX ? 8 : 4, (i) =>
    lightMember(t, { nodeName: `guest-${round}-${i}`, ...REPEATING }),
  )
  const visitors = await many(IS_FULL_MATRIX ? 2 : 1, (i) =>
    SerfAgent.start(t, { name: `visitor-${round}-${i}` }),
  )
  await Promise.all([...guests, ...visitors].map((one) => one.join(seeds)))
  const names = [...guests.map((guest) => guest.localMember().name), ...visitors.map(({ name }) => name)]
  await Promise.all([
    ...guests.map(async (guest) => {
      const { told } = await guest.leave()
      assert.ok(told >= 3, `${told} were told`)
      await guest.shutdown()
    }),
    ...visitors.map((visitor) => visitor.leave()),
  ])
  return names
}

describe('endings', WITH_SERF, () => {
  for (const threads of PLACEMENTS) {
    test(`reports an agent that leaves as left, and a killed one as failed (threads: ${threads})`, async (t) => {
      const [killed, leaver] = await twoAgents(t)
      const member = await lightMember(t, { nodeName: 'folk', threads, ...DETECTING })
      await joinAgents(member, [killed, leaver])
      const received = memberEvents(member)
      await leaver.leave()
      await listed(member, leaver.name, 'left')
      await killed.kill()
      await eventually('the failure', () => about(received, killed.name).length > 0, { within: 60_000 })
      assert.deepEqual(about(received, killed.name), [`member-failed ${killed.name}`])
      assert.deepEqual(about(received, leaver.name), [`member-leave ${leaver.name}`])
      assert.deepEqual(
        [killed, leaver].map(({ name }) => member.member(name)?.status),
        ['failed', 'left'],
      )
    })

    test(`is listed by an agent as left after leave(), and as failed after a kill (threads: ${threads})`, async (t) => {
      const agent = await SerfAgent.start(t, { name: 'agent' })
      const [leaver, killed] = await Promise.all(
        ['leaver', 'killed'].map((nodeName) =>
          MemberProcess.start(t, { nodeName, threads, bind: `${freshIp()}:0` }),
        ),
      )
      for (const member of [leaver, killed]) {
        await member.join([agent.address])
        await agent.sees(member.name, 'alive')
      }
      await leaver.leave()
      await agent.sees('leaver', 'left')
      await killed.kill()
      await agent.sees('killed', 'failed')
      await agent.prints('EventMemberFailed: killed')
      assert.equal((await agent.member('leaver'))?.status, 'left')
      assert.deepEqual(await agent.failures(), ['killed'])
    })
  }

  test('reports no failure when members and agents leave together', async (t) => {
    const agents = await twoAgents(t)
    const options = { ...REPEATING, pushPullInterval: 1_000 }
    const members = await many(2, (i) => lightMember(t, { nodeName: `folk-${i}`, ...options }))
    for (const member of members) await joinAgents(member, agents)
    const received = members.map(memberEvents)
    for (let round = 0; round < scaled(IS_FULL_MATRIX ? 5 : 1); round++) {
      const names = await joinAndLeave(t, round, [
        ...agents.map(({ address }) => address),
        ...members.map(addressOf),
      ])
      for (const name of names) {
        for (const member of members) await listed(member, name, 'left')
        for (const agent of agents) await agent.sees(name, 'left')
      }
    }
    // Serf sends a leave a fixed number of times, so its agents may miss that of another agent.
    assert.deepEqual(
      received.flat().filter((event) => event.startsWith('member-failed')),
      [],
    )
    for (const agent of agents)
      assert.deepEqual(
        (await agent.failures()).filter((name) => name.startsWith('guest')),
        [],
      )
  })
})
