/**
 * The final check: a suspect is pinged before it is declared dead, and stays alive if it answers.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { alive, hex, LoneGossip, suspect } from '../../../helpers/actors/gossip-alone.ts'

const PEER = 7_001
const THIRD = 7_003
/** The suspicion timeout in a cluster of three: four probe intervals. */
const SUSPICION = 4_000

/** A cluster of three in which a received message has just made `peer` a suspect. */
function suspecting(): LoneGossip {
  const lone = new LoneGossip()
  lone.receive(
    alive({ incarnation: 5, name: 'peer', port: PEER }),
    alive({ incarnation: 1, name: 'third', address: [127, 0, 0, 3], port: THIRD }),
  )
  lone.advance(3_000)
  lone.receive(suspect('peer', 5, 'third'))
  return lone
}

function pings(lone: LoneGossip): number[] {
  return lone.toDetector.flatMap((mail) => (mail.type === 'ping' && mail.port === PEER ? [mail.number] : []))
}

test('notifies and pings a suspect before it is declared dead', () => {
  const lone = suspecting()
  lone.advance(SUSPICION - 2_001)
  lone.toDetector.length = 0
  lone.advance(1)
  assert.equal(pings(lone).length, 1)
  assert.deepEqual(lone.sentTo(PEER), [hex(suspect('peer', 5, 'self'))])
  lone.advance(1_980)
  assert.equal(pings(lone).length, 3, 'and three times more')
  assert.ok(!lone.events.includes('failed peer failed'))
  lone.advance(10)
  assert.ok(lone.events.includes('failed peer failed'))
  assert.deepEqual(lone.dialled, [], 'no state is asked of one that does not answer')
})

test('asks a suspect that answers for its state before it is declared dead', () => {
  const lone = suspecting()
  lone.advance(SUSPICION - 500)
  const [first] = pings(lone)
  lone.gossip.receive({ type: 'ping-acked', for: 'suspicion', number: first }, lone.now)
  lone.gossip.receive({ type: 'ping-acked', for: 'suspicion', number: first }, lone.now)
  assert.deepEqual(
    lone.dialled.map(({ port }) => port),
    [PEER],
  )
  lone.advance(960)
  assert.ok(!lone.events.includes('failed peer failed'), 'it is past its time, and lives')
  lone.receive(alive({ incarnation: 6, name: 'peer', port: PEER }))
  lone.advance(60_000)
  assert.ok(!lone.events.includes('failed peer failed'))
  assert.equal(lone.stats()['folkmoot.appeals-answered'], 1)
})

test('declares a suspect dead that answers but never refutes', () => {
  const lone = suspecting()
  lone.advance(SUSPICION - 500)
  lone.gossip.receive({ type: 'ping-acked', for: 'suspicion', number: pings(lone)[0] }, lone.now)
  lone.advance(960)
  assert.ok(!lone.events.includes('failed peer failed'))
  lone.advance(30)
  assert.ok(lone.events.includes('failed peer failed'))
})

test('ignores answers of members that are no longer suspects', () => {
  const lone = suspecting()
  lone.advance(SUSPICION - 500)
  lone.receive(alive({ incarnation: 6, name: 'peer', port: PEER }))
  for (const number of [...pings(lone), 99])
    lone.gossip.receive({ type: 'ping-acked', for: 'suspicion', number }, lone.now)
  assert.deepEqual(lone.dialled, [])
  assert.equal(lone.stats()['folkmoot.appeals-answered'] ?? 0, 0)
})

test('limits the pings when many members die at once', () => {
  const lone = new LoneGossip()
  const names = Array.from({ length: 200 }, (_, i) => `peer-${i}`)
  lone.receive(...names.map((name, i) => alive({ incarnation: 1, name, port: 8_000 + i })))
  lone.advance(3_000)
  for (const accuser of ['peer-0', 'a', 'b', 'c'])
    lone.receive(...names.slice(1).map((name) => suspect(name, 1, accuser)))
  lone.advance(30_000)
  assert.equal(lone.events.filter((event) => event.startsWith('failed ')).length, 199)
  const { 'folkmoot.appeals': asked, 'folkmoot.appeals-skipped': skipped } = lone.stats()
  assert.ok(asked + skipped >= 199)
  assert.ok(asked >= 64 && asked <= 192, `${asked}`)
})

test('asks other members for a refutation, without accusing the suspect itself', () => {
  const lone = suspecting()
  lone.advance(SUSPICION - 2_001)
  lone.toDetector.length = 0
  lone.advance(1)
  const question = suspect('peer', 0, 'self')
  assert.deepEqual(lone.sentTo(THIRD), [suspect('peer', 5, 'third'), question].map(hex))
})

test('answers such a question with the refutation', () => {
  const lone = suspecting()
  const refutation = alive({ incarnation: 6, name: 'peer', port: PEER })
  lone.receive(refutation)
  lone.advance(3_000)
  lone.toDetector.length = 0
  lone.receive(suspect('peer', 0, 'third'))
  assert.deepEqual(lone.sentTo(THIRD), [hex(refutation)])
  assert.equal(lone.stats().suspicions, 0)
})
