/**
 * When rounds begin beside the ticks: at once for single events, in proportion to the ticks for
 * many small packets, and without a pause for full ones.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ExtraRounds } from '../../../../src/gossip/broadcast/extra-rounds.ts'

const EVENT = { own: 0.03, all: 0.03 }
const OF_OTHERS = { own: 0, all: 0.03 }
const FULL = { own: 0, all: 2 }

/** The times at which rounds begin if such messages always wait. */
function roundsWithin(milliseconds: number, shares: { own: number; all: number }, perSecond = 200): number[] {
  const extraRounds = new ExtraRounds(perSecond, 200)
  const times: number[] = []
  for (let now = 0; now <= milliseconds; now = Math.max(now, extraRounds.nextAt(shares))) {
    extraRounds.begin(now, shares)
    times.push(now)
  }
  return times
}

test('has two rounds at once after a quiet time, and further ones after 5 ms', () => {
  assert.deepEqual(roundsWithin(10, EVENT), [0, 0, 5, 10])
})

test('has as many rounds with small packets as there are ticks, after some saved ones', () => {
  const rounds = roundsWithin(60_000, EVENT).length
  // 300 ticks, and ten saved tokens.
  assert.ok(rounds > 300 && rounds <= 310, `${rounds}`)
})

test('keeps half of the saved rounds for events while members come and go', () => {
  const extraRounds = new ExtraRounds(200, 200)
  let now = 0
  for (let i = 0; i < 100; i++) {
    now = Math.max(now, extraRounds.nextAt(OF_OTHERS))
    extraRounds.begin(now, OF_OTHERS)
  }
  const soon: number[] = []
  for (let i = 0; i < 4; i++) {
    now = Math.max(now, extraRounds.nextAt(EVENT))
    extraRounds.begin(now, EVENT)
    soon.push(now)
  }
  assert.ok(soon[3] - soon[0] < 20, soon.join())
})

test('has free rounds from a third of a packet, or two thirds if it only forwards member updates', () => {
  const isFree = (own: number, all: number) => roundsWithin(1_000, { own, all }).length > 100
  assert.deepEqual([isFree(0.03, 0.35), isFree(0, 0.35), isFree(0, 0.7)], [true, false, true])
})

test('bounds full packets by the rounds a second alone', () => {
  for (const perSecond of [1, 20, 200, 1_000]) {
    const rounds = roundsWithin(10_000, FULL, perSecond).length
    assert.ok(Math.abs(rounds - 10 * perSecond) <= 1 + perSecond / 20, `${rounds} at ${perSecond}`)
  }
})

test('never begins without messages', () => {
  assert.equal(new ExtraRounds(200, 200).nextAt({ own: 0, all: 0 }), Number.POSITIVE_INFINITY)
})
