/** Dead messages of other members: which are believed at once, and which after a check. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MESSAGE } from '../../../../src/wire/message-types.ts'
import { EVIDENCE, writeSuspect } from '../../../../src/wire/messages/claim.ts'
import { Writer } from '../../../../src/wire/msgpack/writer.ts'
import {
  alive,
  dead,
  LoneGossip,
  leaveIntent,
  oldVerdict,
  suspect,
} from '../../../support/actors/gossip-alone.ts'
import { utf8 } from '../../../support/text.ts'

const REPORT = dead('peer', 5, 'other')
const FAILED = ['failed peer failed']

function cluster(): LoneGossip {
  const lone = new LoneGossip()
  lone.confirmsDeaths = false
  lone.receive(alive({ incarnation: 5, name: 'peer' }), alive({ incarnation: 1, name: 'other', port: 7_001 }))
  lone.advance(3_000)
  lone.newEvents()
  lone.toDetector.length = 0
  return lone
}

function earlyDeath(witness = 'third'): Uint8Array {
  const writer = new Writer()
  const evidence = { kind: EVIDENCE.connection, witness: utf8(witness) }
  writeSuspect(writer, MESSAGE.dead, { incarnation: 5, name: utf8('peer'), from: utf8('other'), evidence })
  return writer.copy()
}

test('only suspects a member that is reported dead and answers', () => {
  const lone = cluster()
  lone.receive(REPORT)
  lone.answerChecks('alive')
  lone.advance(1_000)
  assert.deepEqual(lone.events, [])
  assert.ok(lone.hasGossiped(suspect('peer', 5, 'other')) && !lone.hasGossiped(REPORT))
  assert.equal(lone.stats()['deaths.disproved'], 1)
})

test('accepts a report after probeTimeout without an ack, however often it is repeated', () => {
  const lone = cluster()
  lone.receive(REPORT)
  lone.advance(480)
  lone.receive(REPORT)
  assert.deepEqual(lone.events, [])
  assert.equal(lone.toDetector.filter(({ type }) => type === 'check').length, 1)
  lone.advance(10)
  assert.deepEqual(lone.events, FAILED)
  lone.advance(400)
  assert.ok(lone.hasGossiped(REPORT))
})

test('reads the ack before it accepts a report, however long its own thread was blocked', () => {
  const lone = cluster()
  lone.receive(REPORT)
  lone.wakeLate(60_000)
  lone.answerChecks('alive')
  assert.deepEqual(lone.events, [])
})

test('drops a report that is refuted while it waits, and keeps a newer one', () => {
  for (const [later, events] of [
    [[], []],
    [[dead('peer', 6, 'other')], FAILED],
  ] as const) {
    const lone = cluster()
    lone.receive(REPORT, alive({ incarnation: 6, name: 'peer' }), ...later)
    lone.advance(1_000)
    assert.deepEqual(lone.events, ['change peer alive', ...events])
  }
})

test('believes a report at once if its own pings got no answer either', () => {
  const lone = cluster()
  lone.receive(suspect('peer', 5, 'other'))
  lone.advance(3_000)
  lone.receive(REPORT)
  assert.deepEqual(lone.events, FAILED)
})

test('believes the end of a process at once, unless another one has its name', () => {
  const [plain, contested] = [cluster(), cluster()]
  contested.receive(alive({ incarnation: 5, name: 'peer', address: [127, 0, 0, 9] }))
  for (const lone of [plain, contested]) lone.receive(earlyDeath())
  assert.deepEqual([plain.events, contested.events], [FAILED, []])
})

const checks = (lone: LoneGossip) => lone.toDetector.filter(({ type }) => type === 'check').length

test('checks a verdict that has no witness', () => {
  const lone = cluster()
  lone.receive(earlyDeath(''))
  lone.answerChecks('alive')
  assert.deepEqual(lone.events, [])
})

test('needs no check for a report about this node, an unknown member, an old incarnation or a leave', () => {
  for (const messages of [
    [dead('self', 1, 'other')],
    [dead('stranger', 1, 'other')],
    [dead('peer', 4, 'other')],
    [dead('peer', 5, 'peer')],
    [leaveIntent('peer', 50), REPORT],
  ]) {
    const lone = cluster()
    lone.receive(...messages)
    assert.equal(checks(lone), 0)
  }
})

test('does not keep a report that is longer than a packet', () => {
  const lone = cluster()
  lone.receive(dead('peer', 5, 'x'.repeat(2_000)))
  assert.equal(checks(lone), 0)
})

test('keeps the newer of two reports', () => {
  const lone = cluster()
  lone.receive(dead('peer', 7, 'other'), REPORT, alive({ incarnation: 6, name: 'peer' }))
  lone.answerChecks('refused')
  assert.ok(lone.events.includes(FAILED[0]))
})

test('applies a waiting report before a leave intent, as Serf would have', () => {
  const lone = cluster()
  lone.receive(REPORT, leaveIntent('peer', 50))
  assert.deepEqual(lone.events, [...FAILED, 'leave peer left'])
})

for (const [how, before] of [
  ['the report', []],
  ['a suspicion', [suspect('peer', 5, 'other')]],
] as const)
  test(`checks the end of a process whose incarnation only ${how} has shown`, () => {
    const lone = new LoneGossip()
    lone.confirmsDeaths = false
    lone.receive(alive({ incarnation: 4, name: 'peer' }))
    lone.newEvents()
    lone.receive(...before, earlyDeath())
    assert.deepEqual(lone.events, [])
  })

for (const [state, delayMs, events] of [
  ['punctual', 0, ['failed m2 failed']],
  ['late', 300, []],
] as const)
  test(`applies ${events.length} reports after a slow refutation among many suspects, if it is ${state}`, () => {
    const lone = cluster()
    for (let n = 1; n <= 40; n++) lone.receive(alive({ incarnation: 1, name: `m${n}`, port: n }))
    for (let n = 1; n <= 10; n++) lone.receive(suspect(`m${n}`, 1, 'other'))
    lone.advance(4_000)
    lone.receive(alive({ incarnation: 2, name: 'm1', port: 1 }))
    lone.newEvents()
    lone.gossip.context.timerLag.addDelay(delayMs)
    lone.receive(dead('m2', 1, 'other'))
    assert.deepEqual(lone.events, events)
  })

/** A large cluster in which `m40` has failed, and `m1` to `m8` have been suspected for 4 s. */
function amongManySuspects(): LoneGossip {
  const lone = cluster()
  for (let n = 1; n <= 40; n++) lone.receive(alive({ incarnation: 1, name: `m${n}`, port: n }))
  lone.receive(dead('m40', 1, 'other'))
  for (let n = 1; n <= 8; n++) lone.receive(suspect(`m${n}`, 1, 'other'))
  lone.advance(4_000)
  return lone
}

