/**
 * Label, encryption, compression and checksum of packets and streams, as the actors read
 * and write them.
 */
import assert from 'node:assert/strict'
import { randomFillSync } from 'node:crypto'
import { test } from 'node:test'
import { Counters } from '../../../../src/util/counters.ts'
import {
  COMPOUND,
  compoundRoom,
  type Framing,
  maxMessageBytes,
} from '../../../../src/wire/framing/framing.ts'
import { Keyring, type SealVersion } from '../../../../src/wire/framing/keyring.ts'
import { makeCompound, PacketReader, writePacket } from '../../../../src/wire/framing/packet.ts'
import { StreamReader, type StreamSide, type StreamStep } from '../../../../src/wire/framing/stream-reader.ts'
import { writeStream } from '../../../../src/wire/framing/stream-writer.ts'
import { decodePacket, decodeStream } from '../../../../src/wire/trees/decode.ts'
import { encodeTree } from '../../../../src/wire/trees/encode.ts'
import type { Tree } from '../../../../src/wire/trees/types.ts'
import fc from '../../../support/fast-check.ts'
import { framingOf, sideOf, unsealed } from '../../../support/sealed-vectors.ts'
import { utf8 } from '../../../support/text.ts'
import { fromHex, memberlistVectors, toHex } from '../../../support/vectors.ts'

const NACK = fromHex('0b81a55365714e6f01')
const EAST = utf8('east')
const NO_LABEL = new Uint8Array(0)

interface Opened {
  messages: string[]
  drops: Record<string, number>
  refusals: string[]
}

function open(packet: Uint8Array, framing: Framing): Opened {
  const drops = new Counters()
  const messages: string[] = []
  const refusals: string[] = []
  const packetReader = new PacketReader(
    framing,
    drops,
    (_, bytes, start, end) => messages.push(toHex(bytes.subarray(start - 1, end))),
    (reason) => refusals.push(reason),
  )
  packetReader.read(packet)
  return { messages, drops: drops.snapshot(), refusals }
}

function read(stream: Uint8Array, framing: Framing, side: StreamSide): StreamStep {
  const streamReader = new StreamReader(framing, side)
  streamReader.push(stream)
  let step = streamReader.step()
  while (step.kind === 'working') step = streamReader.step()
  return step
}

interface Choice {
  keys?: number[]
  label?: Uint8Array
  version?: SealVersion
  verifyIncoming?: boolean
  verifyOutgoing?: boolean
  compression?: boolean
  skipInboundLabelCheck?: boolean
}

function framingWith(choice: Choice = {}): Framing {
  const { keys = [1], label = NO_LABEL, version = 1, verifyIncoming = true, verifyOutgoing = true } = choice
  const keyring = new Keyring(
    keys.map((number) => new Uint8Array(16).fill(number)),
    (bytes) => void randomFillSync(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)),
  )
  return {
    compression: choice.compression ?? true,
    label,
    skipInboundLabelCheck: choice.skipInboundLabelCheck ?? false,
    encryption: { keyring, version, verifyIncoming, verifyOutgoing },
  }
}

/** The messages of a tree, without framing. */
function messagesIn(tree: Tree): string[] {
  if (tree.type === 'label' || tree.type === 'hasCrc' || tree.type === 'compress') {
    return messagesIn(tree.inner)
  }
  return tree.type === 'compound' ? tree.parts.flatMap(messagesIn) : [toHex(encodeTree(tree))]
}

/** The message in a tree, and the framing around it. */
function undressed(tree: Tree): { message: Uint8Array; crc: 'crc' | 'plain'; compression: boolean } {
  if (tree.type === 'label') return undressed(tree.inner)
  if (tree.type === 'hasCrc') return { ...undressed(tree.inner), crc: 'crc' }
  if (tree.type === 'compress') return { ...undressed(tree.inner), compression: true }
  return { message: encodeTree(tree), crc: 'plain', compression: false }
}

for (const vector of memberlistVectors.filter(({ transport }) => transport === 'udp')) {
  test(`reads the packet ${vector.name} and writes the same bytes`, () => {
    const tree = decodePacket(unsealed(vector).plain)
    const { message, crc, compression } = undressed(tree)
    const framing = framingOf(vector, compression)
    assert.deepEqual(open(fromHex(vector.hex), framing), {
      messages: messagesIn(tree),
      drops: {},
      refusals: [],
    })
    assert.equal(toHex(writePacket(message, crc, framing)), vector.hex)
  })
}

for (const vector of memberlistVectors.filter(({ transport }) => transport === 'tcp')) {
  test(`reads the stream ${vector.name} and writes the same bytes`, () => {
    const side = sideOf(vector)
    const { message, compression } = undressed(decodeStream(unsealed(vector).plain))
    const framing = framingOf(vector, compression)
    const step = read(fromHex(vector.hex), framing, side)
    assert.ok(!['more', 'working', 'refused'].includes(step.kind), step.kind)
    assert.equal(toHex(writeStream(message, framing, side)), vector.hex)
  })
}

