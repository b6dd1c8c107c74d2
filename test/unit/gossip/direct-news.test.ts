/** The news that a member of a large cluster sends and receives. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { addMessage, eachOutgoing } from '../../../src/mail/message-batches.ts'
import { ByteBuffer } from '../../../src/util/byte-buffer.ts'
import { makeCompound } from '../../../src/wire/framing/packet.ts'
import { MESSAGE } from '../../../src/wire/message-types.ts'
import { FAN_OUT_FLAG } from '../../../src/wire/messages/fan-out-flag.ts'
import { alive, dead, hex, LoneGossip, suspect } from '../../support/actors/gossip-alone.ts'
import { utf8 } from '../../support/text.ts'

function among(size: number): LoneGossip {
  const lone = new LoneGossip({ extraGossipRounds: 500 })
  for (let i = 1; i < size; i++) lone.receive(alive({ incarnation: 1, name: `m${i}`, port: 8_000 + i }))
  lone.advance(10_000)
  return lone
}

test('puts the leave intent after the death, since Serf reads a packet from its end', () => {
  const lone = among(40)
  lone.command({ type: 'leave' })
  lone.gossip.receive({ type: 'leave-acked', count: 39, awaited: 0 }, lone.now)
  lone.advance(3_000)
  const news = lone.toDetector.findLast((mail) => mail.type === 'news')
  assert.deepEqual(
    news?.messages.map(([type]) => type),
    [MESSAGE.dead, MESSAGE.user],
  )
})

test('does not gossip the news of another member, but its own suspicion right after it', () => {
  const lone = among(40)
  const { members, broadcasts } = lone.gossip.context
  const row = members.find(utf8('m1'), 0, 2)
  const message = alive({ incarnation: 2, name: 'm1', port: 8_001 })
  const batch = new ByteBuffer()
  addMessage(batch, message, 0, message.length, 'news')
  lone.gossip.receive({ type: 'messages', lane: 'others', weight: 1, bytes: batch.take() }, lone.now)
  assert.equal(broadcasts.membership.has(row), false)
  lone.gossip.receive(
    { type: 'probe-failed', row, instance: members.instance.get(row), incarnation: 2 },
    lone.now,
  )
  assert.equal(broadcasts.membership.has(row), true)
})

const rowOf = (lone: LoneGossip, name: string) => lone.gossip.context.members.find(utf8(name), 0, name.length)
const isQueued = (lone: LoneGossip, name: string) =>
  lone.gossip.context.broadcasts.membership.has(rowOf(lone, name))

function failProbe(lone: LoneGossip, name: string): void {
  const row = rowOf(lone, name)
  const instance = lone.gossip.context.members.instance.get(row)
  lone.gossip.receive({ type: 'probe-failed', row, instance, incarnation: 1 }, lone.now)
}

/** How many members have got this message alone behind the flag. */
function toldOf(lone: LoneGossip, message: Uint8Array): number {
  const packet = hex(makeCompound([FAN_OUT_FLAG, message]))
  const ports = new Set<number>()
  for (const mail of lone.toDetector)
    if (mail.type === 'send')
      eachOutgoing(mail.bytes, (bytes, _ip, port) => hex(bytes) === packet && ports.add(port))
  return ports.size
}

test('sends its own suspicion to all members, and gossips it too', () => {
  const lone = among(40)
  failProbe(lone, 'm1')
  assert.equal(toldOf(lone, suspect('m1', 1, 'self')), 39)
  assert.ok(isQueued(lone, 'm1'))
})

test('sends its confirmation to all members, but not the suspicion that it confirms', () => {
  const lone = among(40)
  lone.receive(suspect('m1', 1, 'm2'))
  assert.ok(isQueued(lone, 'm1'))
  failProbe(lone, 'm1')
  assert.equal(toldOf(lone, suspect('m1', 1, 'm2')), 0)
  assert.equal(toldOf(lone, suspect('m1', 1, 'self')), 39)
})

test('only gossips a suspicion beside another suspect, or in a small cluster', () => {
  const [large, small] = [among(40), among(20)]
  large.receive(suspect('m2', 1, 'm3'))
  for (const lone of [large, small]) {
    failProbe(lone, 'm1')
    assert.equal(toldOf(lone, suspect('m1', 1, 'self')), 0)
  }
})

test('only gossips its verdict', () => {
  const lone = among(40)
  failProbe(lone, 'm1')
  lone.advance(60_000)
  assert.ok(lone.hasGossiped(dead('m1', 1, 'self')))
  assert.equal(toldOf(lone, dead('m1', 1, 'self')), 0)
})

test('forwards neither a suspicion nor a confirmation that was sent to all, except in a small cluster', () => {
  for (const size of [40, 20]) {
    const lone = among(size)
    for (const accuser of ['m2', 'm3']) {
      lone.receiveFanOut(suspect('m1', 1, accuser))
      assert.equal(isQueued(lone, 'm1'), size === 20)
    }
    assert.equal(lone.stats().suspicions, 1)
  }
})

test('forwards a dead message that has come with the flag, whether it needs a check or not', () => {
  const lone = among(40)
  lone.receiveFanOut(dead('m1', 1, 'm2'), dead('m3', 1, 'm3'))
  assert.ok(isQueued(lone, 'm1'))
  assert.ok(isQueued(lone, 'm3'))
})
