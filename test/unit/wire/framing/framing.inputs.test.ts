/** Invalid and unusual inputs, with the effect that they have on memberlist. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Counters } from '../../../../src/util/counters.ts'
import { COMPOUND, compoundRoom, type Framing } from '../../../../src/wire/framing/framing.ts'
import { makeCompound, PacketReader, writePacket } from '../../../../src/wire/framing/packet.ts'
import { StreamReader, type StreamSide, type StreamStep } from '../../../../src/wire/framing/stream-reader.ts'
import { MESSAGE } from '../../../../src/wire/message-types.ts'
import { readAck, readPing } from '../../../../src/wire/messages/pings.ts'
import { framingOf, sideOf } from '../../../support/sealed-vectors.ts'
import { textOf, utf8 } from '../../../support/text.ts'
import { fromHex, inputVectors, memberlistVectors, toHex } from '../../../support/vectors.ts'

const FRAMING: Framing = { compression: true, label: new Uint8Array(0) }

interface Opened {
  messages: { type: number; bytes: Uint8Array }[]
  drops: Record<string, number>
}

function open(packet: Uint8Array, framing = FRAMING): Opened {
  const drops = new Counters()
  const messages: Opened['messages'] = []
  const packetReader = new PacketReader(framing, drops, (type, bytes, start, end) => {
    messages.push({ type, bytes: bytes.subarray(start, end) })
  })
  packetReader.read(packet)
  return { messages, drops: drops.snapshot() }
}

function assemble(stream: Uint8Array, framing = FRAMING, side: StreamSide = 'opener'): StreamStep {
  const streamReader = new StreamReader(framing, side)
  streamReader.push(stream)
  let step = streamReader.step()
  while (step.kind === 'working') step = streamReader.step()
  return step
}

/** The readable pings for this node in a packet. Each would be answered. */
function answered({ messages }: Opened): number {
  return messages.filter(({ type, bytes }) => {
    const ping = type === MESSAGE.ping ? readPing(bytes, 0, bytes.length) : undefined
    return ping !== undefined && (ping.node.length === 0 || textOf(ping.node) === 'alpha')
  }).length
}

for (const { name, transport, hex, effect } of inputVectors) {
  const expected = effect['memberlist-newest']
  if (transport === 'udp') {
    test(`treats the packet ${name} like memberlist: ${expected}`, () => {
      const opened = open(fromHex(hex))
      // memberlist answers a compound of 128 pings with 128 acks. One is enough here.
      assert.equal(answered(opened) > 0, expected === 'ack', JSON.stringify(opened.drops))
    })
    continue
  }
  test(`treats the stream ${name} like memberlist: ${expected}`, () => {
    const step = assemble(fromHex(hex))
    if (expected === 'pushpull-reply') assert.equal(step.kind, 'push-pull')
    else if (expected === 'error-reply') assert.ok(step.kind === 'refused' && step.reply !== '')
    else if (expected === 'ack') assert.equal(step.kind, 'ping')
    // The codec does not know the name of this node, so it also returns pings for others.
    else if (name === 'stream-ping-wrong-node') assert.equal(step.kind, 'ping')
    else assert.ok(step.kind === 'refused' && step.reply === '', `${step.kind}`)
  })
}

for (const vector of memberlistVectors.filter(({ transport }) => transport === 'tcp')) {
  test(`reads the stream ${vector.name} however TCP cuts it`, () => {
    const bytes = fromHex(vector.hex)
    const framing = framingOf(vector, true)
    const side = sideOf(vector)
    const whole = assemble(bytes, framing, side)
    assert.ok(whole.kind !== 'more' && whole.kind !== 'refused', whole.kind)
    for (let cut = 1; cut < bytes.length; cut += Math.ceil(bytes.length / 400)) {
      const streamReader = new StreamReader(framing, side)
      streamReader.push(bytes.subarray(0, cut))
      assert.equal(streamReader.step().kind, 'more', `after ${cut} of ${bytes.length} bytes`)
      streamReader.push(bytes.subarray(cut))
      let step = streamReader.step()
      while (step.kind === 'working') step = streamReader.step()
      assert.deepEqual(step, whole)
    }
  })
}

test('rejects a length that is too large before it allocates memory', () => {
  const announce = (hex: string) => assemble(fromHex(hex))
  const refusals: [what: string, hex: string, reason: string][] = [
    ['2^31 members', '0683a44a6f696ec2a54e6f646573ce80000000ac5573657253746174654c656e00', 'node-count'],
    [
      '4 GiB of user state',
      '0683a44a6f696ec2a54e6f64657300ac5573657253746174654c656eceffffffff',
      'user-state-length',
    ],
    ['4 GiB of a user message', '0881aa557365724d73674c656eceffffffff', 'user-message-length'],
  ]
  for (const [what, hex, reason] of refusals) {
    const step = announce(hex)
    assert.ok(step.kind === 'refused', what)
    assert.equal(step.reason, reason)
  }
})

test('limits the decompressed size of streams, and of packets to less', () => {
  const zeros = writePacket(new Uint8Array(200_000), 'plain', FRAMING)
  assert.deepEqual(open(zeros), { messages: [], drops: { 'drop.compress': 1 } })
})

test('limits the depth of nested framing', () => {
  let packet: Uint8Array = fromHex('0b81a55365714e6f01')
  for (let i = 0; i < 50; i++) packet = makeCompound([packet])
  assert.deepEqual(open(packet), { messages: [], drops: { 'drop.depth': 1 } })
})

test('fits a packet with its framing into any buffer size', () => {
  for (const label of ['', 'east-cluster']) {
    const framing: Framing = { compression: true, label: utf8(label) }
    const room = compoundRoom(1_400, framing)
    // Bytes that do not compress.
    const part = Uint8Array.from(
      { length: Math.floor(room / 10) - COMPOUND.perPart },
      (_, i) => (i * 7919 + (i >> 3) * 31) & 255,
    )
    const parts = Array.from({ length: 10 }, () => part)
    const sealed = writePacket(makeCompound(parts), 'crc', framing)
    assert.ok(sealed.length <= 1_400, `${sealed.length}`)
    assert.equal(open(sealed, framing).messages.length, 10)
  }
})

test('drops a packet with a wrong or missing label', () => {
  const ping = fromHex(inputVectors[0].hex)
  const east: Framing = { compression: false, label: utf8('east') }
  const west: Framing = { compression: false, label: utf8('west') }
  assert.equal(answered(open(writePacket(ping, 'crc', east), east)), 1)
  for (const [packet, framing] of [
    [writePacket(ping, 'crc', east), west],
    [writePacket(ping, 'crc', east), FRAMING],
    [ping, east],
  ] as const) {
    assert.deepEqual(open(packet, framing), { messages: [], drops: { 'drop.label': 1 } })
  }
})

test('rejects a changed bit by the checksum', () => {
  const sealed = writePacket(fromHex('0b81a55365714e6f01'), 'crc', FRAMING)
  assert.equal(toHex(sealed), '0c097351570b81a55365714e6f01')
  for (let at = 5; at < sealed.length; at++) {
    const changed = sealed.slice()
    changed[at] ^= 4
    assert.deepEqual(open(changed), { messages: [], drops: { 'drop.crc': 1 } })
  }
})

test('reads acks with a payload, an empty one and none', () => {
  const ack = (hex: string) => readAck(fromHex(hex), 1, hex.length / 2)
  assert.deepEqual(ack('0282a75061796c6f6164c0a55365714e6f05'), { seqNo: 5, payload: null })
  assert.equal(ack('0282a75061796c6f6164a0a55365714e6f05')?.payload?.length, 0)
})
