/**
 * Packets that other nodes can make this node send to a third one. They are few and small, and go
 * to unicast addresses only.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MAX_REDIRECTED_ACKS } from '../../../src/detector/packet-filter.ts'
import { MAX_INDIRECT_PINGS } from '../../../src/detector/probe/indirect-pings.ts'
import { encodeTree } from '../../../src/wire/trees/encode.ts'
import { LoneDetector } from '../../support/actors/detector-alone.ts'

const ping = (SeqNo: number, SourceAddr: number[], SourcePort = 9) =>
  encodeTree({
    type: 'message',
    name: 'ping',
    fields: { Node: 'self', SeqNo, SourceAddr: Uint8Array.from(SourceAddr), SourceNode: 'x', SourcePort },
  })
const relay = (SeqNo: number, Target: number[]) =>
  encodeTree({
    type: 'message',
    name: 'indirectPing',
    fields: { Nack: true, Node: 'x', Port: 9, SeqNo, Target: Uint8Array.from(Target) },
  })

test('limits acks to addresses that the ping did not come from', () => {
  const lone = new LoneDetector()
  lone.now = 5_000
  for (let i = 0; i < 1_000; i++) lone.receive(ping(i, [10, 9, 9, 9]), '10.0.0.1')
  assert.equal(lone.sent().filter(({ to }) => to === '10.9.9.9:9').length, MAX_REDIRECTED_ACKS)
  assert.equal(lone.stats()['drop.reflection'], 1_000 - MAX_REDIRECTED_ACKS)
  for (let i = 0; i < 1_000; i++) lone.receive(ping(i, [10, 0, 0, 1]), '10.0.0.1')
  assert.equal(lone.sent().filter(({ to }) => to === '10.0.0.1:9').length, 1_000)
  // A tenth of a second later, a tenth as many may go.
  lone.now += 100
  for (let i = 0; i < 1_000; i++) lone.receive(ping(i, [10, 9, 9, 9]), '10.0.0.1')
  const { length } = lone.sent().filter(({ to }) => to === '10.9.9.9:9')
  assert.ok(length > 0 && length <= MAX_REDIRECTED_ACKS / 10, `${length}`)
})

test('sends packets to unicast addresses only', () => {
  const nowhere = [
    [224, 0, 0, 1],
    [239, 255, 255, 250],
    [255, 255, 255, 255],
    [0, 0, 0, 0],
    [0xff, 2, ...new Array<number>(13).fill(0), 1],
    new Array<number>(16).fill(0),
    [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, 224, 0, 0, 1],
  ]
  const lone = new LoneDetector()
  for (const [i, address] of nowhere.entries()) {
    lone.receive(ping(i, address))
    lone.receive(relay(i, address))
  }
  assert.deepEqual(lone.sent(), [])
  assert.equal(lone.stats()['drop.destination'], 2 * nowhere.length)
})

test('limits pings for others', () => {
  const lone = new LoneDetector()
  for (let i = 0; i < 3_000; i++) lone.receive(relay(i, [10, 9, 9, 9]))
  assert.equal(lone.sent().filter(({ to }) => to === '10.9.9.9:9').length, MAX_INDIRECT_PINGS)
  const stats = lone.stats()
  assert.equal(stats['drop.relay-full'], 3_000 - MAX_INDIRECT_PINGS)
  lone.advance(5_000)
  assert.equal(lone.stats()['relay.pending'], 0)
})
