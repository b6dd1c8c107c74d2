/** A process takes over a name at a new address, while gossip about its predecessor still spreads. */
import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { describe, type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { dead } from '../../../support/actors/gossip-alone.ts'
import { eventually } from '../../../support/eventually.ts'
import {
  addressOf,
  joinAgents,
  lightMember,
  REPEATING,
  twoAgents,
  WITH_SERF,
} from '../../../support/processes/pool.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'
import { comingsAndGoings, gossipEnded, reportedAsLeft } from '../../../support/successors.ts'

function isListedAt(observer: Cluster, address: string): Promise<true> {
  return eventually(`web at ${address}`, () => {
    const web = observer.member('web')
    return web?.status === 'alive' && `${web.address}:${web.port}` === address
  })
}

/**
 * Delivers a dead message of the predecessor at the worst time: when the successor is listed.
 * `unseen` is the number of its last incarnations that no member has received.
 */
function delayLeave(t: TestContext, observer: Cluster, unseen: number): void {
  const { incarnation } = observer.member('web') ?? assert.fail()
  const { address, port } = observer.localMember()
  const socket = createSocket('udp4').bind(0, '127.0.0.1')
  t.after(() => socket.close())
  observer.once('member-join', () => socket.send(dead('web', incarnation + unseen, 'web'), port, address))
}

function loggedEvents(agent: SerfAgent): string {
  return [...agent.output.matchAll(/EventMember(Join|Leave|Failed): web/g)].map(([, type]) => type).join()
}

describe('a successor at a new address', WITH_SERF, () => {
  for (const seed of ['a member', 'an agent'] as const) {
    test(`inherits no leave beside agents, with ${seed} as its seed`, async (t) => {
      const agents = await twoAgents(t)
      const observer = await lightMember(t, { nodeName: 'observer', ...REPEATING })
      await joinAgents(observer, agents)
      const events = comingsAndGoings(observer, 'web')
      const old = await lightMember(t, { nodeName: 'web', ...REPEATING })
      const next = await lightMember(t, { nodeName: 'web', ...REPEATING })
      await joinAgents(old, agents)
      await isListedAt(observer, addressOf(old))
      delayLeave(t, observer, 1)

      old.leave().catch(() => undefined)
      await reportedAsLeft(observer, 'web')
      // An agent accepts a new address only after the leave.
      await Promise.all(agents.map((agent) => agent.prints('EventMemberLeave: web')))
      await old.shutdown()
      await next.join([seed === 'a member' ? addressOf(observer) : agents[0].address])
      await isListedAt(observer, addressOf(next))
      for (const agent of agents)
        await agent.shows('web', (web) => web?.addr === addressOf(next) && web.status === 'alive')
      await gossipEnded([observer, next])
      assert.deepEqual(events, ['join', 'leave', 'join'])
      // An agent that is the seed lists the successor at incarnation 1 for a moment.
      if (seed === 'a member')
        for (const agent of agents) assert.equal(loggedEvents(agent), 'Join,Leave,Join')

      await next.leave()
      await eventually('its own leave', () => events.length > 3)
      assert.deepEqual(events, ['join', 'leave', 'join', 'leave'])
    })
  }

  test('inherits no leave if it is an agent', async (t) => {
    const observer = await lightMember(t, { nodeName: 'observer' })
    const events = comingsAndGoings(observer, 'web')
    const [old, next] = await Promise.all([1, 2].map(() => SerfAgent.start(t, { name: 'web' })))
    await old.join([addressOf(observer)])
    await isListedAt(observer, old.address)
    delayLeave(t, observer, 0)

    old.child.kill('SIGINT')
    await reportedAsLeft(observer, 'web')
    await old.kill()
    await next.join([addressOf(observer)])
    await isListedAt(observer, next.address)
    await eventually('the report', () => events.length > 2)
    await gossipEnded([observer])
    assert.deepEqual(events, ['join', 'leave', 'join'])

    await next.leave()
    await eventually('its own leave', () => events.length > 3)
    assert.deepEqual(events, ['join', 'leave', 'join', 'leave'])
  })
})
