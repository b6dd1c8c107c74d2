/** Suspicions of this node while a stalled main thread mutes it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LoneGossip, suspect } from '../../../support/actors/gossip-alone.ts'

function muted(): LoneGossip {
  const lone = new LoneGossip({ bind: '0.0.0.0:7946', hostStall: { action: 'fail' } })
  lone.gossip.receive({ type: 'main-thread', state: 'stalled' }, lone.now)
  return lone
}

function recover(lone: LoneGossip): void {
  lone.gossip.receive({ type: 'main-thread', state: 'recovered' }, lone.now)
}

const refutations = (lone: LoneGossip) => lone.stats()['folkmoot.refuted'] ?? 0

test('refutes only after the stall, once, and above the highest suspected incarnation', () => {
  const lone = muted()
  lone.receive(suspect('self', 7, 'peer'), suspect('self', 3, 'peer'))
  assert.equal(refutations(lone), 0)
  recover(lone)
  const { members, self } = lone.gossip.context
  assert.equal(members.incarnation.get(self.row), 8)
  recover(lone)
  assert.equal(refutations(lone), 1)
})

test('refutes nothing after a stall without a suspicion', () => {
  const lone = muted()
  recover(lone)
  assert.equal(refutations(lone), 0)
})

test('still refutes after the stall if its address has changed meanwhile', () => {
  const lone = muted()
  lone.receive(suspect('self', 1, 'peer'))
  lone.gossip.receive({ type: 'address-changed', ip: '127.0.0.7', goneFor: 600_000, boundIps: [] }, lone.now)
  assert.equal(lone.gossip.context.self.ip, '127.0.0.7')
  recover(lone)
  assert.equal(refutations(lone), 1)
})
