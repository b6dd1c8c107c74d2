/** The roll call, its verdicts, and how they are revoked. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { PingTarget } from '../../../../src/mail/mail.ts'
import { alive, dead, LoneGossip, leaveIntent } from '../../../support/actors/gossip-alone.ts'

const entry = (row: number, incarnation = 1) => alive({ incarnation, name: `m${row}`, port: 8_000 + row })

/** Peers in the rows from 1 to `count`. */
function cluster(count: number, pushPullInterval = 0): LoneGossip {
  const lone = new LoneGossip({ pushPullInterval, reconnectInterval: 0 })
  lone.receive(...Array.from({ length: count }, (_, i) => entry(i + 1)))
  lone.advance(10_000)
  lone.newEvents()
  return lone
}

function silence(lone: LoneGossip): LoneGossip {
  lone.gossip.receive({ type: 'relays-silent' }, lone.now)
  return lone
}

function ack(
  lone: LoneGossip,
  { row, instance }: Pick<PingTarget, 'row' | 'instance'>,
  isDirect = true,
): void {
  lone.gossip.receive({ type: 'member-acked', row, instance, isDirect }, lone.now)
}

/** Lets time pass, acknowledges the calls of the chosen rows, and returns all calls. */
function run(lone: LoneGossip, ms: number, responds: (row: number) => boolean = () => false): PingTarget[] {
  const all: PingTarget[] = []
  for (let passed = 0; passed < ms; passed += 250) {
    lone.advance(250)
    const calls = lone.toDetector
      .splice(0)
      .flatMap((mail) => (mail.type === 'ping-members' ? mail.targets : []))
    assert.ok(calls.length <= 2 * 64)
    for (const call of calls) if (responds(call.row)) ack(lone, call)
    all.push(...calls)
  }
  return all
}

const failed = (lone: LoneGossip) => lone.stats().failed

test('calls each silent member eight times after the sample, once also over TCP', () => {
  const lone = silence(cluster(999))
  const sample = run(lone, 3_750)
  assert.deepEqual([sample.length, new Set(sample.map(({ row }) => row)).size], [64, 16])
  assert.equal(sample.filter(({ overTcp }) => overTcp).length, 16)
  const calls = run(lone, 40_000)
  assert.deepEqual([calls.length, calls.filter(({ overTcp }) => overTcp).length], [8 * 999, 999])
  assert.equal(failed(lone), 0)
  run(lone, 500)
  assert.equal(failed(lone), 999)
})

test('ends when over a quarter have responded, and pauses for five intervals', () => {
  const lone = silence(cluster(100))
  assert.equal(run(lone, 2_000, () => true).length, 8)
  assert.deepEqual(run(silence(lone), 4_000), [])
  assert.notDeepEqual(run(silence(lone), 500), [])
})

test('exchanges state when the members respond again, at most three times in a period', () => {
  const lone = cluster(9, 90_000)
  // The push/pull after the joins is repeated while it fails.
  while (lone.answerPings().length > 0) lone.advance(1_000)
  const dialsAfterOutage = (ms: number) => {
    lone.dialled.length = 0
    run(silence(lone), ms, () => true)
    return lone.dialled.length
  }
  assert.deepEqual([6_000, 6_000, 6_000, 6_000].map(dialsAfterOutage), [1, 1, 1, 0])
})

test('has no roll call among three members, and one at a time among four', () => {
  assert.deepEqual(run(silence(cluster(2)), 5_000), [])
  const lone = silence(cluster(3))
  run(lone, 20_000)
  run(silence(lone), 12_500)
  assert.equal(failed(lone), 3)
})

test('spares members that respond or refute, and uses direct responders as relays', () => {
  const lone = silence(cluster(15))
  ack(lone, { row: 1, instance: 1 })
  ack(lone, { row: 2, instance: 1 }, false)
  ack(lone, { row: 3, instance: 99 })
  lone.receive(entry(4, 2))
  const relays = new Set(run(lone, 35_000).map(({ relay }) => relay?.port))
  assert.deepEqual(relays, new Set([undefined, 8_001]))
  assert.equal(failed(lone), 12)
  assert.ok(lone.events.includes('failed m3 failed'))
})

test('goes on until two rounds have brought no ack', () => {
  const lone = silence(cluster(9))
  run(lone, 31_000)
  ack(lone, { row: 1, instance: 1 })
  run(lone, 7_000)
  assert.equal(failed(lone), 0)
  run(lone, 1_500)
  assert.equal(failed(lone), 8)
})

const INTERRUPTIONS: Record<string, (lone: LoneGossip) => void> = {
  'was suspended': (lone) => {
    lone.now += 4_000
  },
  'is muted': (lone) => {
    lone.gossip.context.self.isMuted = true
  },
  'has left': (lone) => {
    lone.gossip.context.self.phase = 'left'
  },
}

for (const [what, interrupt] of Object.entries(INTERRUPTIONS))
  test(`has no verdict if this node ${what}`, () => {
    const lone = silence(cluster(9))
    run(lone, 26_000)
    interrupt(lone)
    run(lone, 10_000)
    assert.equal(failed(lone), 0)
  })

test('spreads a suspicion that times out only if a member has responded', () => {
  for (const responds of [false, true]) {
    const lone = silence(cluster(9))
    lone.gossip.receive({ type: 'probe-failed', row: 1, instance: 1, incarnation: 1 }, lone.now)
    if (responds) ack(lone, { row: 2, instance: 1 })
    lone.advance(26_000)
    assert.deepEqual([failed(lone), lone.hasGossiped(dead('m1', 1, 'self'))], [1, responds])
  }
})

/** All nine peers have just failed. */
function alone(): LoneGossip {
  const lone = silence(cluster(9))
  run(lone, 32_250)
  assert.equal(failed(lone), 9)
  lone.dialled.length = 0
  return lone
}

test('calls failed members in turn, ever more rarely, and not after ten minutes', () => {
  const lone = alone()
  lone.receive(leaveIntent('m1', 5), entry(2, 2))
  const rows = run(lone, 3_000).map(({ row }) => row)
  assert.deepEqual([rows.length, new Set(rows)], [9, new Set([3, 4, 5, 6, 7, 8, 9])])
  assert.ok(run(lone, 600_000).length < 300)
  assert.deepEqual(run(lone, 100_000), [])
})

test('dials one member after acks, and lists the responders again only if that fails', () => {
  const lone = alone()
  run(lone, 2_000, () => true)
  assert.deepEqual([lone.dialled.length, failed(lone)], [1, 9])
  lone.answerPings()
  const { members, self } = lone.gossip.context
  assert.ok(run(lone, 3_000, (row) => row !== 9).length < 20)
  assert.deepEqual([failed(lone), members.incarnation.get(self.row)], [1, 2])
})