/** Any framing that can be configured. */
const choices = fc.record({
  keys: fc.uniqueArray(fc.integer({ min: 1, max: 9 }), { maxLength: 3 }),
  label: fc.uint8Array({ maxLength: 255 }),
  version: fc.constantFrom<SealVersion>(0, 1),
  compression: fc.boolean(),
  verifyOutgoing: fc.boolean(),
  verifyIncoming: fc.constant(false),
})

test('fits any messages and framing into the buffer size', () => {
  fc.assert(
    fc.property(
      choices,
      fc.integer({ min: 576, max: 65_507 }),
      fc.constantFrom<'crc' | 'plain'>('crc', 'plain'),
      fc.array(fc.integer({ min: 1, max: 300 }), { minLength: 1, maxLength: 127 }),
      (choice, udpBufferSize, crc, lengths) => {
        const framing = framingWith(choice)
        const parts: Uint8Array[] = []
        let room = compoundRoom(udpBufferSize, framing)
        for (const length of lengths) {
          room -= COMPOUND.perPart + length
          if (room >= 0) parts.push(noise(length))
        }
        // The last part fills the packet to the byte.
        const rest = Math.min(60_000, room - COMPOUND.perPart)
        if (rest > 0 && parts.length < COMPOUND.maxParts) parts.push(noise(rest))
        const packet = writePacket(makeCompound(parts), crc, framing)
        assert.ok(packet.length <= udpBufferSize, `${packet.length} > ${udpBufferSize}`)
        assert.deepEqual(open(packet, framing).messages, parts.map(toHex))
      },
    ),
  )
})

test('limits a single message to the bytes of maxMessageBytes', () => {
  fc.assert(
    fc.property(choices, fc.integer({ min: 576, max: 9_000 }), (choice, udpBufferSize) => {
      const framing = framingWith({ ...choice, version: 1 })
      const room = maxMessageBytes(udpBufferSize, framing)
      assert.equal(writePacket(noise(room), 'crc', framing).length, udpBufferSize)
      assert.ok(writePacket(noise(room), 'plain', framing).length <= udpBufferSize)
    }),
  )
})

/**
 * A message that cannot be compressed. Its type is unknown, so that its bytes are not interpreted.
 */
function noise(length: number): Uint8Array {
  const bytes = new Uint8Array(length)
  randomFillSync(bytes)
  bytes[0] = 99
  return bytes
}

test('accepts only messages that one of its keys decrypts', () => {
  const none = framingWith({ keys: [] })
  const one = framingWith({ keys: [1] })
  const two = framingWith({ keys: [2, 1] })
  const other = framingWith({ keys: [3] })
  const taken = { messages: [toHex(NACK)], drops: {}, refusals: [] }
  const refused = { messages: [], drops: { 'drop.decrypt': 1 }, refusals: ['decrypt'] }
  assert.deepEqual(open(writePacket(NACK, 'plain', none), none), taken)
  assert.deepEqual(open(writePacket(NACK, 'crc', one), two), taken, 'every key is tried')
  assert.deepEqual(open(writePacket(NACK, 'crc', two), one), refused, 'the first key seals')
  assert.deepEqual(open(writePacket(NACK, 'crc', one), other), refused)
  assert.deepEqual(open(writePacket(NACK, 'plain', none), one), refused)
  assert.deepEqual(open(new Uint8Array(0), one), refused)
  assert.deepEqual(open(writePacket(NACK, 'plain', one), none).messages.includes(toHex(NACK)), false)
})

test('connects members at neighbouring steps of the change to encryption', () => {
  const steps = [
    framingWith({ keys: [] }),
    framingWith({ verifyIncoming: false, verifyOutgoing: false }),
    framingWith({ verifyIncoming: false, verifyOutgoing: true }),
    framingWith({ verifyIncoming: true, verifyOutgoing: true }),
  ]
  const talks = (from: Framing, to: Framing) =>
    open(writePacket(NACK, 'crc', from), to).messages.length === 1 &&
    read(writeStream(ACK, from), to, 'opener').kind === 'ack' &&
    read(writeStream(ACK, to, 'reply'), from, 'reply').kind === 'ack'
  const table = steps.map((from) => steps.map((to) => Number(talks(from, to))).join(''))
  assert.deepEqual(table, ['1100', '1110', '0111', '0011'])
})

/** An ack, which is valid on a stream. */
const ACK = fromHex('0282a75061796c6f6164c0a55365714e6f05')

test('rejects a message with another label under the same key', () => {
  for (const version of [0, 1] as const) {
    const east = framingWith({ label: EAST, version })
    const west = framingWith({ label: utf8('west'), version })
    const sealed = writePacket(NACK, 'crc', east)
    assert.deepEqual(open(sealed, west).refusals, ['label'])
    // A peer without the key replaces the label.
    const forged = sealed.slice()
    forged.set(west.label, 2)
    assert.deepEqual(open(forged, west).refusals, ['decrypt'])
    const reply = writeStream(ACK, east, 'reply')
    assert.equal(read(reply, east, 'reply').kind, 'ack', 'a reply has no label header')
    const step = read(reply, west, 'reply')
    assert.ok(step.kind === 'refused' && step.reason === 'decrypt', 'but its label is authenticated')
  }
})

