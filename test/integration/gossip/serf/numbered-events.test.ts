/**
 * User events of members, with Serf agents among them: once, in order, with their sender. The
 * agents get them as before.
 */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { lightMember, twoAgents } from '../../../support/processes/pool.ts'
import { withoutSerf } from '../../../support/processes/serf-agent.ts'

/** Those of both senders fit the buffer of an agent, so a push/pull brings any that gossip missed. */
const EVENTS = 200
/** Warnings that depend on the load of the machine, not on what a member sends. */
const ABOUT_LOAD = /received old event|suspect|probes failed|fallback|queue/i

/** Sends events in a row, each as soon as the one before is sent. */
async function sendAll(member: Cluster): Promise<void> {
  for (let i = 0; i < EVENTS; i++) await member.userEvent('number', String(i))
}

describe('user events with numbers', { skip: withoutSerf }, () => {
  test('arrive once and in order, and agents log no warning', async (t) => {
    const agents = await twoAgents(t)
    const members = await Promise.all(
      ['folk-1', 'folk-2'].map((nodeName) => lightMember(t, { nodeName, pushPullInterval: 5_000 })),
    )
    // Their events also go by way of the agents.
    await members[0].join([agents[0].address])
    await members[1].join([agents[1].address])
    await eventually('everybody knows everybody', () => members.every((one) => one.members().length === 4), {
      within: 60_000,
    })
    const monitor = await agents[0].monitor(t)
    const heard = members.map((member) => {
      const events: Record<string, string[]> = { 'folk-1': [], 'folk-2': [], lost: [] }
      member.on('user-event', (event) => events[event.source ?? 'lost'].push(event.text()))
      member.on('events-lost', ({ source, count }) => events.lost.push(`${count} of ${source}`))
      return events
    })
    await Promise.all(members.map(sendAll))
    const all = Array.from({ length: EVENTS }, (_, i) => String(i))
    await eventually(
      () => `all events, not ${heard.map((events) => Object.values(events).map(({ length }) => length))}`,
      () =>
        heard.every(
          (events) =>
            events.lost.length > 0 || events['folk-1'].length + events['folk-2'].length >= 2 * EVENTS,
        ),
      { within: 60_000 },
    )
    for (const events of heard) assert.deepEqual(events, { 'folk-1': all, 'folk-2': all, lost: [] })
    // Serf takes two events with the same name, payload and Lamport time for one.
    const payloads = () => new Set(monitor.userEvents.map(({ payload }) => payload))
    await eventually('the agent has every payload', () => payloads().size === EVENTS, { within: 60_000 })
    // Another program must not have to know of our numbers.
    const warnings = agents.flatMap(({ output }) =>
      output.split('\n').filter((line) => /\[(WARN|ERR)\]/.test(line)),
    )
    assert.deepEqual(
      warnings.filter((line) => !ABOUT_LOAD.test(line)),
      [],
    )
  })
})
