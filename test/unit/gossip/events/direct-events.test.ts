import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eachOutgoing } from '../../../../src/actors/message-batches.ts'
import { Counters } from '../../../../src/util/counters.ts'
import { PacketReader } from '../../../../src/wire/framing/packet.ts'
import { MESSAGE, SERF } from '../../../../src/wire/message-types.ts'
import { readUserEvent, UserEventCursor } from '../../../../src/wire/messages/user-events.ts'
import { EventMember, numbered } from '../../../helpers/actors/event-member.ts'
import { alive, OLD_VERSIONS } from '../../../helpers/actors/gossip-alone.ts'

function quiet(options = {}): EventMember {
  const member = new EventMember({ isDirect: true, options: { extraGossipRounds: 200, ...options } })
  member.advance(2_000)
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

test('hands queued events to gossip when a member without the mark joins', () => {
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
