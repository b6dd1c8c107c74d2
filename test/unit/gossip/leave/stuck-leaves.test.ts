/**
 * Members that stay in the status leaving: when they are asked by a leave intent, and what follows.
 * Serf has no such check.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  alive,
  dead,
  hex,
  joinIntent,
  LoneGossip,
  leaveIntent,
} from '../../../support/actors/gossip-alone.ts'

const PORT = 7_001
const PEER = alive({ incarnation: 1, name: 'peer', port: PORT })
/** The time between two checks: three times the six seconds that a leave may take. */
const CHECK_INTERVAL = 18_000

function withLeaving(time: number): LoneGossip {
  const lone = new LoneGossip()
  lone.receive(PEER, leaveIntent('peer', time))
  assert.equal(lone.newEvents().at(-1), 'change peer leaving')
  lone.sentTo(PORT)
  return lone
}

/** Leave intents of any time that were sent to the peer since the last call. */
function leaveIntents(lone: LoneGossip): string[] {
  const start = hex(leaveIntent('peer', 0)).slice(0, 4)
  return lone.sentTo(PORT).filter((message) => message.startsWith(start))
}

test('sends a leave intent to a member that is leaving for two checks', () => {
  const lone = withLeaving(20)
  lone.advance(CHECK_INTERVAL)
  assert.deepEqual(leaveIntents(lone), [], 'one look is not enough')
  lone.advance(CHECK_INTERVAL)
  assert.deepEqual(leaveIntents(lone), [hex(leaveIntent('peer', 21))])
  assert.equal(lone.stats()['folkmoot.leaving.asked'], 1)
  lone.receive(joinIntent('peer', 22))
  assert.deepEqual(lone.newEvents(), ['change peer alive'])
  lone.advance(3 * CHECK_INTERVAL)
  assert.equal(lone.stats()['folkmoot.leaving.asked'], 1)
})

test('reports a member as left when it dies after the intent', () => {
  const lone = withLeaving(20)
  lone.advance(2 * CHECK_INTERVAL)
  assert.equal(lone.stats()['folkmoot.leaving.asked'], 1)
  lone.newEvents()
  lone.receive(dead('peer', 1, 'other'))
  assert.deepEqual(lone.newEvents(), ['leave peer left'])
  lone.advance(3 * CHECK_INTERVAL)
  assert.equal(lone.stats()['folkmoot.leaving.asked'], 1)
})

test('sends no intent when a leave ends between two checks', () => {
  const lone = withLeaving(20)
  lone.receive(dead('peer', 1, 'peer'))
  lone.advance(CHECK_INTERVAL + 1_000)
  lone.receive(alive({ incarnation: 2, name: 'peer', port: PORT }), leaveIntent('peer', 30))
  lone.advance(CHECK_INTERVAL)
  assert.equal(lone.stats()['folkmoot.leaving.asked'], undefined)
})

test('sends at most 64 intents at one check', () => {
  const lone = new LoneGossip()
  for (let i = 0; i < 70; i++) lone.receive(alive({ incarnation: 1, name: `m${i}` }), leaveIntent(`m${i}`, 9))
  lone.advance(2 * CHECK_INTERVAL)
  assert.equal(lone.stats()['folkmoot.leaving.asked'], 64)
})

test('sends no intents after this node has left', () => {
  const lone = withLeaving(20)
  lone.advance(CHECK_INTERVAL)
  lone.command({ type: 'leave' })
  lone.advance(2 * CHECK_INTERVAL)
  assert.equal(lone.stats()['folkmoot.leaving.asked'], undefined)
})
