/**
 * The detector as an actor: its answers to pings, its start, and turns after the process
 * was stopped.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { makeCompound } from '../../../src/wire/framing/packet.ts'
import { MESSAGE } from '../../../src/wire/message-types.ts'
import { writeAck, writeIndirectPing, writeNack, writePing } from '../../../src/wire/messages/pings.ts'
import { LoneDetector } from '../../support/actors/detector-alone.ts'
import { aliveMessage } from '../../support/messages.ts'
import { utf8 } from '../../support/text.ts'

const NO_SOURCE = { sourceAddress: null, sourcePort: 0, sourceNode: utf8('') }

/** One wake, after the thread was busy. */
function wakeLate(lone: LoneDetector, by: number): void {
  lone.now += by
  lone.detector.wake(lone.now)
}

test('acknowledges a ping in the same turn', () => {
  const lone = new LoneDetector()
  lone.receive(writePing({ seqNo: 70, node: utf8('self'), ...NO_SOURCE }), '10.9.9.9')
  lone.receive(
    writePing({
      seqNo: 71,
      node: utf8(''),
      sourceAddress: Uint8Array.of(10, 8, 8, 8),
      sourcePort: 9,
      sourceNode: utf8('x'),
    }),
    '10.9.9.9',
  )
  assert.deepEqual(
    lone.sent().map(({ to, type, seqNo }) => [to, type, seqNo]),
    [
      ['10.9.9.9:7946', MESSAGE.ack, 70],
      ['10.8.8.8:9', MESSAGE.ack, 71],
    ],
  )
})

test('drops a ping for another node', () => {
  const lone = new LoneDetector()
  lone.receive(writePing({ seqNo: 70, node: utf8('other'), ...NO_SOURCE }))
  assert.deepEqual(lone.sent(), [])
  assert.equal(lone.stats()['drop.ping-for-another'], 1)
})

test('ignores the gossip in a packet that is for another node', () => {
  const lone = new LoneDetector()
  const packet = (node: string) =>
    makeCompound([writePing({ seqNo: 70, node: utf8(node), ...NO_SOURCE }), aliveMessage(7, 7946)])
  const isHandedOn = () => lone.toGossip.splice(0).some(({ type }) => type === 'messages')
  lone.receive(packet('other'))
  assert.equal(isHandedOn(), false)
  lone.receive(packet('self'))
  assert.equal(isHandedOn(), true)
})

test('sends broadcasts with pings and acks', () => {
  const lone = new LoneDetector()
  lone.piggyback([Uint8Array.of(8, 1), Uint8Array.of(8, 2)])
  const rides = Array.from({ length: 3 }, () => {
    lone.receive(writePing({ seqNo: 1, node: utf8(''), ...NO_SOURCE }))
    return lone.sent().length
  })
  assert.deepEqual(rides, [3, 3, 1], 'the ack, and its broadcasts')
})

test('drops the copies of broadcasts when its address changes', () => {
  const lone = new LoneDetector()
  lone.piggyback([aliveMessage(7, 7946)])
  lone.mail({ type: 'self', self: { name: 'self', ip: '10.0.0.98', port: 7946, bindPort: 7946 } })
  lone.receive(writePing({ seqNo: 1, node: utf8(''), ...NO_SOURCE }))
  assert.deepEqual(
    lone.sent().map(({ type }) => type),
    [MESSAGE.ack],
  )
})

test('forgets its pings after the process was stopped', () => {
  const lone = new LoneDetector()
  lone.peers(2)
  lone.nextProbe()
  const target = Uint8Array.of(10, 0, 0, 7)
  lone.receive(writeIndirectPing({ seqNo: 500, node: utf8('p7'), target, port: 1, nack: true, ...NO_SOURCE }))
  lone.sent()
  lone.now = lone.detector.wakeAt
  wakeLate(lone, 3_001)
  assert.ok(lone.detector.wakeAt - lone.now >= 1_000)
  assert.deepEqual([lone.sent(), lone.failed, lone.health], [[], [], 1])
  assert.deepEqual([lone.stats()['relay.abandoned'], lone.stats()['probe.abandoned']], [1, 1])

  const other = new LoneDetector()
  other.now = other.detector.wakeAt
  wakeLate(other, 3_000)
  assert.equal(other.stats()['detector.paused'], undefined)
})

test('does nothing before it begins', () => {
  const lone = new LoneDetector({}, 'unbegun')
  lone.receive(writePing({ seqNo: 1, node: utf8(''), ...NO_SOURCE }))
  // Gossip must have this node in its table before any other member.
  lone.receive(aliveMessage(1, 7946))
  lone.advance(1_000)
  assert.deepEqual(lone.sent(), [])
  assert.deepEqual(lone.toGossip, [])
  assert.equal(lone.detector.wakeAt, Number.POSITIVE_INFINITY)
})

test('does not take a long probe for a stopped process', () => {
  const lone = new LoneDetector()
  for (let i = 0; i < 7; i++) lone.mail({ type: 'refuted' })
  lone.peers(1)
  const [{ seqNo }] = lone.nextProbe()
  lone.advance(6_000)
  lone.receive(writeAck(seqNo, null))
  lone.advance(100)
  assert.equal(lone.stats()['detector.paused'], undefined)
})

test('notices a stopped process in the first turn after it', () => {
  const lone = new LoneDetector()
  lone.peers(1)
  const [{ seqNo }] = lone.nextProbe()
  lone.now += 30_000
  lone.receive(writeNack(seqNo + 1))
  assert.deepEqual([lone.health, lone.stats()['detector.paused']], [1, 1])
  lone.detector.wake(lone.now)
  lone.detector.wake(lone.now)
  assert.deepEqual([lone.failed, lone.health], [[], 1])
})
