/** The Lamport time before which events without a sequence number are ignored. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { STATE } from '../../../../src/wire/message-types.ts'
import { EventMember, inState, numbered } from '../../../support/actors/event-member.ts'
import { LoneGossip, userEvent } from '../../../support/actors/gossip-alone.ts'
import { ask, pushPull } from '../../../support/actors/peer-state.ts'

/** An event clock that no member accepts. */
const INVALID = Number.POSITIVE_INFINITY

function limits() {
  const { old, seen } = new LoneGossip().gossip.events
  return { old, now: () => ({ minTime: seen.minTime, forGood: old.ignoredBefore, joinTime: old.joinTime }) }
}

test('holds the events of a pushed first state back until a join wants them', () => {
  const { old, now } = limits()
  old.onState('unasked', 10)
  assert.deepEqual(now(), { minTime: 10, forGood: 0, joinTime: 10 })
  old.onState('deliver', 20)
  old.onState('unasked', 30)
  assert.deepEqual(now(), { minTime: 0, forGood: 0, joinTime: 10 })
})

test('ignores old events for good after a join that ignores them, or from a snapshot', () => {
  const joined = limits()
  joined.old.onState('ignore', 10)
  joined.old.onState('deliver', 20)
  assert.deepEqual(joined.now(), { minTime: 10, forGood: 10, joinTime: 10 })
  const restarted = limits()
  restarted.old.begin(4, undefined)
  restarted.old.onState('unasked', 10)
  assert.deepEqual(restarted.now(), { minTime: 5, forGood: 5, joinTime: 10 })
})

test("ignores the old events of any peer's state while such a join is in flight", () => {
  const { old, now } = limits()
  old.onState('deliver', 5)
  old.setJoinIgnoringOld(true)
  old.onState('unasked', 10)
  assert.deepEqual([now().forGood, old.isJoiningAgain], [10, true])
  old.setJoinIgnoringOld(false)
  assert.equal(old.isJoiningAgain, false)
})

test('takes no limit from an invalid clock', () => {
  const { old, now } = limits()
  assert.deepEqual([old.onState('unasked', INVALID), old.onState('ignore', INVALID)], [true, false])
  assert.deepEqual(now(), { minTime: 0, forGood: 0, joinTime: 1 })
})

test('holds nothing back in a member that continues after a crash', () => {
  const { old, now } = limits()
  old.begin(0, { first: 1, next: 1, sequences: [] })
  old.onState('unasked', 10)
  assert.equal(now().minTime, 0)
})

const SELF = { name: 'self', address: Uint8Array.of(127, 0, 0, 1), meta: Uint8Array.of(0xff, 0x80) }

for (const [listing, own, expected] of [
  ['as alive', [SELF], ['overtaken']],
  ['as alive with other tags', [{ ...SELF, meta: Uint8Array.of(1) }], ['overtaken']],
  ['as suspect', [{ ...SELF, state: STATE.suspect }], ['overtaken']],
  ['as dead', [{ ...SELF, state: STATE.dead }], []],
  ['at another address', [{ name: 'self' }], []],
  ['not at all', [], []],
] as const) {
  test(`judges gossip that the first state has overtaken, if that lists this member ${listing}`, () => {
    const member = new EventMember({ hasJoined: false })
    ask(member, pushPull({ entries: [{ name: 'agent' }, ...own], times: [1, 10, 1] }))
    member.receive(userEvent('overtaken', 9), userEvent('overtaken', 9))
    assert.deepEqual(member.heard(), expected)
  })
}

test('replays no state to a member that was listed, and ignores old gossip once a join asks for that', () => {
  const member = new EventMember({ hasJoined: false })
  const state = {
    isListed: true,
    eventTime: 10,
    events: [userEvent('old', 7), numbered('a', 8)].map(inState),
  }
  member.merge(state)
  member.merge(state)
  member.merge({ ...state, oldEvents: 'ignore' })
  member.receive(userEvent('late', 9))
  assert.deepEqual(member.heard(), [])
})
