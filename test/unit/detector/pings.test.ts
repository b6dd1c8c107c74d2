/** Sequence numbers of pings, and the pings of `cluster.ping()`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SequenceNumbers } from '../../../src/detector/pings.ts'
import { SeededRandom } from '../../../src/util/random.ts'
import { writeAck } from '../../../src/wire/messages/pings.ts'
import { LoneDetector } from '../../support/actors/detector-alone.ts'

test('numbers pings from a random start, without 0', () => {
  const first = (seed: number) => new SequenceNumbers(new SeededRandom(seed)).next()
  assert.notEqual(first(1), first(2))
  const last = new SequenceNumbers({ next: () => 0.5, below: () => 0xffff_fffe })
  assert.deepEqual([last.next(), last.next(), last.next()], [0xffff_ffff, 1, 2])
})

test('answers cluster.ping() with the round trip or an error', () => {
  const lone = new LoneDetector()
  const target = { type: 'ping', name: 'p7', ip: '10.0.0.7', port: 7946 } as const
  lone.command(target)
  const [{ seqNo, to }] = lone.sent()
  assert.equal(to, '10.0.0.7:7946')
  lone.advance(42)
  lone.receive(writeAck(seqNo, null), '10.0.0.7')
  assert.deepEqual(lone.answers.at(-1), { ok: true, value: { rtt: 42 }, after: 0 })
  lone.command(target)
  lone.advance(600)
  const failed = lone.answers.at(-1)
  assert.equal(failed?.ok === false && failed.error.code, 'ERR_NO_RESPONSE')
  lone.command(target)
  const [, refused] = [0, lone.sent().at(-1)?.seqNo ?? 0]
  lone.mail({ type: 'unsent', seqNo: refused })
  assert.equal(lone.answers.at(-1)?.ok, false)
  assert.deepEqual([lone.failed, lone.health, lone.stats()['ping.pending']], [[], 0, 0])
  for (let i = 0; i < 300; i++) lone.command(target)
  assert.equal(lone.stats()['ping.pending'], 256)
})

test('starts the numbers of probes at random', () => {
  const firsts = [1, 2, 3].map((seed) => {
    const lone = new LoneDetector({}, 'begun', seed)
    lone.peers(1)
    return lone.nextProbe()[0].seqNo
  })
  assert.equal(new Set(firsts).size, 3)
  assert.ok(firsts.some((seqNo) => seqNo > 2 ** 20))
})
