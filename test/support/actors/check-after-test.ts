/**
 * Runs the checks of `kept-views.ts` and `leftovers.ts` on the actor of a fixture, when the test that created it
 * has ended. The first one also runs after its first turns.
 */
import assert from 'node:assert/strict'
import { after } from 'node:test'
import type { Actor } from '../../../src/mail/actor.ts'
import { assertNoViews } from './kept-views.ts'
import { EMPTIED_BY_OTHERS } from './lasting-state.ts'
import { findLeftovers } from './leftovers.ts'

/** Longer than every timeout that a test sets. */
const MAX_REST_MS = 2 * 3_600_000
/** A test with random inputs creates thousands of fixtures, and only its first ones are checked. */
const MAX_CHECKS_PER_TEST = 8

/** A part can be kept for only a while, so the first turns that bring bytes are checked too. */
const MAX_CHECKED_TURNS = 16

let pendingChecks = 0

function checkTurns(actor: Partial<Actor<object>>): void {
  // Some fixtures have only a component of an actor.
  const receive = actor.receive?.bind(actor)
  if (receive === undefined) return
  let turns = 0
  actor.receive = (mail, now) => {
    receive(mail, now)
    if ('bytes' in mail && ++turns <= MAX_CHECKED_TURNS) assertNoViews(actor, actor.constructor.name)
  }
}

/** `rest` answers what the actor has asked of its environment, and lets virtual time pass. */
export function checkAfterTest(actor: object, rest: (milliseconds: number) => void): void {
  if (pendingChecks >= MAX_CHECKS_PER_TEST) return
  pendingChecks += 1
  checkTurns(actor)
  after(() => {
    pendingChecks -= 1
    assertNoViews(actor, actor.constructor.name)
    const leftovers = findLeftovers(new Map([[actor.constructor.name, actor]]), rest, {
      limitMs: MAX_REST_MS,
      ignored: EMPTIED_BY_OTHERS,
    })
    if (leftovers !== undefined) assert.fail(leftovers)
  })
}
