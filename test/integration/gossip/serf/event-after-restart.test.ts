/** The first state of a restarted seed holds events that the Serf agent has not gossiped yet. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { dialAgent } from '../../../../src/cli/connect.ts'
import { eventually } from '../../../support/eventually.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { restartedSeed } from './restarted-seed.ts'

/** A tenth of the agent's gossip interval, so that some events nearly always wait for their gossip. */
const EVENT_INTERVAL_MS = 20

test('a restarted seed delivers each new event of an agent once', { skip: withoutSerf }, async (t) => {
  const agent = await SerfAgent.start(t, { name: 'agent' })
  const client = await dialAgent(agent.rpc, '')
  t.after(() => client.close())
  const seed = await restartedSeed(t, agent)
  const sent: string[] = []
  const delivered: string[] = []
  seed.on('user-event', ({ name }) => delivered.push(name))
  const send = () => {
    const name = `e${sent.length}`
    sent.push(name)
    return client.call('event', { name, payload: null, coalesce: false })
  }

  const hasStateAfterEvent = async () => {
    await send()
    return seed.members().length === 2
  }
  await eventually('it has a state', hasStateAfterEvent, { every: EVENT_INTERVAL_MS })
  const missing = () => sent.filter((name) => !delivered.includes(name))
  await eventually(
    () => `it delivers ${missing()}`,
    () => missing().length === 0,
  )
  assert.deepEqual(delivered.toSorted(), sent.toSorted())
})
