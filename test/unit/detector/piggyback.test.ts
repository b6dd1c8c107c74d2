/** Broadcasts that pings and acks carry: how many fit, how often, and for how long. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Piggyback } from '../../../src/detector/piggyback.ts'
import { addMessage } from '../../../src/mail/message-batches.ts'
import { ByteBuffer } from '../../../src/util/byte-buffer.ts'
import { Counters } from '../../../src/util/counters.ts'
import { compoundRoom } from '../../../src/wire/framing/framing.ts'
import { PacketReader, writePacket } from '../../../src/wire/framing/packet.ts'
import { MESSAGE } from '../../../src/wire/message-types.ts'
import { writeAck } from '../../../src/wire/messages/pings.ts'
import fc from '../../support/fast-check.ts'

const FRAMING = { compression: false, label: new Uint8Array(0) }
const ACK = writeAck(1, null)
const ROOM = compoundRoom(1_400, FRAMING)

/** A user message of `length` bytes, with `mark` as its second byte. */
function message(mark: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length).fill(0)
  bytes[0] = MESSAGE.user
  bytes[1] = mark
  return bytes
}

function piggybackOf(lengths: number[], clock = { now: 0 }): Piggyback {
  const pack = new ByteBuffer()
  for (const [i, length] of lengths.entries()) addMessage(pack, message(i, length), 0, length)
  const piggyback = new Piggyback(clock)
  piggyback.replace(pack.take())
  return piggyback
}

/** The marks of the broadcasts in a packet, in order. The ack must be first. */
function marksOf(packet: Uint8Array): number[] {
  const types: number[] = []
  const marks: number[] = []
  const packetReader = new PacketReader(FRAMING, new Counters(), (type, bytes, start) => {
    types.push(type)
    if (type === MESSAGE.user) marks.push(bytes[start])
  })
  packetReader.read(packet)
  assert.equal(types[0], MESSAGE.ack)
  return marks
}

test('never exceeds the size of a packet', () => {
  const lengths = fc.array(fc.integer({ min: 2, max: 700 }), { maxLength: 200 })
  fc.assert(
    fc.property(lengths, fc.integer({ min: 576, max: 4_000 }), (some, buffer) => {
      const packet = piggybackOf(some).addTo(ACK, compoundRoom(buffer, FRAMING))
      assert.ok(writePacket(packet, 'crc', FRAMING).length <= buffer)
    }),
  )
})

test('fills a packet to the last byte, and skips a broadcast that is too long', () => {
  const longest = ROOM - 2 - ACK.length - 2
  assert.deepEqual(marksOf(piggybackOf([longest + 1, longest]).addTo(ACK, ROOM)), [1])
  assert.equal(piggybackOf([longest + 1]).addTo(ACK, ROOM), ACK, 'an ack alone is not a compound')
})

test('adds at most 126 broadcasts, to two packets', () => {
  const piggyback = piggybackOf(new Array<number>(200).fill(2))
  const counts = Array.from({ length: 3 }, () => marksOf(piggyback.addTo(ACK, ROOM)).length)
  assert.deepEqual(counts, [126, 126, 0])
})

test('drops the broadcasts after a second', () => {
  const clock = { now: 5_000 }
  const piggyback = piggybackOf([9], clock)
  clock.now += 1_000
  assert.deepEqual(marksOf(piggyback.addTo(ACK, ROOM)), [0])
  clock.now += 1
  assert.deepEqual(marksOf(piggyback.addTo(ACK, ROOM)), [])
})
