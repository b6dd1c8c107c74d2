/**
 * Inbound streams are limited in total and by source address. A new stream closes an old one
 * instead of being refused.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  MAX_INBOUND_STREAMS,
  MAX_STREAMS_PER_SOURCE,
  streamToClose,
} from '../../../../src/gossip/streams/stream-limits.ts'
import type { ToGossip } from '../../../../src/mail/mail.ts'
import { encodeTree } from '../../../../src/wire/trees/encode.ts'
import { LoneGossip } from '../../../support/actors/gossip-alone.ts'

const stream = (ip: string, received = 0, isSettled = false) => ({ ip, received, isSettled, isOver: false })

test('closes a silent stream first, then an unfinished one, then the oldest', () => {
  const many = Array.from({ length: MAX_STREAMS_PER_SOURCE }, () => stream('a', 5, true))
  const others = [stream('b'), stream('c', 3)]
  assert.equal(streamToClose([...others, ...many.slice(1)], 'a'), undefined)
  assert.equal(streamToClose([...others, ...many], 'd'), undefined)
  assert.equal(streamToClose([...others, ...many], 'a')?.stream, many[0])
  const dripping = stream('a', 1)
  const silent = stream('a')
  assert.equal(streamToClose([...many.slice(1), dripping], 'a')?.stream, dripping)
  assert.equal(streamToClose([...many.slice(2), dripping, silent], 'a')?.stream, silent)
  assert.equal(streamToClose([...many.slice(2), dripping, silent], 'a')?.counter, 'drop.stream-source-full')
  const all = Array.from({ length: MAX_INBOUND_STREAMS }, (_, i) => stream(`10.0.0.${i % 250}`, 1))
  assert.equal(streamToClose(all, 'z')?.stream, all[0])
  assert.equal(streamToClose(all, 'z')?.counter, 'drop.stream-full')
})

test('closes finished streams before any other, without a drop', () => {
  const many = Array.from({ length: MAX_STREAMS_PER_SOURCE - 2 }, () => stream('a', 5, true))
  const over = { ...stream('a', 5, true), isOver: true }
  const full = streamToClose([stream('a'), ...many, over], 'a')
  assert.equal(full?.stream, over)
  assert.equal(full?.counter, 'streams.over')
})

test('serves every member that joins from one crowded address', () => {
  const lone = new LoneGossip()
  const hear = (mail: ToGossip) => lone.gossip.receive(mail, lone.now)
  const ip = '10.0.0.1'
  const ping = encodeTree({ type: 'message', name: 'ping', fields: { Node: 'self', SeqNo: 7 } })
  const answered = (id: number) => {
    hear({ type: 'stream-accepted', stream: id, ip, port: 1 })
    hear({ type: 'stream-data', stream: id, bytes: ping })
    hear({ type: 'stream-closed', stream: id, error: '' })
  }
  for (let id = 1; id <= 2 * MAX_STREAMS_PER_SOURCE; id++) answered(id)
  const patient = 10_000
  hear({ type: 'stream-accepted', stream: patient, ip, port: 1 })
  for (let id = 1_001; id <= 1_000 + 2 * MAX_STREAMS_PER_SOURCE; id++) answered(id)
  hear({ type: 'stream-data', stream: patient, bytes: ping })
  assert.equal(lone.written.get(patient)?.length, 1)
  assert.equal(lone.stats()['drop.stream-source-full'] ?? 0, 0)
  assert.equal(lone.stats().streams, MAX_STREAMS_PER_SOURCE)
})

test('answers a push/pull beside 10,000 silent connections', () => {
  const lone = new LoneGossip()
  const accept = (id: number, ip: string) =>
    lone.gossip.receive({ type: 'stream-accepted', stream: id, ip, port: 1 }, lone.now)
  const ping = encodeTree({ type: 'message', name: 'ping', fields: { Node: 'self', SeqNo: 7 } })
  for (let i = 1; i <= 10_000; i++) accept(i, i % 2 === 0 ? '10.0.0.1' : `10.1.${i % 7}.${i % 200}`)
  assert.equal(lone.stats().streams, MAX_INBOUND_STREAMS)
  accept(10_001, '10.0.0.1')
  for (let i = 10_002; i <= 10_050; i++) accept(i, '10.0.0.1')
  lone.gossip.receive({ type: 'stream-data', stream: 10_001, bytes: ping }, lone.now)
  assert.equal(lone.written.get(10_001)?.length, 1)
  const { streams, 'drop.stream-full': full, 'drop.stream-source-full': source } = lone.stats()
  assert.equal(streams, MAX_INBOUND_STREAMS)
  assert.equal(full + source, 10_050 - MAX_INBOUND_STREAMS)
  assert.ok(full > 0 && source > 0, `${full} ${source}`)
  lone.advance(60_000)
  assert.equal(lone.stats().streams, 0)
})