function assertFailureOfM2(lone: LoneGossip, report: Uint8Array, after: 'a check' | 'its suspicion'): void {
  lone.newEvents()
  lone.receive(report)
  lone.advance(2_000)
  assert.equal(lone.events.includes('failed m2 failed'), after === 'a check')
  lone.advance(12_000)
  assert.ok(lone.events.includes('failed m2 failed'))
}

for (const [sender, state, after] of [
  ['m39', 'has stayed', 'a check'],
  ['m40', 'has just returned', 'its suspicion'],
] as const)
  test(`reports one of many suspects after ${after} at the response of a member that ${state}`, () => {
    const lone = amongManySuspects()
    lone.receive(alive({ incarnation: 2, name: 'm40', port: 40 }))
    assertFailureOfM2(lone, oldVerdict('m2', 1, 'self', sender), after)
  })

test('reports one of many suspects after a check at a response without a sender', () => {
  assertFailureOfM2(amongManySuspects(), dead('m2', 1, 'self'), 'a check')
})

test('takes a doubtful report as a suspicion when only the slowest of many suspects are left', () => {
  const lone = amongManySuspects()
  lone.receive(alive({ incarnation: 2, name: 'm1', port: 1 }))
  assertFailureOfM2(lone, dead('m2', 1, 'm3'), 'its suspicion')
})

test('judges a response to another member by the accuser that it names', () => {
  const lone = amongManySuspects()
  lone.receive(alive({ incarnation: 2, name: 'm40', port: 40 }))
  assertFailureOfM2(lone, oldVerdict('m2', 1, 'm40', 'm39'), 'its suspicion')
})

test('applies a report while it is late, if no refutation has been slow', () => {
  const lone = amongManySuspects()
  lone.newEvents()
  lone.gossip.context.timerLag.addDelay(300)
  lone.receive(dead('m2', 1, 'other'))
  assert.deepEqual(lone.events, ['failed m2 failed'])
})
