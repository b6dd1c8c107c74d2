/**
 * Peers that long packets do not reach: how the detector notices them, and what it sends instead.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { addOutgoing } from '../../../src/mail/message-batches.ts'
import { ByteBuffer } from '../../../src/util/byte-buffer.ts'
import { Counters } from '../../../src/util/counters.ts'
import { fillFrom, SeededRandom } from '../../../src/util/random.ts'
import { makeCompound, PacketReader } from '../../../src/wire/framing/packet.ts'
import { MESSAGE } from '../../../src/wire/message-types.ts'
import { readPing, writeAck } from '../../../src/wire/messages/pings.ts'
import { LoneDetector } from '../../support/actors/detector-alone.ts'
import fc from '../../support/fast-check.ts'

const FULL = 1_400
const SAFE = 1_000
const MINUTE = 60_000
const HOUR = 60 * MINUTE
const fill = fillFrom(new SeededRandom(3))

/** User messages with random contents. The second byte is the place in the list. */
function messages(...lengths: number[]): Uint8Array[] {
  return lengths.map((length, i) => {
    const message = new Uint8Array(length)
    fill(message)
    message.set([MESSAGE.user, i])
    return message
  })
}

const THREE = makeCompound(messages(440, 440, 440))

/** What the detector sends when gossip has this message for the first peer. */
function sent(lone: LoneDetector, message: Uint8Array) {
  const outgoing = new ByteBuffer()
  addOutgoing(outgoing, message, '10.0.0.1', 7946, 'crc')
  lone.packets.length = 0
  lone.mail({ type: 'send', bytes: outgoing.take() })
  return taken(lone)
}

/**
 * The packets since the last call: the lengths of the pings by number, and the places of the user
 * messages in each other packet.
 */
function taken(lone: LoneDetector) {
  const pings = new Map<number, number>()
  const news: number[][] = []
  const lengths: number[] = []
  for (const { packet } of lone.packets.splice(0)) {
    const marks: number[] = []
    const framing = { compression: false, label: new Uint8Array(0) }
    new PacketReader(framing, new Counters(), (type, bytes, start, end) => {
      if (type === MESSAGE.ping) pings.set(readPing(bytes, start, end)?.seqNo ?? 0, packet.length)
      else marks.push(bytes[start])
    }).read(packet)
    if (marks.length === 0) continue
    news.push(marks)
    lengths.push(packet.length)
  }
  return { pings, news, lengths }
}

/** Acks the pings up to this length. */
function ack(lone: LoneDetector, pings: ReadonlyMap<number, number>, longest: number): void {
  for (const [seqNo, length] of pings) if (length <= longest) lone.receive(writeAck(seqNo, null))
}

/** A detector that does not probe, so that all its pings are about the length of packets. */
function quiet(): LoneDetector {
  const lone = new LoneDetector({ probeInterval: HOUR })
  lone.peers(2)
  lone.packets.length = 0
  return lone
}

test('divides a long packet until the peer has acked a full ping', () => {
  const lone = quiet()
  const first = sent(lone, THREE)
  assert.deepEqual(first.news, [[1, 2], [0]], 'the newest event comes last')
  assert.equal(first.pings.size, 2)
  assert.equal(Math.max(...first.pings.values()), FULL)
  assert.equal(sent(lone, THREE).pings.size, 0, 'one full ping at a time')
  ack(lone, first.pings, FULL)
  const later = sent(lone, THREE)
  assert.deepEqual([later.news, later.pings.size], [[[0, 1, 2]], 0])
  lone.advance(9 * MINUTE)
  assert.equal(sent(lone, THREE).pings.size, 0)
  lone.advance(2 * MINUTE)
  const renewed = sent(lone, THREE)
  assert.deepEqual([renewed.news, renewed.pings.size], [[[0, 1, 2]], 2])
  // The way has changed.
  ack(lone, renewed.pings, SAFE)
  lone.advance(1_000)
  assert.deepEqual(sent(lone, THREE).news, [[1, 2], [0]])
  assert.equal(lone.stats()['ack.stray'] ?? 0, 0)
})

