/** Broadcasts that pings and acks carry: how many fit, in which order, and how often. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { addBroadcast } from '../../../src/actors/message-batches.ts'
import { Piggyback } from '../../../src/detector/packet-sender.ts'
import { ByteBuffer } from '../../../src/util/byte-buffer.ts'
import { Counters } from '../../../src/util/counters.ts'
import { compoundRoom } from '../../../src/wire/framing/framing.ts'
import { PacketReader, writePacket } from '../../../src/wire/framing/packet.ts'
import { MESSAGE } from '../../../src/wire/message-types.ts'
import { writeAck } from '../../../src/wire/messages/pings.ts'
import fc from '../../helpers/fast-check.ts'

const FRAMING = { compression: false, label: new Uint8Array(0) }
const ACK = writeAck(1, null)

/** A user message of `length` bytes, with `mark` as its second byte. */
function message(mark: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length).fill(0)
  bytes[0] = MESSAGE.user
  bytes[1] = mark
  return bytes
}

function trayOf(items: { length: number; allowance: number }[]): Piggyback {
  const pack = new ByteBuffer()
  items.forEach(({ length, allowance }, i) => {
    addBroadcast(pack, message(i, length), allowance)
  })
  const tray = new Piggyback()
  tray.replace(1, pack.take())
  return tray
}

/** The marks of the broadcasts in a packet, in order. The ack must be first. */
function ridersOf(packet: Uint8Array): number[] {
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

test('never exceeds the size of a packet, nor 127 parts', () => {
  const item = fc.record({
    length: fc.integer({ min: 2, max: 700 }),
    allowance: fc.integer({ min: 1, max: 4 }),
  })
  fc.assert(
    fc.property(fc.array(item, { maxLength: 200 }), fc.integer({ min: 576, max: 4_000 }), (items, buffer) => {
      const tray = trayOf(items)
      const rides = items.map(() => 0)
      for (let i = 0; i < 12; i++) {
        const packet = tray.addTo(ACK, compoundRoom(buffer, FRAMING))
        assert.ok(writePacket(packet, 'crc', FRAMING).length <= buffer)
        const marks = ridersOf(packet)
        assert.ok(marks.length <= 126)
        for (const mark of marks) rides[mark] += 1
      }
      const leftovers = tray.replace(2, new Uint8Array(0))
      const left = items.map(({ allowance }, i) => allowance - rides[i])
      assert.ok(left.every((count) => count >= 0))
      assert.deepEqual(leftovers === undefined ? [] : [...leftovers.unused], left)
    }),
  )
})

test('fills a packet to the last byte', () => {
  const room = compoundRoom(1_400, FRAMING)
  const longest = room - 2 - ACK.length - 2
  assert.equal(ridersOf(trayOf([{ length: longest, allowance: 1 }]).addTo(ACK, room)).length, 1)
  const tooLong = trayOf([{ length: longest + 1, allowance: 1 }])
  assert.equal(tooLong.addTo(ACK, room), ACK, 'alone it is no compound')
})

test('adds at most 126 broadcasts to a message', () => {
  const tray = trayOf(Array.from({ length: 200 }, () => ({ length: 2, allowance: 1 })))
  const rides = Array.from(
    { length: 3 },
    () => ridersOf(tray.addTo(ACK, compoundRoom(9_000, FRAMING))).length,
  )
  assert.deepEqual(rides, [126, 74, 0])
})

test('sends the least sent broadcasts first', () => {
  const tray = trayOf(Array.from({ length: 3 }, () => ({ length: 50, allowance: 3 })))
  const roomForTwo = ACK.length + 2 + 2 * 52
  const rides = Array.from({ length: 4 }, () => ridersOf(tray.addTo(ACK, roomForTwo)))
  assert.deepEqual(rides, [
    [0, 1],
    [2, 0],
    [1, 2],
    [0, 1],
  ])
})

test('returns the unused sends of replaced broadcasts', () => {
  const tray = new Piggyback()
  assert.equal(tray.replace(1, new Uint8Array(0)), undefined)
  const pack = new ByteBuffer()
  addBroadcast(pack, message(0, 9), 200)
  assert.equal(tray.replace(2, pack.take()), undefined)
  assert.deepEqual(tray.replace(3, new Uint8Array(0)), { number: 2, unused: Uint8Array.of(200) })
})
