/**
 * Keys and labels in the detector: which packets count, which warnings follow, how keys change, and
 * how large packets are.
 */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { addOutgoing } from '../../../src/mail/message-batches.ts'
import { framingOf } from '../../../src/options/encryption.ts'
import { type ClusterOptions, validateOptions } from '../../../src/options/options.ts'
import { ByteBuffer } from '../../../src/util/byte-buffer.ts'
import { Counters } from '../../../src/util/counters.ts'
import { fillFrom, SeededRandom } from '../../../src/util/random.ts'
import type { Framing } from '../../../src/wire/framing/framing.ts'
import { PacketReader, writePacket } from '../../../src/wire/framing/packet.ts'
import { writeStream } from '../../../src/wire/framing/stream-writer.ts'
import { MESSAGE } from '../../../src/wire/message-types.ts'
import { writeAck, writePing } from '../../../src/wire/messages/pings.ts'
import { LoneDetector } from '../../support/actors/detector-alone.ts'
import { addPeerUpdate } from '../../support/actors/peer-update.ts'
import fc from '../../support/fast-check.ts'
import { utf8 } from '../../support/text.ts'
import { fromHex, memberlistVectors } from '../../support/vectors.ts'

const keyOf = (number: number) => new Uint8Array(32).fill(number)
const PING = writePing({
  seqNo: 7,
  node: utf8('self'),
  sourceAddress: null,
  sourcePort: 0,
  sourceNode: new Uint8Array(0),
})

function framingFor(options: ClusterOptions): Framing {
  return framingOf(validateOptions(options, 'peer'), fillFrom(new SeededRandom(3)))
}

/** The types of the sent messages, as a member with these options reads them. */
function typesSent(lone: LoneDetector, options: ClusterOptions): number[] {
  const types: number[] = []
  const packetReader = new PacketReader(framingFor(options), new Counters(), (type) => types.push(type))
  for (const { packet } of lone.packets.splice(0)) packetReader.read(packet)
  return types
}

test('encrypts an ack with the primary key', () => {
  const lone = new LoneDetector({ encryptionKeys: [keyOf(1), keyOf(2)] })
  lone.receive(writePacket(PING, 'crc', framingFor({ encryptionKeys: [keyOf(2)] })))
  assert.deepEqual(typesSent(lone, { encryptionKeys: [keyOf(1)] }), [MESSAGE.ack])
})

test('ignores packets that are not encrypted with its keys', () => {
  const options = { encryptionKeys: [keyOf(1), keyOf(2)], label: 'east' }
  const ours = framingFor(options)
  const others: Framing[] = [
    framingFor({}),
    framingFor({ label: 'east' }),
    framingFor({ ...options, label: 'west' }),
    framingFor({ ...options, label: '' }),
    framingFor({ ...options, encryptionKeys: [keyOf(3)] }),
    framingFor({ ...options, verifyOutgoing: false }),
  ]
  const messages = [PING, writeAck(1, null), ...memberlistVectors.map(({ hex }) => fromHex(hex))]
  const sealed = (framing: Framing) =>
    fc.constantFrom(...messages).map((message) => writePacket(message, 'crc', framing))
  // Valid packets with one wrong bit. The version byte after the label is left out, since it
  // is not authenticated.
  const turned = fc.tuple(sealed(ours), fc.nat(), fc.nat(7)).map(([packet, offset, bit]) => {
    const at = offset % packet.length
    packet[at === 6 ? 7 : at] ^= 1 << bit
    return packet
  })
  const hostile = fc.oneof(
    fc.uint8Array({ maxLength: 200 }),
    ...others.map(sealed),
    turned,
    sealed(ours).map((packet) => packet.subarray(0, packet.length - 1)),
    fc.uint8Array({ maxLength: 80 }).map((bytes) => Uint8Array.of(0xf4, 4, 101, 97, 115, 116, 1, ...bytes)),
  )
  const lone = new LoneDetector(options)
  lone.peers(3)
  const before = gaugesOf(lone)
  fc.assert(
    fc.property(hostile, (packet) => lone.receive(packet)),
    { numRuns: 3_000 },
  )
  assert.deepEqual(lone.packets, [])
  assert.deepEqual(lone.toGossip, [])
  assert.deepEqual(gaugesOf(lone), { ...before, 'mismatch{kind=key}': 1, 'mismatch{kind=label}': 1 })
  lone.receive(writePacket(PING, 'crc', ours))
  assert.deepEqual(typesSent(lone, options), [MESSAGE.ack], 'and one of ours is still answered')
})

/** All metrics except those of received and dropped packets. */
function gaugesOf(lone: LoneDetector): Record<string, number> {
  const kept = Object.entries(lone.stats()).filter(([name]) => !/^drop|received/.test(name))
  return Object.fromEntries(kept)
}

test('warns of undecryptable packets once in ten minutes', () => {
  const lone = new LoneDetector({ encryptionKeys: [keyOf(1)] })
  for (let i = 0; i < 100; i++) {
    lone.receive(writePacket(PING, 'crc', framingFor({ encryptionKeys: [keyOf(9)] })), '10.0.0.7')
    lone.advance(1_000)
  }
  assert.equal(lone.logged.length, 1)
  assert.match(lone.logged[0], /10\.0\.0\.7:7946/)
  lone.advance(600_000)
  lone.receive(PING, '10.0.0.8')
  assert.match(lone.logged[1], /10\.0\.0\.8:7946/)
  assert.equal(lone.stats()['drop.decrypt'], 101)
})

