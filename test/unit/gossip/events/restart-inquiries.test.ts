/** A restarted member handles a query with an old Lamport time only if its origin confirms that it is new. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NewQuery } from '../../../../src/mail/mail.ts'
import { eachOutgoing } from '../../../../src/mail/message-batches.ts'
import { queryMessage } from '../../../support/actors/dispatch-alone.ts'
import { LoneGossip } from '../../../support/actors/gossip-alone.ts'

const QUERY: NewQuery = { name: 'q', payload: null, filters: null, flags: 0, relayFactor: 0, timeout: 1_000 }

/** The packets since the last call. */
function sent(lone: LoneGossip): Uint8Array[] {
  const packets: Uint8Array[] = []
  for (const mail of lone.toDetector.splice(0))
    if (mail.type === 'send') eachOutgoing(mail.bytes, (bytes) => packets.push(bytes.slice()))
  return packets
}

/** Both members have the same address, so the messages of the origin name another one. */
function scene({ uptimeMs = 100, ageMs = 10 } = {}) {
  const restarted = new LoneGossip({}, undefined, { memberTime: 1, eventTime: 0, queryTime: 9, members: [] })
  restarted.gossip.context.self.address = Uint8Array.of(127, 0, 0, 3)
  const origin = new LoneGossip()
  origin.gossip.receive({ type: 'start-query', queryId: 1, query: QUERY }, origin.now)
  const started = origin.toDispatch.find((mail) => mail.type === 'query-started')?.outcome
  assert.ok(started?.ok)
  const query = queryMessage({ ...started.value, address: Uint8Array.of(127, 0, 0, 2), timeout: 1_000 })
  restarted.advance(uptimeMs)
  origin.advance(ageMs)
  const handled = () => restarted.newEvents().filter((event) => event.startsWith('query')).length
  const exchange = (message = query) => {
    restarted.receive(message)
    origin.receive(...sent(restarted))
    return sent(origin)
  }
  return { restarted, origin, handled, exchange }
}

test('handles a confirmed query once, and advances the clock of its origin', () => {
  const { restarted, origin, handled, exchange } = scene()
  const confirmations = [...exchange(), ...exchange()]
  assert.deepEqual([confirmations.length, handled(), origin.stats().query_time], [2, 0, 10])
  restarted.receive(...confirmations)
  assert.deepEqual([handled(), exchange()], [1, []])
})

test('confirms no query that is older than the restart, has ended, or is unknown', () => {
  assert.deepEqual(scene({ uptimeMs: 100, ageMs: 100 }).exchange(), [])
  assert.deepEqual(scene({ uptimeMs: 5_000, ageMs: 1_000 }).exchange(), [])
  assert.deepEqual(scene().exchange(queryMessage({ lamportTime: 1, id: 7 })), [])
})

test('keeps 256 queries, each until its timeout', () => {
  const { restarted } = scene()
  const checks = (firstId: number) => {
    for (let id = firstId; id < firstId + 300; id++)
      restarted.receive(queryMessage({ lamportTime: 9, id, timeout: 1_000 }))
    return sent(restarted).length
  }
  assert.deepEqual([checks(0), checks(300)], [256, 0])
  restarted.advance(1_001)
  assert.equal(checks(300), 256)
})
