/** What gossip saves for the restart after an actor's crash. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LoneGossip, suspect, userEvent } from '../../support/actors/gossip-alone.ts'

test('saves the incarnation of a refutation', () => {
  const lone = new LoneGossip()
  lone.receive(suspect('self', 40, 'peer'))
  assert.equal(lone.memory.recall().incarnation, 41)
})

test('saves the event clock after an event', () => {
  const lone = new LoneGossip()
  lone.receive(userEvent('deploy', 70))
  assert.equal(lone.memory.recall().eventTime, 71)
})
