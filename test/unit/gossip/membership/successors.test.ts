/** Messages about a member's earlier process, which arrive when its successor is listed. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MESSAGE } from '../../../../src/wire/message-types.ts'
import { EVIDENCE, writeSuspect } from '../../../../src/wire/messages/claim.ts'
import { Writer } from '../../../../src/wire/msgpack/writer.ts'
import { alive, dead, hex, LoneGossip, leaveIntent, suspect } from '../../../support/actors/gossip-alone.ts'
import { utf8 } from '../../../support/text.ts'

const [OLD, NEW, NEXT] = [7_001, 7_002, 7_003]
const at = (port: number, incarnation: number) => alive({ incarnation, name: 'pod', port })
const left = (incarnation: number) => dead('pod', incarnation, 'pod')
const request = (incarnation: number) => hex(suspect('pod', incarnation, 'self'))

function exited(incarnation: number): Uint8Array {
  const writer = new Writer()
  const evidence = { kind: EVIDENCE.connection, witness: utf8('fourth') }
  writeSuspect(writer, MESSAGE.dead, { incarnation, name: utf8('pod'), from: utf8('third'), evidence })
  return writer.copy()
}

/** The events of the application since the last call. */
function newEvents(lone: LoneGossip): string[] {
  return lone.newEvents().filter((event) => !event.startsWith('change'))
}

function after(...messages: Uint8Array[]): LoneGossip {
  const lone = new LoneGossip({ reconnectInterval: 0 })
  lone.confirmsDeaths = false
  lone.receive(...messages)
  lone.newEvents()
  lone.toDetector.length = 0
  return lone
}

/** The predecessor has left at incarnation 5 as far as this node has seen, and may have reached 6. */
const withSuccessor = () => after(at(OLD, 5), left(5), at(NEW, 6))

test('lists a process at a new address once it outranks the one that left', () => {
  const lone = after(at(OLD, 5), left(5))
  lone.receive(at(NEW, 1), at(NEW, 5))
  assert.deepEqual(lone.sentTo(NEW), [request(5)])
  assert.deepEqual(newEvents(lone), [])
  lone.receive(at(NEW, 6), left(5), exited(5))
  lone.advance(1_000)
  assert.deepEqual(newEvents(lone), ['join pod alive'])
})

test('pings a silent owner only once while its successor raises its incarnation', () => {
  const lone = after(at(OLD, 5))
  lone.receive(at(NEW, 1))
  assert.deepEqual(lone.sentTo(NEW), [], 'a rival of a live owner is not asked')
  assert.deepEqual(lone.answerPings(), [OLD])
  assert.deepEqual(lone.sentTo(NEW), [request(5)])
  lone.receive(at(NEXT, 7), at(NEW, 6))
  assert.deepEqual(lone.peers, ['pod alive 6'])
})

test('does not list a predecessor again after its successor has left', () => {
  const lone = withSuccessor()
  lone.receive(left(6))
  lone.advance(1_000)
  lone.receive(at(OLD, 5))
  assert.deepEqual(newEvents(lone), ['leave pod left'])
})

for (const [what, create] of [
  ['at a new address', withSuccessor],
  ['at the same address', () => after(at(NEW, 5), left(5), at(NEW, 6))],
  ['whose predecessor it never listed', () => after(left(5), at(NEW, 6))],
] as const) {
  test(`lets a successor ${what} refute a leave`, () => {
    const lone = create()
    lone.receive(left(6))
    assert.deepEqual(lone.sentTo(NEW), [request(6)])
    lone.advance(450)
    lone.receive(at(NEW, 7))
    lone.advance(1_000)
    assert.deepEqual(newEvents(lone), [])
    assert.ok(!lone.hasGossiped(left(6)))
  })
}

for (const [what, intents, waitMs] of [
  ['with', [leaveIntent('pod', 9)], 200],
  ['without', [], 500],
] as const) {
  test(`reports the leave of a successor ${what} an intent after ${waitMs} ms`, () => {
    const lone = withSuccessor()
    lone.receive(...intents)
    lone.receive(left(6))
    lone.advance(waitMs - 20)
    lone.receive(left(6))
    assert.deepEqual(newEvents(lone), [])
    lone.advance(10)
    assert.deepEqual(newEvents(lone), ['leave pod left'])
  })
}

test('believes a leave or an exit at once when the successor is no longer recent', () => {
  for (const [message, event] of [
    [left(6), 'leave pod left'],
    [exited(6), 'failed pod failed'],
  ] as const) {
    const lone = withSuccessor()
    lone.advance(10_000)
    lone.receive(message)
    assert.deepEqual(newEvents(lone), [event])
  }
})

test('lists the next process after a held leave, without a conflict', () => {
  const lone = withSuccessor()
  lone.receive(left(6), at(NEXT, 7))
  assert.deepEqual(lone.answerPings(NEW, NEXT), [])
  lone.advance(500)
  assert.deepEqual(newEvents(lone), ['leave pod left', 'join pod alive'])
})

test('checks a successor before an exit counts, also with a leave intent', () => {
  for (const [result, events] of [
    ['alive', []],
    ['refused', ['leave pod left']],
  ] as const) {
    const lone = withSuccessor()
    lone.receive(exited(6))
    lone.receive(leaveIntent('pod', 9))
    lone.receive(exited(6))
    assert.deepEqual(newEvents(lone), [])
    lone.answerChecks(result)
    assert.deepEqual(newEvents(lone), events)
  }
})

test('repeats a check that the predecessor has failed', () => {
  const lone = after(at(OLD, 5))
  lone.receive(at(NEW, 6))
  lone.answerPings()
  lone.receive(exited(6))
  const check = lone.toDetector.splice(0).find((mail) => mail.type === 'check') ?? assert.fail()
  const failed = { incarnation: 5, result: 'refused', took: 200, isWatched: true } as const
  lone.gossip.receive({ ...check, ...failed, type: 'checked' }, lone.now)
  lone.answerChecks('alive')
  lone.advance(1_000)
  assert.deepEqual(newEvents(lone), ['update pod alive'])
})