test('accepts only messages without a label when a proxy removes them', () => {
  const sender = framingWith({ label: EAST })
  const stripped = framingWith({ label: EAST, skipInboundLabelCheck: true })
  const packet = writePacket(NACK, 'crc', sender)
  assert.deepEqual(open(packet.subarray(2 + EAST.length), stripped).messages, [toHex(NACK)])
  assert.deepEqual(open(packet, stripped).refusals, ['label'])
  const stream = writeStream(ACK, sender)
  assert.equal(read(stream.subarray(2 + EAST.length), stripped, 'opener').kind, 'ack')
  const step = read(stream, stripped, 'opener')
  assert.ok(step.kind === 'refused' && step.reason === 'label' && step.reply === '')
})

test('rejects a label that is cut short, empty or doubled', () => {
  const framing = framingWith({ label: EAST, keys: [] })
  const packet = writePacket(NACK, 'plain', framing)
  for (const hex of ['f4', 'f400', 'f40065', 'f404656173', 'f4ff65617374']) {
    assert.deepEqual(open(fromHex(hex), framing).refusals, ['label'], hex)
  }
  assert.deepEqual(open(Uint8Array.from([...packet.subarray(0, 6), ...packet]), framing).messages, [
    toHex(packet),
  ])
})

test('answers a stream whose encryption is wrong with an error', () => {
  const framing = framingWith({ label: NO_LABEL })
  const none = framingWith({ keys: [] })
  const sealed = writeStream(ACK, framing)
  const broken = sealed.slice()
  broken[broken.length - 1] ^= 1
  const refusals: [what: string, bytes: Uint8Array, framing: Framing, reason: string][] = [
    ['plain where a key is', ACK, framing, 'unencrypted'],
    ['sealed where no key is', sealed, none, 'encrypted'],
    ['sealed under another key', sealed, framingWith({ keys: [2, 3] }), 'decrypt'],
    ['changed', broken, framing, 'decrypt'],
    ['too short to be sealed', fromHex(`0a0000001c01${'00'.repeat(27)}`), framing, 'decrypt'],
    ['of another version', fromHex(`0a0000001d02${'00'.repeat(28)}`), framing, 'decrypt'],
    ['21 MiB', fromHex('0a01400001'), framing, 'too-large'],
    ['nothing inside', writeStream(new Uint8Array(0), framingWith({ compression: false })), framing, 'empty'],
    [
      'bad compression inside',
      sealOnStream(fromHex('0982a4416c676f00a3427566a3ffffff'), framing),
      framing,
      'compress',
    ],
    ['no compress map inside', sealOnStream(fromHex('09c1'), framing), framing, 'compress'],
    [
      'nothing compressed inside',
      sealOnStream(fromHex('0982a4416c676f00a3427566a3000302'), framing),
      framing,
      'compress',
    ],
  ]
  const replies = new Map<string, Set<string>>()
  for (const [what, bytes, receiver, reason] of refusals) {
    const step = read(bytes, receiver, 'opener')
    assert.ok(step.kind === 'refused', what)
    assert.equal(step.reason, reason, what)
    assert.notEqual(step.reply, '', what)
    replies.set(reason, (replies.get(reason) ?? new Set()).add(step.reply))
  }
  assert.equal(replies.get('decrypt')?.size, 1, 'whatever was wrong, the answer is the same')
  const twice = read(sealOnStream(sealed, framing), framing, 'opener')
  assert.ok(twice.kind === 'refused' && twice.reply === '', 'encryption in encryption is closed')
})

/** Encrypts bytes for a stream. */
function sealOnStream(bytes: Uint8Array, framing: Framing): Uint8Array {
  return writeStream(bytes, { ...framing, compression: false })
}

test('rejects a message with a changed version byte', () => {
  const sender = framingWith()
  const sealed = writePacket(NACK, 'crc', sender)
  const turned = sealed.slice()
  turned[0] = 0
  // The bytes are not valid padding, or the checksum does not fit without them.
  assert.deepEqual(open(turned, sender).messages, [])
  const old = writePacket(NACK, 'crc', framingWith({ version: 0 }))
  old[0] = 1
  assert.deepEqual(open(old, sender).messages, [], 'the checksum covers the padding')
})

test('encrypts and decrypts a large message in slices', () => {
  const user = new Uint8Array(6_000_000)
  randomFillSync(user)
  const message = Uint8Array.from([
    8,
    ...fromHex('81aa557365724d73674c656e'),
    0xce,
    0,
    0x5b,
    0x8d,
    0x80,
    ...user,
  ])
  const stream = writeStream(message, framingWith({ keys: [3], compression: false }))
  const streamReader = new StreamReader(framingWith({ keys: [1, 2, 3] }), 'opener')
  streamReader.push(stream)
  let slices = 0
  let step = streamReader.step()
  for (; step.kind === 'working'; step = streamReader.step()) slices += 1
  assert.ok(step.kind === 'user' && Buffer.compare(step.payload, user) === 0)
  assert.ok(slices >= 15, `${slices} slices`)
  assert.equal(streamReader.sealedLength, stream.length - 5)
})
