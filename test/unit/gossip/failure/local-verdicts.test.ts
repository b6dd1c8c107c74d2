/** The calls to a member whose suspicion has timed out. `roll-call.test.ts` has those after a roll call. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ClusterOptions } from '../../../../src/options/options.ts'
import { alive, dead, LoneGossip, suspect } from '../../../support/actors/gossip-alone.ts'

const DAY_MS = 86_400_000

function withPeers(options: ClusterOptions = {}): LoneGossip {
  const lone = new LoneGossip({ pushPullInterval: 0, reconnectInterval: DAY_MS, ...options })
  lone.receive(...[1, 2].map((row) => alive({ incarnation: 1, name: `m${row}`, port: 8_000 + row })))
  lone.advance(10_000)
  return lone
}

function timeOut(lone: LoneGossip, row = 1): LoneGossip {
  const before = lone.stats().failed
  lone.receive(suspect(`m${row}`, 1, 'other'))
  lone.advance(4_100)
  assert.equal(lone.stats().failed, before + 1)
  lone.dialled.length = 0
  return lone
}

/** Lets time pass, and returns the rows that were called. */
function calls(lone: LoneGossip, seconds: number, reply: 'ack' | 'silence' = 'silence'): number[] {
  const rows: number[] = []
  for (let second = 0; second < seconds; second++) {
    lone.advance(1_000)
    for (const mail of lone.toDetector.splice(0))
      for (const { row, instance } of mail.type === 'ping-members' ? mail.targets : []) {
        rows.push(row)
        if (reply === 'ack')
          lone.gossip.receive({ type: 'member-acked', row, instance, isDirect: true }, lone.now)
      }
  }
  return rows
}

test('calls a member whose suspicion has timed out, and dials it after an ack', () => {
  const lone = timeOut(withPeers())
  assert.deepEqual(calls(lone, 3), [1, 1, 1])
  assert.equal(lone.dialled.length, 0)
  calls(lone, 1, 'ack')
  assert.deepEqual(lone.answerPings(), [8_001])
})

test('does not call a member that another one has declared failed', () => {
  const lone = withPeers()
  lone.receive(dead('m1', 1, 'm2'))
  assert.deepEqual(calls(lone, 10), [])
  assert.equal(lone.stats().failed, 1)
})

test('does not call a member if reconnects are switched off', () => {
  assert.deepEqual(calls(timeOut(withPeers({ reconnectInterval: 0 })), 10), [])
})

test('does not call an address that a live member has taken', () => {
  const lone = timeOut(withPeers())
  lone.receive(alive({ incarnation: 1, name: 'new', port: 8_001 }))
  assert.deepEqual(calls(lone, 10), [])
})

test('stops calling each member ten minutes after its own verdict', () => {
  const lone = timeOut(withPeers())
  calls(lone, 590)
  assert.deepEqual(new Set(calls(timeOut(lone, 2), 3)), new Set([1, 2]))
  calls(lone, 5)
  assert.deepEqual(new Set(calls(lone, 10)), new Set([2]))
})

test('dials again, and does not keep refuting, while a responder is dead and TCP fails', () => {
  const lone = timeOut(withPeers())
  let dials = 0
  for (let second = 0; second < 10; second++) {
    calls(lone, 1, 'ack')
    dials += lone.answerPings().length
  }
  const { members, self } = lone.gossip.context
  assert.ok(dials > 1, `${dials} dials`)
  assert.equal(members.incarnation.get(self.row), 1)
})
