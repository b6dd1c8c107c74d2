/** Coordinates in the acks of this node and of its peers. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { originOf, VIVALDI } from '../../../../src/util/coordinate.ts'
import { Counters } from '../../../../src/util/counters.ts'
import { PacketReader } from '../../../../src/wire/framing/packet.ts'
import { MESSAGE } from '../../../../src/wire/message-types.ts'
import { readCoordinate, writeCoordinate } from '../../../../src/wire/messages/coordinate.ts'
import { readAck, writeAck, writePing } from '../../../../src/wire/messages/pings.ts'
import { LoneDetector } from '../../../support/actors/detector-alone.ts'
import { World } from '../../../support/simulated/simulator.ts'
import { utf8 } from '../../../support/text.ts'

const COORDINATE = { vector: [0.01, 0, 0, 0, 0, 0, 0, 0], error: 0.5, adjustment: 0, height: 1e-5 }

/** The payload of the ack that a ping gets now. */
function ackedPayload(lone: LoneDetector): Uint8Array | null | undefined {
  lone.packets.length = 0
  const source = { sourceAddress: null, sourcePort: 0, sourceNode: new Uint8Array(0) }
  lone.receive(writePing({ seqNo: 1, node: utf8('self'), ...source }), '10.0.0.50')
  let payload: Uint8Array | null | undefined
  const framing = { compression: false, label: new Uint8Array(0) }
  const packetReader = new PacketReader(framing, new Counters(), (type, bytes, start, end) => {
    if (type === MESSAGE.ack) payload = readAck(bytes, start, end)?.payload
  })
  for (const { packet } of lone.packets.splice(0)) packetReader.read(packet)
  return payload
}

/** Answers the next probe with this payload, after so many milliseconds. */
function answer(lone: LoneDetector, payload: Uint8Array | null, after = 5): void {
  const [{ seqNo, to }] = lone.nextProbe()
  lone.advance(after)
  lone.receive(writeAck(seqNo, payload), to.split(':')[0])
}

test('sends its coordinate in acks, and moves it by those of peers', () => {
  const lone = new LoneDetector()
  lone.peers(1)
  const fresh = ackedPayload(lone)
  assert.deepEqual(fresh && readCoordinate(fresh, 8), originOf(VIVALDI))
  answer(lone, writeCoordinate(COORDINATE))
  const moved = ackedPayload(lone)
  assert.notDeepEqual(moved, fresh)
  assert.equal(moved, ackedPayload(lone) && moved, 'and is encoded once')
  assert.equal(lone.stats().coordinates, 1)
})

test('counts refused payloads by their reason', () => {
  const bad: [Uint8Array, string][] = [
    [writeCoordinate({ ...COORDINATE, error: Number.NaN }), 'range'],
    [writeCoordinate({ ...COORDINATE, height: Number.POSITIVE_INFINITY }), 'range'],
    [writeCoordinate({ ...COORDINATE, adjustment: 1e308 }), 'range'],
    [writeCoordinate({ ...COORDINATE, vector: [1, 2] }), 'dimensions'],
    [Uint8Array.of(9, ...writeCoordinate(COORDINATE).slice(1)), 'version'],
    [Uint8Array.of(1, 0xc1), 'malformed'],
  ]
  for (const [payload, reason] of bad) {
    const lone = new LoneDetector()
    lone.peers(1)
    const before = ackedPayload(lone)
    answer(lone, payload)
    assert.deepEqual(ackedPayload(lone), before)
    const stats = lone.stats()
    assert.deepEqual(
      [stats[`drop.coordinate-${reason}`], stats['serf.coordinate.rejected'], stats.coordinates],
      [1, 1, 0],
    )
    assert.equal(stats['probe.acked-direct'], 1, 'the ack itself counts')
  }
})

test('ignores acks without a coordinate', () => {
  const lone = new LoneDetector({ coordinates: false })
  lone.peers(1)
  assert.equal(ackedPayload(lone), null)
  answer(lone, writeCoordinate(COORDINATE))
  assert.equal(lone.stats().coordinates, undefined)
  const other = new LoneDetector()
  other.peers(1)
  answer(other, new Uint8Array(0))
  answer(other, null)
  assert.deepEqual([other.stats().coordinates, other.stats()['serf.coordinate.rejected']], [0, undefined])
})

test('forgets the coordinate of a peer with its member', () => {
  const lone = new LoneDetector({ tcpFallbackPings: false })
  lone.peers(1)
  answer(lone, writeCoordinate(COORDINATE), 700)
  assert.equal(lone.stats().coordinates, 0, 'the ping had been given up for the relays')
  answer(lone, writeCoordinate(COORDINATE))
  lone.peer(1, 'gone')
  assert.deepEqual(
    [lone.stats().coordinates, lone.stats()['paths.known']],
    [1, 1],
    'a failed member is still one',
  )
  lone.peer(1, 'forgotten')
  assert.deepEqual([lone.stats().coordinates, lone.stats()['paths.known']], [0, 0])
  lone.peer(1, 'alive', { instance: 2 })
  answer(lone, writeCoordinate(COORDINATE))
  lone.peer(1, 'alive', { instance: 3 })
  assert.equal(lone.stats().coordinates, 0, 'somebody else lives in its row')
})

test('estimates the round trips of a cluster', () => {
  const world = new World({ seed: 3, options: { probeInterval: 200, probeTimeout: 100 } })
  const nodes = world.pool(4)
  world.run(120_000)
  const [one, two] = nodes
  const reply = one.askDetector({ type: 'distances', from: one.name, names: [two.name, 'nobody'] })
  world.run(100)
  assert.ok(reply.outcome?.ok)
  const [rtt, unknown] = reply.outcome.ok ? Object.values(Object(reply.outcome.value)) : []
  assert.ok(Number(rtt) > 0.05 && Number(rtt) < 50, `${rtt} ms`)
  assert.equal(unknown, null)
})
