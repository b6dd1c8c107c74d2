import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eachOutgoing } from '../../../../src/mail/message-batches.ts'
import { Counters } from '../../../../src/util/counters.ts'
import { PacketReader } from '../../../../src/wire/framing/packet.ts'
import { MESSAGE, SERF } from '../../../../src/wire/message-types.ts'
import { readRepairRequest } from '../../../../src/wire/messages/event-repair.ts'
import { readUserEvent, UserEventCursor } from '../../../../src/wire/messages/user-events.ts'
import { answer, EventMember, numbered } from '../../../support/actors/event-member.ts'
import { alive, OLD_VERSIONS, suspect, VERSIONS } from '../../../support/actors/gossip-alone.ts'

const FIRST_PORT = 8_000

interface Packet {
  to: number
  bytes: number
  events: number[]
  poll: number
  isRelay: boolean
}

function among(others: number, options = {}): EventMember {
  const peers = Array.from({ length: others }, (_, i) => `peer-${i}`)
  const member = new EventMember({ isDirect: true, peers, options: { extraGossipRounds: 200, ...options } })
  member.advance(30_000)
  member.toDetector.length = 0
  return member
}

/** The packets with events that the member sends until the end of this time. */
function sentWithin(member: EventMember, ms: number): Packet[] {
  member.advance(ms)
  const packets: Packet[] = []
  const cursor = new UserEventCursor()
  const framing = { compression: false, label: new Uint8Array(0) }
  const reader = new PacketReader(framing, new Counters(), (type, bytes, start, end) => {
    const packet = packets[packets.length - 1]
    if (type !== MESSAGE.user) return
    packet.isRelay ||= bytes[start] === SERF.relay
    if (bytes[start] === SERF.eventQuestion) packet.poll = readRepairRequest(bytes, start + 1, end)?.poll ?? 0
    if (bytes[start] === SERF.userEvent && readUserEvent(cursor, bytes, start + 1, end))
      packet.events.push(cursor.seq)
  })
  for (const mail of member.toDetector.splice(0)) {
    if (mail.type !== 'send') continue
    eachOutgoing(mail.bytes, (bytes, _ip, port) => {
      packets.push({ to: port - FIRST_PORT, bytes: bytes.length, events: [], poll: 0, isRelay: false })
      reader.read(bytes)
    })
  }
  return packets.filter(({ events, isRelay }) => events.length > 0 || isRelay)
}

function confirm(member: EventMember, packets: readonly Packet[]): void {
  const { source, processNumber } = member.gossip.events.order.own
  for (const { poll } of packets)
    if (poll > 0) member.receive(answer({ source, processNumber, first: 0, poll }))
}

const except = (packets: readonly Packet[], silent: number) => packets.filter(({ to }) => to !== silent)
const direct = (packets: readonly Packet[]) => packets.filter(({ isRelay }) => !isRelay)
const queued = (member: EventMember) => member.stats().event_queue

test('asks for receipts among 34 to 256 members, and gossips among more', () => {
  for (const [others, polls, gossiped] of [
    [32, 0, 0],
    [33, 33, 0],
    [255, 255, 0],
    [256, 0, 1],
  ]) {
    const member = among(others)
    member.send()
    assert.equal(queued(member), gossiped)
    assert.equal(sentWithin(member, 1).filter(({ poll }) => poll > 0).length, polls)
  }
})

test('does not repeat an event that all members have confirmed', () => {
  const member = among(40)
  member.send()
  confirm(member, sentWithin(member, 1))
  assert.deepEqual(sentWithin(member, 10_000), [])
  assert.equal(member.stats()['drop.event-number'], undefined)
})

test('repeats an event for a silent member, also through a relay, until it responds', () => {
  const member = among(40)
  member.send()
  confirm(member, except(sentWithin(member, 1), 7))
  assert.deepEqual(sentWithin(member, 190), [])
  const repeats = sentWithin(member, 20)
  assert.deepEqual(
    repeats.map(({ to, events, isRelay }) => (isRelay ? 'relay' : [to, ...events])),
    [[7, 1], 'relay'],
  )
  confirm(member, repeats)
  assert.deepEqual(sentWithin(member, 10_000), [])
})

test('gives up after six repeats, with eight relays in each', () => {
  const member = among(40)
  member.send()
  member.advance(1)
  sentWithin(member, 0)
  const repeats = sentWithin(member, 5_000)
  assert.deepEqual([direct(repeats).length, repeats.length], [6 * 40, 6 * 48])
  assert.deepEqual(sentWithin(member, 60_000), [])
})

