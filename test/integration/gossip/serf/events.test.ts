/** User events and tags between members and Serf agents, in both directions. */

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import type { UserEvent } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { folderOf } from '../../../support/local.ts'
import {
  joinAgents,
  lightMember,
  memberEvents,
  PLACEMENTS,
  threadedMember,
  twoAgents,
  WITH_SERF,
} from '../../../support/processes/pool.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'
import { textOf } from '../../../support/text.ts'

/** The push/pull that follows a join can overtake a broadcast, and Serf's state has no `coalesce` flag. */
const ONLY_BROADCASTS = { pushPullInterval: 0 }

describe('events and tags', WITH_SERF, () => {
  for (const threads of PLACEMENTS) {
    test(`delivers user events to Serf agents (threads: ${threads})`, async (t) => {
      const agents = await twoAgents(t)
      const member = await lightMember(t, { nodeName: 'folk', threads, ...ONLY_BROADCASTS })
      await joinAgents(member, agents)
      const monitors = await Promise.all(agents.map((agent) => agent.monitor(t)))
      await member.userEvent('deploy', Buffer.from('v1 ü'), { coalesce: false })
      await member.userEvent('reload', Buffer.from('x'.repeat(300)), { coalesce: true })
      for (const monitor of monitors) {
        assert.deepEqual(await monitor.sees('deploy'), { name: 'deploy', payload: 'v1 ü', coalesce: false })
        assert.deepEqual(await monitor.sees('reload'), {
          name: 'reload',
          payload: 'x'.repeat(300),
          coalesce: true,
        })
      }
    })

    test(`delivers user events of Serf agents (threads: ${threads})`, async (t) => {
      const agents = await twoAgents(t)
      const member = await lightMember(t, { nodeName: 'folk', threads, ...ONLY_BROADCASTS })
      await joinAgents(member, agents)
      const received: UserEvent[] = []
      member.on('user-event', (event) => received.push(event))
      await agents[0].event('deploy', 'v1 ü', { coalesce: false })
      await agents[1].event('reload', 'x'.repeat(300), { coalesce: true })
      await eventually('both events', () => received.length >= 2)
      const seen = received.map(({ name, payload, coalesce }) => ({
        name,
        payload: textOf(payload),
        coalesce,
      }))
      assert.deepEqual(
        seen.sort((a, b) => (a.name < b.name ? -1 : 1)),
        [
          { name: 'deploy', payload: 'v1 ü', coalesce: false },
          { name: 'reload', payload: 'x'.repeat(300), coalesce: true },
        ],
      )
      assert.ok(received.every(({ lamportTime }) => lamportTime > 0))
    })

    test(`exchanges tags with Serf agents (threads: ${threads})`, async (t) => {
      const agents = await twoAgents(t)
      const member = await lightMember(t, { nodeName: 'folk', threads, tags: { role: 'moot', old: 'yes' } })
      await joinAgents(member, agents)
      const received = memberEvents(member)
      await member.setTags({ role: 'elder', height: '1.80' })
      for (const agent of agents) {
        const tags = await agent.shows('folk', (folk) => folk?.tags.role === 'elder' && folk.tags)
        assert.deepEqual(tags, { role: 'elder', height: '1.80' })
      }
      await agents[0].setTag('zone', 'south')
      await agents[1].deleteTag('role')
      await eventually(
        'both updates',
        () => received.filter((event) => event.startsWith('member-update agent')).length >= 2,
      )
      assert.deepEqual({ ...member.member('agent-one')?.tags }, { role: 'judge', zone: 'south' })
      assert.deepEqual({ ...member.member('agent-two')?.tags }, {})
    })
  }

  test('reaches Serf agents by a fan-out, about whose mark they log nothing', async (t) => {
    const agents = await Promise.all([1, 2, 3, 4].map((i) => SerfAgent.start(t, { name: `agent-${i}` })))
    const member = await threadedMember(t, { nodeName: 'folk', threads: 'one', suspicionMult: 100 })
    await member.join(agents.map(({ address }) => address))
    const fanOuts = async () => (await member.stats()).gossip['gossip.fan-outs'] ?? 0
    // The news of the join may still fill the packets.
    let sent = 0
    await eventually(
      'an event is fanned out',
      async () => {
        const before = await fanOuts()
        sent += 1
        await member.userEvent(`deploy-${sent}.`, '')
        return (await fanOuts()) > before
      },
      { every: 500 },
    )
    for (const agent of agents) {
      await agent.prints(`user-event: deploy-${sent}.`)
      assert.doesNotMatch(agent.output, /\[(ERR|WARN)\].*(nack|decode|type)/i)
    }
  })

  test('passes events to the handler of a Serf agent', async (t) => {
    const folder = folderOf(t)
    const file = join(folder, 'heard')
    const agent = await SerfAgent.start(t, {
      name: 'agent-one',
      eventHandlers: [
        `user:deploy=(echo "$SERF_EVENT $SERF_USER_EVENT"; cat) > ${file}.part; mv ${file}.part ${file}`,
      ],
    })
    const member = await lightMember(t, { nodeName: 'folk' })
    await member.join([agent.address])
    await member.userEvent('deploy', Buffer.from('line one\nline two'))
    const output = await eventually('the handler has run', () => {
      try {
        return readFileSync(file, 'utf8')
      } catch {
        return undefined
      }
    })
    assert.equal(output, 'user deploy\nline one\nline two\n')
  })
})
