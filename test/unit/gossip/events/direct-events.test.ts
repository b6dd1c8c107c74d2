import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eachOutgoing } from '../../../../src/mail/message-batches.ts'
import { Counters } from '../../../../src/util/counters.ts'
import { PacketReader } from '../../../../src/wire/framing/packet.ts'
import { MESSAGE, SERF } from '../../../../src/wire/message-types.ts'
import { readUserEvent, UserEventCursor } from '../../../../src/wire/messages/user-events.ts'
import { EventMember, numbered } from '../../../support/actors/event-member.ts'
import { alive, OLD_VERSIONS } from '../../../support/actors/gossip-alone.ts'

const LARGE_EVENTS = { userEventSizeLimit: 9_216 }

function quiet(options = {}, others = 3, isDirect = true): EventMember {
  const peers = Array.from({ length: others }, (_, i) => ['a', 'b', 'c'][i] ?? `peer-${i}`)
  const member = new EventMember({ isDirect, peers, options: { extraGossipRounds: 200, ...options } })
  member.advance(30_000)
  member.toDetector.length = 0
  return member
}

/** The sequence numbers in each packet to the first peer since the last call. */
function packets(member: EventMember): number[][] {
  const found: number[][] = []
  const cursor = new UserEventCursor()
  const framing = { compression: false, label: new Uint8Array(0) }
  const reader = new PacketReader(framing, new Counters(), (type, bytes, start, end) => {
    const isEvent = type === MESSAGE.user && bytes[start] === SERF.userEvent
    if (isEvent && readUserEvent(cursor, bytes, start + 1, end)) found.at(-1)?.push(cursor.seq)
  })
  for (const mail of member.toDetector.splice(0)) {
    if (mail.type !== 'send') continue
    eachOutgoing(mail.bytes, (packet, _ip, port) => {
      if (port !== 8_000) return
      found.push([])
      reader.read(packet)
    })
  }
  return found.filter(({ length }) => length > 0)
}

/** The largest payload of a first event that is not gossiped. */
function largestDirectPayload(): number {
  for (let bytes = 1_300; ; bytes++) {
    const member = quiet(LARGE_EVENTS)
    member.send(1, bytes + 1)
    if (queued(member) > 0) return bytes
  }
}

const queued = (member: EventMember) => member.stats().event_queue

test('sends the first event at once, batches the next ones, and repeats the last', () => {
  const member = quiet()
  member.send()
  member.advance(1)
  assert.deepEqual(packets(member), [[1]])
  member.send(3)
  member.advance(10)
  assert.deepEqual(packets(member), [[4, 3, 2]])
  member.advance(5_000)
  assert.deepEqual(packets(member), [[4]])
  assert.equal(queued(member), 0)
})

test('stops 512 events after its first probe until the receivers respond', () => {
  const member = quiet()
  const ids = member.send(1_000)
  member.advance(1_000)
  assert.equal(ids.filter((id) => member.replies.has(id)).length, 128 + 512 + 9)
})

test('repeats the last event before a flush ends', () => {
  const member = quiet()
  member.send()
  const id = member.command({ type: 'flush-events' })
  member.advance(50)
  assert.deepEqual(packets(member), [[1], [1]])
  assert.ok(!member.replies.has(id), 'receivers can still request a gap')
})

test('sends queued events before it repeats the last one for a flush', () => {
  const member = quiet()
  member.send()
  member.advance(1)
  member.send(2)
  member.command({ type: 'flush-events' })
  member.advance(50)
  assert.deepEqual(packets(member), [[1], [3, 2], [3]])
})

test('hands queued events to gossip when a member without links joins', () => {
  const member = quiet()
  member.send(3)
  member.receive(alive({ incarnation: 1, name: 'agent', port: 9_000, versions: OLD_VERSIONS }))
  member.advance(10)
  assert.ok(queued(member) >= 2)
})

test('forwards an event that came by gossip, and not one that came directly', () => {
  const member = quiet()
  member.receiveFanOut(numbered('a', 1))
  assert.equal(queued(member), 0)
  member.receive(numbered('a', 2))
  assert.equal(queued(member), 1)
})

test('gossips with the timing of Serf', () => {
  const member = quiet({ extraGossipRounds: 0 })
  member.send()
  assert.equal(queued(member), 1)
})

test('gossips for three probe intervals after packet loss', () => {
  for (const afterMs of [2_999, 3_000]) {
    const member = quiet()
    member.gossip.receive({ type: 'packet-loss' }, member.now)
    member.receiveFanOut(numbered('a', 1))
    member.advance(afterMs)
    const before = queued(member)
    member.send()
    assert.equal(queued(member) - before, 3_000 - afterMs)
  }
})

test('gossips the next event if a member without links has joined in the same millisecond', () => {
  const member = quiet()
  member.send()
  member.receive(alive({ incarnation: 1, name: 'agent', port: 9_000, versions: OLD_VERSIONS }))
  member.send()
  assert.equal(queued(member), 1)
})

test('fans out an event that it cannot send directly', () => {
  const fanOuts = (member: EventMember, payloadBytes: number) => {
    const before = member.stats()['gossip.fan-outs'] ?? 0
    member.send(1, payloadBytes)
    return (member.stats()['gossip.fan-outs'] ?? 0) - before
  }
  assert.equal(fanOuts(quiet({}, 10, false), 0), 1)
  assert.equal(fanOuts(quiet(LARGE_EVENTS, 10), largestDirectPayload()), 0)
  assert.equal(fanOuts(quiet(LARGE_EVENTS, 10), largestDirectPayload() + 1), 1)
})

test('hands a queued event to gossip if new keys leave no room for it', () => {
  const member = quiet(LARGE_EVENTS)
  member.send()
  member.send(1, largestDirectPayload() - 24)
  member.gossip.receive({ type: 'keyring', version: 1, keys: [new Uint8Array(16)] }, member.now)
  member.advance(10)
  assert.equal(queued(member), 1)
})

test('fills each packet, up to 126 events', () => {
  for (const [options, count, payloadBytes, lengths] of [
    [{}, 7, 350, [1, 3, 3]],
    [{ udpBufferSize: 20_000 }, 301, 0, [1, 126, 126, 48]],
  ] as const) {
    const member = quiet(options)
    member.send(count, payloadBytes)
    member.advance(10)
    assert.deepEqual(
      packets(member).map(({ length }) => length),
      lengths,
    )
  }
})

test('sends four packets a millisecond', () => {
  const member = quiet(LARGE_EVENTS)
  member.send(7, 700)
  member.advance(1)
  assert.deepEqual(packets(member), [[1], [2], [3], [4], [5]])
})
