/** Deadlines of probes, also if the thread was busy. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MESSAGE } from '../../../../src/wire/message-types.ts'
import { writeAck, writeNack } from '../../../../src/wire/messages/pings.ts'
import { LoneDetector } from '../../../support/actors/detector-alone.ts'

const JUNK = Uint8Array.of(MESSAGE.user, 1)

/** A detector that has asked relays about its only peer, 10 ms before the end of the probe. */
function nearlyDone() {
  const lone = new LoneDetector({ tcpFallbackPings: false })
  lone.peers(1)
  const [{ seqNo }] = lone.nextProbe()
  lone.advance(980)
  assert.deepEqual(lone.failed, [])
  return { lone, seqNo }
}

/** One wake, after the thread was busy. */
function wakeLate(lone: LoneDetector, by: number): void {
  lone.now += by
  lone.detector.wake(lone.now)
}

test('sleeps for two seconds at most when it has nothing to do', () => {
  for (const count of [0, 3]) {
    const lone = new LoneDetector()
    lone.peers(count)
    for (let i = 0; i < 200; i++) {
      lone.advance(Math.max(0, lone.detector.wakeAt - lone.now))
      for (const { type, seqNo, to } of lone.sent())
        if (type === MESSAGE.ping) lone.receive(writeAck(seqNo, null), to.split(':')[0])
      const sleep = lone.detector.wakeAt - lone.now
      assert.ok(sleep > 0 && sleep <= 2_000, `${sleep} ms`)
    }
  }
})

test('starts the first probe after one to two intervals', () => {
  const lone = new LoneDetector()
  assert.ok(lone.detector.wakeAt >= 1_000 && lone.detector.wakeAt < 2_000)
})

test('accepts an ack behind more packets than one turn reads', () => {
  const { lone, seqNo } = nearlyDone()
  wakeLate(lone, 100)
  for (let turn = 0; turn < 10; turn++) {
    for (let i = 0; i < 32; i++) lone.receive(JUNK)
    wakeLate(lone, 1)
    assert.ok(lone.detector.wakeAt <= lone.now, 'it looks again at once')
  }
  lone.receive(writeAck(seqNo, null))
  lone.advance(500)
  assert.deepEqual(lone.failed, [])
  assert.equal(lone.stats()['probe.acked-direct'], 1)
})

test('delays a result by probeTimeout at most in a flood of packets', () => {
  const { lone } = nearlyDone()
  wakeLate(lone, 100)
  for (let waited = 0; waited < 500; waited += 10) {
    for (let i = 0; i < 32; i++) lone.receive(JUNK)
    wakeLate(lone, 10)
    assert.equal(lone.failed.length, waited < 490 ? 0 : 1)
  }
})

test('asks no relays while the ack waits in the socket', () => {
  const lone = new LoneDetector()
  lone.peers(4)
  const [{ seqNo, to }] = lone.nextProbe()
  wakeLate(lone, 700)
  lone.receive(writeAck(seqNo, null), to.split(':')[0])
  lone.detector.wake(lone.now)
  assert.deepEqual(lone.sent(), [])
})

test('makes up for one tick after a long probe', () => {
  const lone = new LoneDetector({ tcpFallbackPings: false })
  for (let i = 0; i < 3; i++) lone.mail({ type: 'refuted' })
  lone.peers(1)
  lone.nextProbe()
  lone.advance(3_900)
  assert.equal(lone.failed.length, 0, 'four intervals at health 3')
  lone.packets.length = 0
  lone.advance(110)
  const [{ seqNo }] = lone.sent()
  assert.deepEqual([lone.failed.length, lone.stats()['probe.started']], [1, 2])
  lone.receive(writeAck(seqNo, null))
  lone.advance(900)
  assert.equal(lone.stats()['probe.started'], 2)
})

test('ends a probe without a result when the peer leaves', () => {
  const lone = new LoneDetector()
  lone.peer(1, 'alive', { instance: 2 })
  lone.nextProbe()
  lone.peer(1, 'gone', { instance: 1 })
  assert.equal(lone.stats()['ring.peers'], 1)
  lone.advance(1_100)
  assert.deepEqual(lone.failed, [{ type: 'probe-failed', row: 1, instance: 2, incarnation: 5 }])
  lone.nextProbe()
  const before = [lone.failed.length, lone.health]
  lone.peer(1, 'gone', { instance: 2 })
  lone.advance(20_000)
  assert.deepEqual([lone.failed.length, lone.health], before)
})

test('reports a peer whose ping could not be sent', () => {
  const lone = new LoneDetector({ tcpFallbackPings: false })
  lone.peers(1)
  const [{ seqNo }] = lone.nextProbe()
  lone.mail({ type: 'unsent', seqNo })
  lone.mail({ type: 'unsent', seqNo: seqNo + 1 })
  lone.advance(1_010)
  assert.deepEqual([lone.failed.length, lone.health], [1, 1])
})

test('counts no more nacks than relays', () => {
  const { lone, seqNo } = nearlyDone()
  for (let i = 0; i < 100; i++) lone.receive(writeNack(seqNo))
  lone.receive(writeNack(seqNo + 1))
  lone.receive(writeAck(seqNo + 1, null))
  lone.advance(40)
  assert.equal(lone.health, 1, 'no nack was expected of anybody')
  assert.deepEqual([lone.stats()['nack.stray'], lone.stats()['ack.stray']], [1, 1])
})

/** The time that the probe of a silent peer takes if each turn is this late. */
function failedProbeMs(lateMs: number): number {
  const lone = new LoneDetector({ tcpFallbackPings: false, indirectChecks: 0 })
  lone.peers(99)
  const startedAt = lone.detector.wakeAt
  while (lone.failed.length === 0 && lone.now < 60_000)
    wakeLate(lone, Math.max(0, lone.detector.wakeAt - lone.now) + lateMs)
  return lone.now - startedAt
}

test('waits longer for an ack while its own timers run late', () => {
  const [punctualMs, lateMs] = [failedProbeMs(40), failedProbeMs(200)]
  assert.ok(punctualMs < 1_200 && lateMs > 3_000, `${punctualMs} ms and ${lateMs} ms`)
})

for (const [members, slackMs] of [
  [4, 8],
  [20, 200],
  [50, 1_250],
  [100, 5_000],
  [200, 5_000],
])
  test(`allows a round trip at most ${slackMs} ms more among ${members} members`, () => {
    const lone = new LoneDetector()
    lone.peers(members - 1)
    wakeLate(lone, lone.detector.wakeAt - lone.now + 2_500)
    assert.equal(lone.stats()['extra-wait'], slackMs)
  })

test('ends a probe at most 15 intervals and three turns later, however late its turns are', () => {
  const tookMs = failedProbeMs(2_500)
  assert.ok(tookMs <= 16_000 + 3 * 2_500, `${tookMs} ms`)
})

for (const [peers, roundTripMs, isLate] of [
  [40, 400, false],
  [40, 700, true],
  [32, 700, false],
] as const)
  test(`waits ${isLate ? 'longer' : 'as usual'} after one of ${peers} peers has taken ${roundTripMs} ms for its ack`, () => {
    const lone = new LoneDetector({ tcpFallbackPings: false })
    lone.peers(peers)
    const [{ seqNo, to }] = lone.nextProbe()
    lone.advance(roundTripMs)
    lone.receive(writeAck(seqNo, null), to.split(':')[0])
    assert.equal(lone.stats()['extra-wait'] > 0, isLate)
  })