test('warns of each peer with another label once', () => {
  const lone = new LoneDetector({ label: 'east' })
  const west = writePacket(PING, 'crc', framingFor({ label: 'we"st\n' }))
  for (let i = 0; i < 3; i++) lone.receive(west, '10.0.0.7')
  lone.receive(PING, '10.0.0.8')
  assert.equal(lone.logged.length, 2)
  assert.match(lone.logged[0], /packets from 10\.0\.0\.7:7946 come with label "we\\"st\\n".*label "east"/)
  assert.match(lone.logged[1], /10\.0\.0\.8:7946 come with no label/)
  for (let i = 0; i < 1_000; i++) lone.receive(west, `10.1.${i >> 8}.${i & 255}`)
  assert.equal(lone.logged.length, 256)
  assert.equal(lone.stats()['drop.label'], 1_004)
  lone.advance(3_600_001)
  lone.receive(west, '10.0.0.7')
  assert.equal(lone.logged.length, 257, 'forgotten after an hour')
})

test('uses new keys at once', () => {
  const lone = new LoneDetector({ encryptionKeys: [keyOf(1)] })
  const heard = (number: number) => {
    lone.receive(writePacket(PING, 'crc', framingFor({ encryptionKeys: [keyOf(number)] })))
    return lone.packets.length > 0
  }
  assert.equal(heard(2), false)
  lone.mail({ type: 'keyring', version: 5, keys: [keyOf(2), keyOf(1)] })
  assert.deepEqual(lone.toGossip, [{ type: 'keyring-set', version: 5 }])
  assert.equal(heard(1), true)
  assert.deepEqual(typesSent(lone, { encryptionKeys: [keyOf(2)] }), [MESSAGE.ack], 'the new first key seals')
  lone.mail({ type: 'keyring', version: 6, keys: [keyOf(2)] })
  assert.equal(heard(1), false)
  assert.equal(heard(2), true)
})

test('accepts only an encrypted answer to a TCP ping', () => {
  const options = { encryptionKeys: [keyOf(1)], label: 'east', probeTimeout: 100, probeInterval: 1_000 }
  const answers: [framing: ClusterOptions, side: 'reply' | 'opener', isAnswer: boolean][] = [
    [options, 'reply', true],
    [options, 'opener', false],
    [{ ...options, label: 'west' }, 'reply', false],
    [{ ...options, verifyOutgoing: false }, 'reply', false],
  ]
  for (const [framing, side, isAnswer] of answers) {
    const lone = new LoneDetector(options)
    lone.peers(1)
    for (let waited = 0; lone.dialled.length === 0; waited += 10) {
      assert.ok(waited < 60_000)
      lone.advance(10)
    }
    const [{ seqNo }] = lone.dialled
    const bytes = writeStream(writeAck(seqNo, null), framingFor(framing), side)
    lone.mail({ type: 'ping-stream-data', seqNo, bytes })
    lone.advance(1_500)
    assert.equal(lone.failed.length === 0, isAnswer, `${side} ${JSON.stringify(framing)}`)
  }
})

test('never sends a packet above udpBufferSize', () => {
  const options = fc.record({
    udpBufferSize: fc.integer({ min: 900, max: 3_000 }),
    label: fc.string({ maxLength: 120 }),
    encryptionKeys: fc.uniqueArray(fc.integer({ min: 1, max: 9 }).map(keyOf), { maxLength: 2 }),
    compression: fc.boolean(),
    nodeName: fc.string({ minLength: 1, maxLength: 60 }),
  })
  const riders = fc.array(fc.integer({ min: 2, max: 1_500 }), { maxLength: 150 })
  const direct = fc.array(fc.integer({ min: 1, max: 9_000 }), { maxLength: 5 })
  fc.assert(
    fc.property(options, riders, direct, fc.boolean(), (some, lengths, messages, isSuspect) => {
      const lone = new LoneDetector(some)
      lone.peers(4, isSuspect ? 'suspect' : 'alive')
      lone.piggyback(lengths.map(noise))
      lone.mail({ type: 'send', bytes: deliveryOf(messages) })
      lone.receive(writePacket(PING, 'plain', framingFor({ ...some, nodeName: 'peer' })))
      lone.advance(4_000)
      const longest = Math.max(...lone.packets.map(({ packet }) => packet.length))
      assert.ok(lone.packets.length >= 3, 'an ack, a probe and indirect ones were sent')
      assert.ok(longest <= some.udpBufferSize, `${longest} > ${some.udpBufferSize}`)
    }),
    { numRuns: 300 },
  )
})

test('pings a suspect whose name leaves no room for the suspicion', () => {
  const lone = new LoneDetector({ udpBufferSize: 576, label: 'l'.repeat(120) })
  const pack = new ByteBuffer()
  const name = utf8('s'.repeat(200))
  const entry = { row: 1, instance: 1, incarnation: 5, port: 7946, protocolMax: 5, name }
  addPeerUpdate(pack, { ...entry, state: 'suspect', address: Uint8Array.of(10, 0, 0, 1) })
  lone.mail({ type: 'peers', bytes: pack.take(), expected: 0 })
  lone.advance(2_500)
  const [first] = typesSent(lone, { label: 'l'.repeat(120) })
  assert.equal(first, MESSAGE.ping)
  assert.equal(lone.stats()['drop.packet-too-large'], undefined)
})

function noise(length: number): Uint8Array {
  const bytes = new Uint8Array(length)
  fillFrom(new SeededRandom(length))(bytes)
  bytes[0] = MESSAGE.user
  return bytes
}

function deliveryOf(lengths: number[]): Uint8Array {
  const pack = new ByteBuffer()
  for (const length of lengths) addOutgoing(pack, noise(length), '10.0.0.1', 7946, 'crc')
  return pack.take()
}