test('repeats for a silent member although later events follow sooner than a repeat', () => {
  const member = among(40)
  let relayed = 0
  for (let i = 0; i < 2; i++) {
    member.send()
    const packets = sentWithin(member, 1)
    confirm(member, except(packets, 7))
    const later = sentWithin(member, 150)
    assert.deepEqual(except(direct(later), 7), [])
    relayed += later.length - direct(later).length
  }
  assert.equal(relayed, 1)
})

test('does not take the receipt of an earlier event for that of the last one', () => {
  const member = among(40)
  member.send()
  const first = sentWithin(member, 150)
  member.send()
  confirm(member, [...first, ...except(sentWithin(member, 1), 7)])
  const [{ to, events }] = sentWithin(member, 300)
  assert.deepEqual([to, events], [7, [2]])
})

test('asks for receipts once a second during a stream, and at its end', () => {
  const member = among(40)
  const polled: number[] = []
  for (let i = 0; i < 40; i++) {
    if (i < 30) member.send()
    const packets = sentWithin(member, 50)
    confirm(member, packets)
    polled.push(...packets.filter(({ to, poll }) => to === 0 && poll > 0).flatMap(({ events }) => events))
  }
  assert.deepEqual(polled, [1, 21, 30])
})

test('sends a recent event to a member that it lists only afterwards, unless that is an agent', () => {
  for (const [others, afterMs, versions, receivers] of [
    [40, 1_000, VERSIONS, 1],
    [40, 5_000, VERSIONS, 0],
    [40, 1_000, OLD_VERSIONS, 0],
    [32, 1_000, VERSIONS, 33],
  ] as const) {
    const member = among(others)
    member.send()
    confirm(member, sentWithin(member, 1))
    sentWithin(member, afterMs)
    member.receive(alive({ incarnation: 1, name: 'late', port: 9_000, versions }))
    assert.equal(direct(sentWithin(member, 250)).length, receivers)
  }
})

test('lets a flush wait for receipts, but only for two repeats', () => {
  for (const [silent, ms] of [
    [-1, 120],
    [7, 620],
  ]) {
    const member = among(40)
    member.send()
    confirm(member, except(sentWithin(member, 1), silent))
    const id = member.command({ type: 'flush-events' })
    member.advance(ms - 30)
    assert.ok(!member.replies.has(id))
    member.advance(60)
    assert.ok(member.replies.has(id))
  }
})

test('leaves room for the poll in a full packet', () => {
  for (let payloadBytes = 1_100; payloadBytes < 1_340; payloadBytes += 20) {
    const member = among(40, { userEventSizeLimit: 9_216 })
    member.send(1, payloadBytes)
    for (const { bytes } of sentWithin(member, 1)) assert.ok(bytes <= 1_400, `${bytes} bytes`)
  }
})

test('sends a full packet every 5 ms to 100 receivers', () => {
  const member = among(100, { userEventSizeLimit: 9_216 })
  member.send(5, 700)
  const packets = sentWithin(member, 11).filter(({ to }) => to === 0)
  assert.deepEqual(
    packets.map(({ events }) => events),
    [[1], [2], [3]],
  )
})

test('gossips while more than 32 other members send', () => {
  for (const [senders, afterMs, gossiped] of [
    [32, 300, 0],
    [33, 300, 1],
    [33, 1_300, 0],
  ]) {
    const member = among(40)
    for (let i = 0; i < senders; i++) member.receiveFanOut(numbered(`peer-${i}`, 1))
    member.advance(afterMs)
    member.send()
    assert.equal(queued(member), gossiped)
  }
})

test('gossips the last direct event of a suspected sender, unless it is old', () => {
  for (const [name, afterMs, gossiped] of [
    ['peer-0', 4_000, [2]],
    ['peer-0', 5_000, []],
    ['peer-1', 4_000, []],
  ] as const) {
    const member = among(40)
    for (const seq of [1, 2]) member.receiveFanOut(numbered('peer-0', seq))
    assert.deepEqual(sentWithin(member, afterMs), [])
    member.receive(suspect(name, 1, 'peer-2'))
    assert.deepEqual([...new Set(sentWithin(member, 100).flatMap(({ events }) => events))], gossiped)
  }
})
