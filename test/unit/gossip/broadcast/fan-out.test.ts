/** Fan-outs: which news goes to every member at once, and how its receivers pass it on. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deliveryOf, eachMessage, eachOutgoing } from '../../../../src/mail/message-batches.ts'
import { makeCompound } from '../../../../src/wire/framing/packet.ts'
import { FAN_OUT_FLAG } from '../../../../src/wire/messages/fan-out-flag.ts'
import { writeNack } from '../../../../src/wire/messages/pings.ts'
import { LoneDetector } from '../../../support/actors/detector-alone.ts'
import {
  alive,
  dead,
  hex,
  LoneGossip,
  leaveIntent,
  OLD_VERSIONS,
  suspect,
  userEvent,
} from '../../../support/actors/gossip-alone.ts'
import { utf8 } from '../../../support/text.ts'

/** A member at rest among so many others, for which it gossips events too. */
function among(others: number, extraGossipRounds = 200): LoneGossip {
  const lone = new LoneGossip({ extraGossipRounds, pushPullInterval: 0 })
  for (let i = 2; i < others + 2; i++)
    lone.receive(
      alive({ incarnation: 1, name: `peer-${i}`, address: [127, 0, 0, i], versions: OLD_VERSIONS }),
    )
  lone.advance(30_000)
  lone.toDetector.length = 0
  return lone
}

/** The packets since the last call. */
function packetsOf({ toDetector }: LoneGossip): { to: string; hasFlag: boolean; bytes: string }[] {
  const packets: ReturnType<typeof packetsOf> = []
  for (const mail of toDetector.splice(0)) {
    if (mail.type !== 'send') continue
    eachOutgoing(mail.bytes, (packet, to) => {
      packets.push({ to, hasFlag: hex(packet).includes(hex(FAN_OUT_FLAG)), bytes: hex(packet) })
    })
  }
  return packets
}

const fannedOutTo = (lone: LoneGossip) => packetsOf(lone).flatMap(({ to, hasFlag }) => (hasFlag ? to : []))

function send(lone: LoneGossip, name: string, bytes = 0): void {
  lone.command({ type: 'user-event', name, payload: new Uint8Array(bytes), coalesce: false })
}

test('sends its own broadcasts once to every member', () => {
  const news: Record<string, (lone: LoneGossip) => void> = {
    event: (lone) => send(lone, 'deploy'),
    tags: (lone) => lone.command({ type: 'set-tags', tags: { version: '2' } }),
    refutation: (lone) => lone.receive(suspect('self', 1, 'peer-2')),
    'answer to a forced leave': (lone) => lone.receiveFanOut(leaveIntent('self', 9)),
  }
  for (const [what, happen] of Object.entries(news)) {
    const lone = among(32)
    happen(lone)
    const receivers = fannedOutTo(lone)
    assert.deepEqual([receivers.length, new Set(receivers).size], [32, 32], what)
  }
})

test('keeps sends of its own broadcasts for the ticks', () => {
  for (const others of [4, 29]) {
    const lone = among(others)
    send(lone, 'deploy')
    lone.advance(199)
    packetsOf(lone)
    lone.advance(1_000)
    const later = packetsOf(lone)
    assert.ok(later.length > 0 && later.length <= 4, `${later.length} packets`)
    assert.ok(later.every(({ hasFlag }) => !hasFlag))
  }
})

test('adds the events before a new one to its packet', () => {
  const lone = among(10)
  send(lone, 'first')
  lone.advance(20)
  packetsOf(lone)
  send(lone, 'second')
  const flagged = packetsOf(lone).filter(({ hasFlag }) => hasFlag)
  assert.equal(flagged.length, 10)
  assert.ok(flagged.every(({ bytes }) => bytes.includes(hex(utf8('first')))))
})

test('has no fan-out where a round reaches all, among more than 32, or without extra rounds', () => {
  for (const lone of [among(3), among(33), among(10, 0)]) {
    send(lone, 'deploy')
    lone.advance(1_000)
    const packets = packetsOf(lone)
    assert.ok(packets.length > 0 && packets.every(({ hasFlag }) => !hasFlag))
  }
})

test('has no fan-out for relayed broadcasts, or under heavy gossip', () => {
  const lone = among(10)
  lone.receive(...[1, 2].map((time) => userEvent('long', time, 'x'.repeat(400))))
  lone.advance(10)
  send(lone, 'deploy')
  const packets = packetsOf(lone)
  assert.ok(packets.some(({ bytes }) => bytes.includes(hex(utf8('deploy')))))
  assert.ok(packets.every(({ hasFlag }) => !hasFlag))
})

test('passes a fan-out on at the ticks, with one send less', () => {
  const news = [
    userEvent('deploy', 5),
    leaveIntent('peer-3', 5),
    alive({ incarnation: 2, name: 'peer-2', address: [127, 0, 0, 2] }),
  ]
  for (const message of news) {
    const [byGossip, byFanOut] = (['receive', 'receiveFanOut'] as const).map((receive) => {
      const lone = among(29)
      lone[receive](message)
      const atOnce = packetsOf(lone).length
      lone.advance(5_000)
      return [atOnce, atOnce + packetsOf(lone).length]
    })
    assert.deepEqual({ byGossip, byFanOut }, { byGossip: [6, 8], byFanOut: [0, 7] })
  }
})

test('passes a suspicion on at once, however it came', () => {
  const lone = among(29)
  lone.receiveFanOut(suspect('peer-2', 1, 'peer-3'))
  assert.ok(packetsOf(lone).length >= 6)
})

test('reports to gossip which messages came after the flag of their packet', () => {
  const lone = new LoneDetector()
  lone.receive(makeCompound([FAN_OUT_FLAG, userEvent('a', 1), userEvent('b', 2)]))
  lone.receive(makeCompound([writeNack(0), userEvent('c', 3)]))
  lone.advance(10)
  const flags: boolean[] = []
  for (const mail of lone.toGossip)
    if (mail.type === 'messages')
      eachMessage(mail.bytes, (bytes, start) => flags.push(deliveryOf(bytes, start) === 'fan-out'))
  assert.deepEqual(flags, [true, true, false])
  assert.equal(lone.stats()['nack.stray'], 1)
})

test('sends no fan-out to a member that has left', () => {
  const lone = among(10)
  lone.receive(dead('peer-2', 1, 'peer-2'))
  lone.advance(5_000)
  packetsOf(lone)
  send(lone, 'deploy')
  assert.equal(fannedOutTo(lone).length, 9)
})
