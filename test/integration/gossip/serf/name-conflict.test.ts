/**
 * Two members with one name, between Serf agents and members. The one that fewer members
 * list stops.
 */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { ConflictLost } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, lightMember, listed, twoAgents, WITH_SERF } from '../../../support/processes/pool.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'

describe('name conflicts', WITH_SERF, () => {
  test('TestSerf_NameResolution: a member that joins with the name of an agent loses it, and is closed', async (t) => {
    const [one, two] = await twoAgents(t)
    const rival = await lightMember(t, { nodeName: 'agent-one', deadNodeReclaimTime: 0 })
    const lost: ConflictLost[] = []
    rival.on('conflict-lost', (event) => lost.push(event))
    // Either join may be refused, or be cut short by the end of the rival.
    await one.join([addressOf(rival)]).catch(() => undefined)
    await rival.join([two.address]).catch(() => undefined)
    await eventually('the rival has lost', () => lost.length > 0, { within: 60_000 })
    assert.equal(lost[0].name, 'agent-one')
    await eventually('the rival is closed', () => rival.state === 'shutdown')
    assert.ok(one.isRunning && two.isRunning)
    assert.equal((await two.sees('agent-one', 'alive')).addr, one.address)
  })

  test('TestSerf_NameResolution: an agent that joins with the name of a member loses it', async (t) => {
    const [one, two] = [
      await lightMember(t, { nodeName: 'folk-one' }),
      await lightMember(t, { nodeName: 'folk-two' }),
    ]
    await one.join([addressOf(two)])
    await listed(two, 'folk-one', 'alive')
    const rival = await SerfAgent.start(t, { name: 'folk-one' })
    await rival.join([addressOf(two)]).catch(() => undefined)
    await rival.join([addressOf(one)]).catch(() => undefined)
    await eventually('the agent has ended', () => !rival.isRunning, { within: 60_000 })
    assert.equal(one.state, 'alive')
    assert.equal(two.member('folk-one')?.port, one.localMember().port)
  })
})
