/** How this node responds to alive messages of an earlier process with its name and address. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { alive, LoneGossip } from '../../../support/actors/gossip-alone.ts'

/** Receives the alive message of an earlier process, and returns the incarnation of this one. */
function incarnationAfter(lone: LoneGossip, incarnation: number): number {
  const { members, self } = lone.gossip.context
  const generation = ((members.stamp(self.row)?.generation ?? 0) - 1) >>> 0
  const stamp = { id: 11, generation, since: 1, incarnation, isShared: false }
  const meta = members.meta(self.row).slice()
  lone.receive(alive({ incarnation, name: 'self', address: [127, 0, 0, 1], meta, stamp }))
  return members.incarnation.get(self.row)
}

test('exceeds the incarnation of an earlier process whose entry equals its own', () => {
  assert.equal(incarnationAfter(new LoneGossip(), 1), 2)
})

test('exceeds a higher incarnation of an earlier process once', () => {
  const lone = new LoneGossip()
  assert.equal(incarnationAfter(lone, 7), 8)
  assert.equal(incarnationAfter(lone, 7), 8)
})

test('does not outrank an earlier process after it has left', () => {
  const lone = new LoneGossip()
  lone.command({ type: 'leave' })
  lone.advance(10_000)
  assert.equal(incarnationAfter(lone, 7), 1)
})
