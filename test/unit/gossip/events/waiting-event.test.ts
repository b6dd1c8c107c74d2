/** The first event of a member that is alone is flagged once it has waited for a peer. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { WaitingEvent } from '../../../../src/gossip/events/waiting-event.ts'
import { withWaitedFlag } from '../../../../src/wire/messages/user-events.ts'
import { EventMember, numbered } from '../../../support/actors/event-member.ts'
import { dead } from '../../../support/actors/gossip-alone.ts'

const EVENT = numbered('self', 1)

function alone() {
  const member = new EventMember({ hasJoined: false, peers: ['b'] })
  const { context } = member.gossip
  const waiting = new WaitingEvent(context)
  const queuedAfterWait = () => {
    context.clock.now = waiting.wakeAt
    waiting.wake()
    return context.broadcasts.events.message(0)
  }
  return { member, waiting, queuedAfterWait }
}

test('flags the event only if the member is still alone', () => {
  for (const hasPeer of [false, true]) {
    const { member, waiting, queuedAfterWait } = alone()
    waiting.add(EVENT)
    if (hasPeer) member.listPeers()
    assert.deepEqual(queuedAfterWait(), hasPeer ? EVENT : withWaitedFlag(EVENT))
  }
})

test('takes no event of a member that has peers', () => {
  const { member, waiting } = alone()
  member.listPeers()
  assert.equal(waiting.add(EVENT), false)
})

test('does not queue an event again that a former peer has received', () => {
  const { member, waiting, queuedAfterWait } = alone()
  waiting.add(EVENT)
  member.listPeers()
  member.advance(1_500)
  member.receive(dead('b', 1, 'b'))
  assert.equal(queuedAfterWait(), undefined)
})

test('leaves an event unflagged that fills a packet', () => {
  const { member, waiting, queuedAfterWait } = alone()
  const withPayload = (bytes: number) => numbered('self', 1, 7, 1, 'x'.repeat(bytes))
  const full = withPayload(500 + member.gossip.context.broadcasts.longest - withPayload(500).length)
  waiting.add(full)
  assert.deepEqual(queuedAfterWait(), full)
  assert.equal(member.stats()['drop.broadcast-too-large'], undefined)
})