test('reports a peer that acks short pings only, and accuses nobody', () => {
  const lone = quiet()
  let { pings } = sent(lone, THREE)
  for (let i = 0; i < 3; i++) {
    assert.equal(lone.stats()['paths.small-mtu'], 0, 'a single packet may be lost by chance')
    assert.equal(pings.size, 2)
    ack(lone, pings, SAFE)
    lone.advance(600)
    pings = taken(lone).pings
  }
  assert.equal(pings.size, 0)
  assert.equal(lone.stats()['paths.small-mtu'], 1)
  assert.deepEqual(
    lone.logged.filter((line) => line.startsWith('packets of 1400 bytes do not reach 10.0.0.1:7946')).length,
    1,
  )
  assert.deepEqual([lone.failed, lone.health], [[], 0])
  assert.deepEqual(sent(lone, THREE).news, [[1, 2], [0]])
  lone.advance(11 * MINUTE)
  assert.equal(lone.stats()['paths.small-mtu'], 0, 'the way may be a better one by now')
  ack(lone, sent(lone, THREE).pings, FULL)
  assert.deepEqual(sent(lone, THREE).news, [[0, 1, 2]])
})

test('learns nothing from a peer that acks no ping', () => {
  const lone = quiet()
  for (let i = 0; i < 5; i++) {
    assert.equal(sent(lone, THREE).pings.size, 2)
    lone.advance(600)
    assert.equal(taken(lone).pings.size, 0)
  }
  assert.deepEqual([lone.stats()['paths.small-mtu'], lone.failed, lone.health], [0, [], 0])
})

test('asks one peer after the other, and divides the packets for all others', () => {
  const lone = quiet()
  const outgoing = new ByteBuffer()
  for (let i = 1; i <= 100; i++) addOutgoing(outgoing, THREE, `10.0.1.${i}`, 7946, 'crc')
  const bytes = outgoing.take()
  for (let i = 0; i < 3; i++) {
    lone.mail({ type: 'send', bytes })
    const { pings, news } = taken(lone)
    assert.deepEqual([pings.size, news.length], [2, 200 - i])
    ack(lone, pings, FULL)
    lone.advance(200)
  }
})

test('forgets the path to a removed peer, and all paths when its own address changes', () => {
  const lone = quiet()
  const isKnown = () => {
    lone.advance(200)
    const { pings } = sent(lone, THREE)
    ack(lone, pings, FULL)
    return pings.size === 0
  }
  assert.deepEqual([isKnown(), isKnown()], [false, true])
  lone.peer(2, 'gone')
  assert.equal(isKnown(), true)
  lone.peer(1, 'gone')
  assert.deepEqual([isKnown(), isKnown()], [false, true])
  lone.mail({ type: 'self', self: { name: 'self', ip: '10.0.0.98', port: 7946, bindPort: 7946 } })
  assert.deepEqual([isKnown(), isKnown()], [false, true])
})

test('sends no ping for short packets, single messages and what compression makes short', () => {
  const lone = quiet()
  const [long] = messages(1_300)
  for (const message of [makeCompound(messages(440, 440)), long]) {
    const { news, pings } = sent(lone, message)
    assert.deepEqual([news.length, pings.size], [1, 0])
  }
  const compressing = new LoneDetector({ probeInterval: HOUR, compression: true })
  const same = new Uint8Array(440).fill(MESSAGE.user)
  const { news, pings } = sent(compressing, makeCompound([same, same, same]))
  assert.deepEqual([news, pings.size], [[[8, 8, 8]], 0])
})

test('sends each message once, in packets that pass', () => {
  const lengths = fc.array(fc.integer({ min: 2, max: 1_300 }), { minLength: 2, maxLength: 127 })
  fc.assert(
    fc.property(lengths, (some) => {
      const lone = new LoneDetector({ probeInterval: HOUR, udpBufferSize: 65_507 })
      const { news, lengths: packets } = sent(lone, makeCompound(messages(...some)))
      assert.deepEqual(
        news.toReversed().flat(),
        some.map((_, i) => i),
      )
      for (const [i, length] of packets.entries()) assert.ok(length <= SAFE || news[i].length === 1)
    }),
    { numRuns: 50 },
  )
})

test('sends pings with broadcasts in packets that pass', () => {
  const lone = new LoneDetector()
  lone.piggyback(messages(300, 300, 300, 300))
  lone.command({ type: 'ping', name: 'p1', ip: '10.0.0.1', port: 7946 })
  const { pings, lengths } = taken(lone)
  assert.equal(pings.size, 1)
  assert.ok(lengths[0] > 600 && lengths[0] <= SAFE, `${lengths}`)
})
