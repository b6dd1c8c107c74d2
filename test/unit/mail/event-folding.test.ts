/** Folding for a slow application: the table, and any possible history. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type DeliveredState, foldEvents, isLegal, stateAfter } from '../../../src/mail/event-folding.ts'
import { EVENT } from '../../../src/mail/event-records.ts'
import fc from '../../support/fast-check.ts'

const {
  memberJoin: join,
  memberLeave: leave,
  memberFailed: failed,
  memberUpdate: update,
  memberReap: reap,
} = EVENT
const EVENTS = [join, leave, failed, update, reap]
const KNOWN: DeliveredState[] = ['nothing', 'alive', 'failed', 'left']

test('folds events as in the table', () => {
  const table: [known: DeliveredState, happened: number[], hears: number[]][] = [
    ['nothing', [join], [join]],
    ['nothing', [join, failed, join], [join]],
    ['nothing', [join, failed], [join, failed]],
    ['nothing', [join, leave, failed, leave, reap], []],
    ['nothing', [join, update], [join]],
    ['alive', [update, update], [update]],
    ['alive', [failed], [failed]],
    ['alive', [failed, join], [failed, join]],
    ['alive', [failed, join, failed, join, update], [failed, join]],
    ['alive', [failed, leave], [leave]],
    ['alive', [failed, reap], [failed, reap]],
    ['alive', [leave, reap, join], [leave, join]],
    ['failed', [join], [join]],
    ['failed', [leave], [leave]],
    ['failed', [join, failed], [join, failed]],
    ['failed', [reap], [reap]],
    ['left', [join, failed], [join, failed]],
    ['left', [reap, join], [join]],
    ['alive', [], []],
  ]
  for (const [known, happened, hears] of table) {
    assert.deepEqual(foldEvents(known, happened), hears, `${known}: ${happened}`)
  }
})

/** A possible history of a member that is in the state `known`. */
function legalHistory(known: DeliveredState, choices: readonly number[]): number[] {
  const history: number[] = []
  let now = known
  for (const choice of choices) {
    const possible = EVENTS.filter((event) => isLegal(now, event))
    const event = possible[choice % possible.length]
    history.push(event)
    now = stateAfter(now, event)
  }
  return history
}

test('folds any history to two events at most', () => {
  fc.assert(
    fc.property(fc.constantFrom(...KNOWN), fc.array(fc.nat(20), { maxLength: 30 }), (known, choices) => {
      const history = legalHistory(known, choices)
      const short = foldEvents(known, history)
      assert.ok(short.length <= 2, `${short}`)
      let now = known
      for (const event of short) {
        assert.ok(isLegal(now, event), `${known}: ${history} became ${short}`)
        now = stateAfter(now, event)
      }
      const end = history.reduce(stateAfter, known)
      assert.equal(now, end)
    }),
    { numRuns: 2_000 },
  )
})

test('folds events one by one', () => {
  fc.assert(
    fc.property(fc.constantFrom(...KNOWN), fc.array(fc.nat(20), { maxLength: 30 }), (known, choices) => {
      const history = legalHistory(known, choices)
      let events: number[] = []
      for (const event of history) events = foldEvents(known, [...events, event])
      let now = known
      for (const event of events) {
        assert.ok(isLegal(now, event), `${known}: ${history} became ${events}`)
        now = stateAfter(now, event)
      }
      const end = history.reduce(stateAfter, known)
      assert.equal(now, end)
    }),
    { numRuns: 2_000 },
  )
})
