/**
 * The rules and formulas of memberlist and the SWIM paper, as pure functions. Tests compare each
 * with values recorded from memberlist.
 *
 * When a message with incarnation `i` overrides the state of another member:
 *
 *     message   state alive     state suspect    state dead     state left
 *     alive     i > known       i > known        i > known      i > known
 *     suspect   i >= known      (confirms it)    never          never
 *     dead      i >= known      i >= known       never          never
 *
 * `membership.ts` applies these rules, and `corrections.ts` uses them to respond to outdated
 * messages. A suspicion of this node counts if it would count for another member, so the `suspect`
 * rule also decides what is refuted. The simulator checks every table against them in
 * `simulator/invariants/member-table.ts`.
 */

/**
 * State of a member in memberlist. `forgotten`: memberlist has removed the member, and only
 * Serf's layer knows it.
 */
export const NODE_STATE = { alive: 0, suspect: 1, dead: 2, left: 3, forgotten: 4 } as const

/** Whether a received message is rebroadcast. */
export type Forward = 'rebroadcast' | 'stop'

/**
 * No message may have this incarnation: the refutation would wrap around to 0, as it does
 * in memberlist.
 */
export const FORBIDDEN_INCARNATION = 0xffff_ffff

/** A suspicion at this incarnation cannot be refuted, so it is ignored. */
const MAX_INCARNATION = FORBIDDEN_INCARNATION - 1

/**
 * A suspicion may not push a member this close to the maximum, where it would soon be unable to
 * refute.
 */
const INCARNATION_MARGIN = 65_536

/**
 * Whether a suspect or dead message about another member is accepted. A member approaches the
 * maximum incarnation only through its own refutations, one step at a time, and can still be
 * suspected there at its current incarnation.
 */
export function isBelievable(suspected: number, known: number): boolean {
  if (suspected >= MAX_INCARNATION) return false
  return suspected <= known || suspected < MAX_INCARNATION - INCARNATION_MARGIN
}

export function aliveOverrules(incarnation: number, known: number): boolean {
  return incarnation > known
}

export function suspectOverrules(incarnation: number, state: number, known: number): boolean {
  return state === NODE_STATE.alive && incarnation >= known
}

export function deadOverrules(incarnation: number, state: number, known: number): boolean {
  return isActive(state) && incarnation >= known
}

/** Whether memberlist counts a member as part of the cluster. A suspect still is. */
export function isActive(state: number): boolean {
  return state === NODE_STATE.alive || state === NODE_STATE.suspect
}

/** The incarnation that refutes a suspicion: above both the current and the suspected one. */
export function refutingIncarnation(own: number, suspected: number): number {
  return Math.max(own, suspected) + 1
}

/** The incarnation for this node's new tags or address, capped at the maximum. */
export function nextIncarnation(own: number): number {
  return Math.min(refutingIncarnation(own, 0), MAX_INCARNATION)
}

/** How often a broadcast is sent in a cluster of `count` members (memberlist `retransmitLimit`). */
export function retransmitLimit(mult: number, count: number): number {
  return mult * Math.ceil(Math.log10(count + 1))
}

/**
 * The minimum suspicion timeout in milliseconds, reached after enough confirmations (memberlist
 * `suspicionTimeout`).
 */
export function suspicionMin(mult: number, count: number, probeInterval: number): number {
  const nodeScale = Math.max(1, Math.log10(Math.max(1, count)))
  return (mult * Math.floor(nodeScale * 1000) * probeInterval) / 1000
}

/**
 * Confirmations that shorten a suspicion to its minimum. 0 in clusters that are too small for them.
 */
export function expectedConfirmations(mult: number, count: number): number {
  const expected = mult - 2
  return count - 2 < expected ? 0 : Math.max(0, expected)
}

/**
 * The suspicion timeout in milliseconds after `confirmations` of `expected` (memberlist
 * `remainingSuspicionTime`; LHA-Suspicion in the Lifeguard paper). It shrinks with the logarithm of
 * the confirmations.
 */
export function suspicionLength(min: number, max: number, confirmations: number, expected: number): number {
  if (expected < 1) return min
  const certainty = Math.log(confirmations + 1) / Math.log(expected + 1)
  return Math.max(min, Math.floor(max - certainty * (max - min)))
}

/**
 * Milliseconds between two push/pulls in a cluster of `count` members (memberlist `pushPullScale`).
 */
export function pushPullPeriod(interval: number, count: number): number {
  return count <= 32 ? interval : interval * (Math.ceil(Math.log2(count) - 5) + 1)
}
