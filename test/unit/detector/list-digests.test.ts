/** The digests in pings and acks, and the probes of members that a peer does not list. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EMPTY } from '../../../src/util/bytes.ts'
import { readAck, writeAck, writePing } from '../../../src/wire/messages/pings.ts'
import { LoneDetector } from '../../support/actors/detector-alone.ts'
import { utf8 } from '../../support/text.ts'

const OWN_DIGEST = 0xf000_0001

function detectorWith(peers: number): LoneDetector {
  const lone = new LoneDetector({ udpBufferSize: 576 })
  lone.peers(peers)
  lone.mail({ type: 'peers', bytes: EMPTY, expected: 0, digest: OWN_DIGEST })
  return lone
}

const pingWith = (digest?: number) =>
  writePing({
    seqNo: 1,
    node: utf8('self'),
    sourceAddress: null,
    sourcePort: 0,
    sourceNode: utf8('p1'),
    digest,
  })
const reportsOf = (lone: LoneDetector) =>
  lone.toGossip.flatMap((mail) => (mail.type === 'list-compared' ? [mail.difference] : []))

test('acknowledges with its digest only a ping that has one', () => {
  const lone = detectorWith(1)
  lone.receive(pingWith(5))
  lone.receive(pingWith())
  const digests = lone.packets.map(({ packet }) => readAck(packet, 1, packet.length)?.digest)
  assert.deepEqual(digests, [OWN_DIGEST, undefined])
})

test('reports each difference, and only the first agreement after one', () => {
  const lone = detectorWith(1)
  for (const digest of [OWN_DIGEST, undefined, 1, 1, OWN_DIGEST, OWN_DIGEST]) lone.receive(pingWith(digest))
  assert.deepEqual(reportsOf(lone), [0xf000_0000, 0xf000_0000, 0])
})

test('limits its reports in a flood of pings', () => {
  const lone = detectorWith(1)
  for (let digest = 1; digest < 1_000; digest++) lone.receive(pingWith(digest))
  assert.equal(reportsOf(lone).length, 20)
})

test('leaves the digest out of a probe that would not fit with it', () => {
  const digests = new Set<number | undefined>()
  for (let length = 485; length <= 504; length++) {
    const lone = detectorWith(1)
    lone.mail({
      type: 'self',
      self: { name: 'n'.repeat(length), ip: '10.0.0.99', port: 7946, bindPort: 7946 },
    })
    digests.add(lone.nextProbe()[0].ping?.digest)
    assert.equal(lone.stats()['drop.packet-too-large'], undefined)
  }
  assert.deepEqual([...digests], [OWN_DIGEST, undefined])
})

test('probes an unlisted member next only if it does not respond to a ping', () => {
  const lone = detectorWith(100)
  lone.mail({ type: 'probe-soon', peers: [7, 8].map((row) => ({ row, instance: 1 })) })
  lone.receive(writeAck(lone.sent()[1].seqNo, null), '10.0.0.8')
  assert.equal(lone.nextProbe()[0].to, '10.0.0.7:7946')
})
