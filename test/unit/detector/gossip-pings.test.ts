/** The pings that gossip requests during a join, and the pings of peers that confirm it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { writeAck, writePing } from '../../../src/wire/messages/pings.ts'
import { LoneDetector } from '../../support/actors/detector-alone.ts'
import { utf8 } from '../../support/text.ts'

/** Returns the sequence number of the ping. */
function requestPing(lone: LoneDetector, pingId = 1): number {
  lone.mail({ type: 'ping', pingId, name: utf8('p1'), ip: '10.0.0.1', port: 7946 })
  return lone.sent().at(-1)?.seqNo ?? assert.fail('no ping was sent')
}

function ackedIds(lone: LoneDetector): number[] {
  return lone.toGossip.flatMap((mail) => (mail.type === 'ping-acked' ? [mail.pingId] : []))
}

/** The mail to gossip that a peer's ping with this name causes. */
function mailAfterPing(lone: LoneDetector, name: string, sender = '') {
  const source = { sourceAddress: null, sourcePort: 0, sourceNode: utf8(sender) }
  lone.toGossip.length = 0
  lone.receive(writePing({ seqNo: 1, node: utf8(name), ...source }), '10.0.0.7')
  return lone.toGossip.splice(0)
}

function isNotified(lone: LoneDetector, name: string): boolean {
  return mailAfterPing(lone, name).some(({ type }) => type === 'pinged')
}

test('reports an ack once, however late it is', () => {
  const lone = new LoneDetector()
  const seqNo = requestPing(lone, 42)
  lone.advance(60_000)
  for (let i = 0; i < 2; i++) lone.receive(writeAck(seqNo, null))
  assert.deepEqual(ackedIds(lone), [42])
})

test('forgets the oldest of more than 256 pings', () => {
  const lone = new LoneDetector()
  const seqNos = Array.from({ length: 257 }, (_, pingId) => requestPing(lone, pingId))
  for (const seqNo of seqNos) lone.receive(writeAck(seqNo, null))
  assert.deepEqual(ackedIds(lone), [...seqNos.keys()].slice(1))
})

test('reports a ping by name once after each of its own pings', () => {
  const lone = new LoneDetector()
  assert.equal(isNotified(lone, 'self'), false)
  for (let round = 0; round < 2; round++) {
    lone.receive(writeAck(requestPing(lone), null))
    assert.equal(isNotified(lone, ''), false, 'a ping without a name shows nothing')
    assert.equal(isNotified(lone, 'self'), true)
    assert.equal(isNotified(lone, 'self'), false)
  }
})

test('reports the sender of the first ping by name while it lists nobody', () => {
  const lone = new LoneDetector()
  assert.deepEqual(mailAfterPing(lone, '', 'agent'), [])
  assert.deepEqual(mailAfterPing(lone, 'self', 'agent'), [
    { type: 'pinged-alone', name: utf8('agent'), ip: '10.0.0.7', port: 7946 },
  ])
  assert.deepEqual(mailAfterPing(lone, 'self', 'agent'), [])
})

test('reports no sender without a name, and none if it had a peer before any packet', () => {
  assert.deepEqual(mailAfterPing(new LoneDetector(), 'self'), [])
  const lone = new LoneDetector()
  lone.peers(1)
  assert.deepEqual(mailAfterPing(lone, 'self', 'agent'), [])
})

test('reports the sender also if an earlier packet has added a peer', () => {
  const lone = new LoneDetector()
  lone.receive(writeAck(1, null))
  lone.peers(1)
  assert.equal(mailAfterPing(lone, 'self', 'agent').at(0)?.type, 'pinged-alone')
})
