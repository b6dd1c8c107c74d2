/** The pings of a roll call: their routes, and which acks are reported. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { PingTarget } from '../../../../src/mail/mail.ts'
import { writeAck } from '../../../../src/wire/messages/pings.ts'
import { LoneDetector } from '../../../support/actors/detector-alone.ts'
import { textOf, utf8 } from '../../../support/text.ts'

/** A detector that was asked to ping the member at 10.0.0.1. */
function afterPing(given: Partial<PingTarget> = {}): LoneDetector {
  const lone = new LoneDetector()
  const member = { row: 1, instance: 1, name: utf8('p1'), address: Uint8Array.of(10, 0, 0, 1), port: 7946 }
  const target = { ...member, protocolMax: 5, overTcp: false, relay: undefined, ...given }
  lone.mail({ type: 'ping-members', targets: [target] })
  return lone
}

const acks = (lone: LoneDetector) => lone.toGossip.filter(({ type }) => type === 'member-acked')
const acked = (isDirect: boolean) => ({ type: 'member-acked', row: 1, instance: 1, isDirect })

test('pings a member by name with one packet', () => {
  const lone = afterPing()
  const sent = lone.sent().map(({ ping, to }) => `${ping && textOf(ping.node)} at ${to}`)
  assert.deepEqual(sent, ['p1 at 10.0.0.1:7946'])
  assert.deepEqual(lone.dialled, [])
  assert.equal(lone.stats()['folkmoot.roll-call.pings'], 1)
})

test('also pings through the given relay, and reports its ack as indirect', () => {
  const lone = afterPing({ relay: { ip: '10.0.0.2', port: 7946 } })
  const [{ to, seqNo }] = lone.sent().filter(({ indirect }) => indirect !== undefined)
  assert.equal(to, '10.0.0.2:7946')
  lone.receive(writeAck(seqNo, null), '10.0.0.2')
  assert.deepEqual(acks(lone), [acked(false)])
})

test('reports a direct ack for ten probe intervals', () => {
  const acksAfter = (milliseconds: number) => {
    const lone = afterPing()
    const [{ seqNo }] = lone.sent()
    lone.advance(milliseconds)
    lone.receive(writeAck(seqNo, null))
    return acks(lone)
  }
  assert.deepEqual(acksAfter(9_900), [acked(true)])
  assert.deepEqual(acksAfter(10_100), [])
})

test('reports an ack over TCP as indirect, and closes the connection', () => {
  const lone = afterPing({ overTcp: true })
  const [{ seqNo, to }] = lone.dialled
  assert.equal(to, '10.0.0.1:7946')
  const bytes = writeAck(seqNo, null).slice()
  lone.mail({ type: 'ping-stream-data', seqNo, bytes: bytes.subarray(0, 2) })
  assert.deepEqual(acks(lone), [])
  lone.mail({ type: 'ping-stream-data', seqNo, bytes })
  assert.deepEqual(acks(lone), [acked(false)])
  assert.deepEqual(lone.closed, [seqNo])
})

test('closes a silent connection after two probe intervals', () => {
  const lone = afterPing({ overTcp: true })
  lone.advance(1_900)
  assert.equal(lone.closed.length, 0)
  lone.advance(200)
  assert.equal(lone.closed.length, 1)
})
