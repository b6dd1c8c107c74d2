/** The ping over TCP of a probe: which answers count, and what is left behind. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { compress } from '../../../../src/wire/framing/lzw.ts'
import { wrapCompressed } from '../../../../src/wire/framing/packet.ts'
import { StreamReader } from '../../../../src/wire/framing/stream-reader.ts'
import { writeAck } from '../../../../src/wire/messages/pings.ts'
import { LoneDetector } from '../../../support/actors/detector-alone.ts'

test('aborts a TCP response that decompresses without bound', (t) => {
  const lone = new LoneDetector()
  lone.peers(1)
  const [{ seqNo }] = lone.nextProbe()
  lone.advance(510)
  const bomb = wrapCompressed(compress(new Uint8Array(8 * 1024 * 1024)))
  assert.ok(bomb.length < 64 * 1024)
  const { mock } = t.mock.method(StreamReader.prototype, 'step')
  lone.mail({ type: 'ping-stream-data', seqNo, bytes: bomb })
  assert.ok(mock.callCount() <= 4, `${mock.callCount()} slices in one turn`)
  assert.ok(lone.closed.includes(seqNo))
  lone.advance(600)
  assert.equal(lone.failed.length, 1)
})

test('reads an answer over TCP byte by byte', () => {
  const lone = new LoneDetector()
  lone.peers(1)
  const [{ seqNo }] = lone.nextProbe()
  lone.advance(510)
  const answer = wrapCompressed(compress(writeAck(seqNo, null)))
  for (let end = 1; end <= answer.length; end++)
    lone.mail({ type: 'ping-stream-data', seqNo, bytes: answer.slice(0, end) })
  lone.mail({ type: 'ping-stream-failed', isRefused: false, seqNo })
  lone.advance(600)
  assert.deepEqual(lone.failed, [])
})

test('closes the TCP connection of each probe', () => {
  const lone = new LoneDetector()
  lone.peers(1)
  lone.advance(30_000)
  const { dialled, closed } = lone
  assert.ok(dialled.length > 3)
  const finished = dialled.map(({ seqNo }) => seqNo).slice(0, -1)
  assert.ok(finished.every((seqNo) => closed.includes(seqNo)))
})

test('leaves nothing behind after 10,000 probes that only TCP answers', () => {
  const lone = new LoneDetector({ probeInterval: 100, probeTimeout: 30 })
  lone.peers(3)
  const settled = () =>
    ['relay.pending', 'ping.pending', 'paths.known', 'ring.size'].map((name) => lone.stats()[name])
  let before: unknown
  let dialled = 0
  while (dialled < 10_000) {
    lone.advance(10)
    for (const { seqNo } of lone.dialled.splice(0)) {
      dialled += 1
      lone.mail({ type: 'ping-stream-data', seqNo, bytes: writeAck(seqNo, null) })
    }
    // These lists belong to the test, not to the detector.
    for (const list of [lone.packets, lone.toGossip, lone.answers]) list.length = 0
    if (dialled < 100) before = settled()
  }
  lone.advance(90)
  assert.deepEqual(settled(), before)
  assert.equal(lone.stats()['probe.acked-stream'], dialled)
  assert.equal(new Set(lone.closed).size, dialled, 'a stream was left open')
})
