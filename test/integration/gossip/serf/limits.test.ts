/** The limits of tags and events, for members and Serf agents. queries.test.ts has those of queries. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { EventTooLarge, TagsTooLarge } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { joinAgents, lightMember, listed, WITH_SERF } from '../../../support/processes/pool.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'

const TAGS_LIMIT = 512
/** The longest payload of an event with a name of one letter and a Lamport time of one byte. */
const MAX_PAYLOAD_BYTES = 481

describe('limits', WITH_SERF, () => {
  test('accepts tags of 512 bytes and rejects longer ones, as Serf does', async (t) => {
    const agent = await SerfAgent.start(t, { name: 'agent' })
    const member = await lightMember(t, { nodeName: 'folk' })
    await member.join([agent.address])
    await listed(member, 'agent', 'alive')
    // The marker, the table, the name with its length, and three bytes before the value.
    const largest = 'x'.repeat(TAGS_LIMIT - 1 - 1 - 2 - 3)
    await agent.setTag('t', largest)
    await eventually('ours sees them', () => member.member('agent')?.tags.t === largest)
    await assert.rejects(agent.setTag('t', `${largest}x`), /exceeds limit of 512 bytes/)
    await member.setTags({ t: largest })
    await agent.shows('folk', (folk) => folk?.tags.t === largest)
    await assert.rejects(
      member.setTags({ t: `${largest}x` }),
      (error) =>
        error instanceof TagsTooLarge && error.bytes === TAGS_LIMIT + 1 && error.limit === TAGS_LIMIT,
    )
    assert.equal(member.localMember().tags.t, largest)
  })

  test('accepts events of 512 bytes and rejects longer ones, as Serf does', async (t) => {
    const agent = await SerfAgent.start(t, { name: 'agent' })
    const member = await lightMember(t, { nodeName: 'folk' })
    await joinAgents(member, [agent])
    const monitor = await agent.monitor(t)
    const received: string[] = []
    member.on('user-event', (event) => received.push(`${event.name} ${event.text()}`))
    const fits = 'x'.repeat(MAX_PAYLOAD_BYTES)
    await assert.rejects(agent.event('A', `${fits}x`, { coalesce: false }), /exceeds .*limit of 512 bytes/)
    await assert.rejects(
      member.userEvent('F', `${fits}x`),
      (error) => error instanceof EventTooLarge && error.bytes === 513 && error.limit === 512,
    )
    await agent.event('a', fits, { coalesce: false })
    await member.userEvent('f', fits)
    await eventually('both events at both', () => received.length >= 2 && monitor.userEvents.length >= 2)
    const expected = [`a ${fits}`, `f ${fits}`]
    assert.deepEqual(received.sort(), expected)
    assert.deepEqual(monitor.userEvents.map(({ name, payload }) => `${name} ${payload}`).sort(), expected)
  })
})
