/** Suspicion timers: when they end, when the final check is due, and what a pause of the process does. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SuspicionTimers } from '../../../../src/gossip/membership/suspicion.ts'

const LAN = { probeInterval: 1_000, suspicionMult: 4, suspicionMaxTimeoutMult: 6 }

/** The final checks that become due until `end`, as `time row`. Each ends its suspicion. */
function dueUntil(suspicions: SuspicionTimers, end: number): string[] {
  const seen: string[] = []
  while (suspicions.nextAt <= end) {
    const now = suspicions.nextAt
    for (let row = suspicions.due(now); row >= 0; row = suspicions.due(now)) {
      seen.push(`${now} ${row}`)
      suspicions.end(row)
    }
  }
  return seen
}

test('ends at the longest timeout, or at the shortest when fully confirmed', () => {
  const suspicions = new SuspicionTimers(LAN)
  for (const row of [1, 2]) suspicions.start(row, 'a', 10, 0)
  for (const accuser of ['b', 'c']) suspicions.confirm(2, accuser)
  assert.deepEqual([suspicions.endsAt(1), suspicions.isConfirmed(1)], [24_000, false])
  assert.deepEqual([suspicions.endsAt(2), suspicions.isConfirmed(2)], [4_000, true])
  assert.deepEqual(dueUntil(suspicions, 1e9), ['2000 2', '22000 1'])
})

test('leaves the first half of a short suspicion without a final check', () => {
  const suspicions = new SuspicionTimers({ ...LAN, suspicionMult: 3 })
  suspicions.start(1, 'a', 2, 0)
  assert.deepEqual(dueUntil(suspicions, 1e9), ['1500 1'])
})

test('waits for no more confirmations than can come, and for one at least', () => {
  const suspicions = new SuspicionTimers(LAN)
  for (const row of [1, 2]) suspicions.start(row, 'a', 10, 0)
  suspicions.confirm(1, 'b')
  const endsWith = (confirmers: number) => {
    suspicions.setConfirmers(confirmers)
    return [suspicions.endsAt(1), suspicions.endsAt(2)]
  }
  assert.deepEqual(endsWith(2), [11_381, 24_000])
  assert.deepEqual(endsWith(1), [4_000, 24_000])
  assert.deepEqual(endsWith(0), [4_000, 24_000])
  assert.deepEqual(dueUntil(suspicions, 1e9), ['2000 1', '22000 2'])
})

test('counts each accuser once, up to the expected number', () => {
  const suspicions = new SuspicionTimers(LAN)
  suspicions.start(1, 'a', 10, 0)
  assert.equal(suspicions.confirm(1, 'a'), false)
  assert.equal(suspicions.confirm(1, 'b'), true)
  assert.equal(suspicions.confirm(1, 'b'), false)
  assert.equal(suspicions.confirm(1, 'c'), true)
  assert.equal(suspicions.confirm(1, 'd'), false)
})

test('never reports a suspicion that was ended', () => {
  const suspicions = new SuspicionTimers(LAN)
  suspicions.start(1, 'a', 3, 0)
  suspicions.end(1)
  suspicions.start(1, 'a', 3, 1_000)
  assert.deepEqual(dueUntil(suspicions, 1e9), ['3000 1'])
})

test('extends a suspicion by a pause of the process, whatever confirmations follow', () => {
  const suspicions = new SuspicionTimers(LAN)
  for (const row of [1, 2]) suspicions.start(row, 'a', 10, 0)
  suspicions.shiftAll(30_000)
  for (const accuser of ['b', 'c']) suspicions.confirm(1, accuser)
  assert.deepEqual(dueUntil(suspicions, 1e9), ['32000 1', '52000 2'])
})

test('ends within the shortest timeout of the first report that it timed out elsewhere', () => {
  const suspicions = new SuspicionTimers(LAN)
  suspicions.start(1, 'a', 10, 1_000)
  suspicions.limit(1, 3_000)
  suspicions.limit(1, 5_000)
  assert.deepEqual(dueUntil(suspicions, 1e9), ['5000 1'])
})

test('gives a suspect that has responded the full timeout again, even if it timed out elsewhere', () => {
  const suspicions = new SuspicionTimers(LAN)
  suspicions.start(1, 'a', 10, 0)
  suspicions.limit(1, 1_000)
  suspicions.renew(1, 2_000)
  assert.equal(suspicions.endsAt(1), 26_000)
  assert.deepEqual(dueUntil(suspicions, 1e9), ['24000 1'])
})

test('neither limits nor renews a suspicion that does not exist', () => {
  const suspicions = new SuspicionTimers(LAN)
  suspicions.limit(1, 0)
  suspicions.renew(1, 0)
  assert.deepEqual(dueUntil(suspicions, 1e9), [])
})
