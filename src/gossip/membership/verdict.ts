/**
 * The rules of fast failure detection: when a member that fails its checks is suspected, and when
 * it is declared dead before its suspicion times out. `early-deaths.ts` collects the observations.
 *
 *     watch connection   port      who agrees                    dead after
 *     closed             any       another watcher               the first failed check
 *     closed             refuses   any other member              2 s
 *     none               refuses   any other member              3 s; 2 s for a Folkmoot member in a mass failure
 *     open               any       any                           its suspicion
 *
 * A cluster of two or three needs no second member. A Serf agent that is restarted in place is back
 * within the 3 s.
 */

/** How long a port must refuse if no second watcher has lost its connection. */
export const REFUSAL_MS = 2_000
/** How long the port of a member without watchers must refuse. */
export const UNWATCHED_REFUSAL_MS = 3_000

/** What this node has observed of a member whose last check failed. */
export interface Observations {
  /** The connection by which this node watches the member. */
  readonly connection: 'open' | 'closed' | 'none'
  /** Since the connection closed; 0 if it did not. */
  readonly closedForMs: number
  /** Since the first of the failed checks began. */
  readonly failingForMs: number
  /** The time that the member has for a restart. */
  readonly graceMs: number
  /** Its port refused the last check. */
  readonly isRefused: boolean
  /** Who else suspects it: a `watcher` has lost its connection too. */
  readonly witness: 'watcher' | 'member' | 'none'
  /** Whether this node is to watch it. A `settled` member has had the time to connect. */
  readonly ward: 'settled' | 'new' | 'none'
  /** It opens watch connections, which a Serf agent does not. */
  readonly isFolkmoot: boolean
  readonly isLeaving: boolean
  /** A process at another address claims its name. */
  readonly isNameContested: boolean
  /** The application has called `probe()` for it. */
  readonly isAsked: boolean
  /** Another member has just answered a check, so the network of this node works. */
  readonly isNetworkUp: boolean
  /** The cluster has at most three members. */
  readonly isSmallCluster: boolean
  readonly isMassFailure: boolean
  /** A member has announced a restart. Others may restart with it, and their watchers too. */
  readonly isRestartUnderWay: boolean
}

/**
 * `disconnected` and `refused` declare the member dead, and name the evidence. `exempt` leaves it
 * to its suspicion, and `undecided` to further checks.
 */
export type Verdict = 'disconnected' | 'refused' | 'undecided' | 'exempt'

/** Whether a failed check makes the member a suspect. */
export function maySuspect(seen: Observations): boolean {
  // A process that holds its connection is running, though it may be restarting its threads.
  if (seen.connection === 'open' || seen.isLeaving) return false
  if (seen.failingForMs < seen.graceMs) return false
  if (seen.connection === 'closed') return true
  if (!seen.isNetworkUp && seen.witness === 'none') return false
  if (seen.isAsked) return true
  // Only its watchers can tell whether it holds its connections.
  return !seen.isRestartUnderWay && (seen.ward !== 'none' || seen.isMassFailure)
}

/** Whether a suspect is dead. */
export function verdictOn(seen: Observations): Verdict {
  if (seen.connection === 'open' || seen.isLeaving || seen.isNameContested) return 'exempt'
  if (seen.connection === 'closed') {
    if (seen.closedForMs < seen.graceMs) return 'undecided'
    if (seen.witness === 'watcher') return 'disconnected'
    return hasRefusedFor(seen, REFUSAL_MS) ? 'disconnected' : 'undecided'
  }
  // In a mass failure, most members have lost their watchers.
  const isUnwatched = seen.ward === 'settled' || (seen.ward === 'new' && seen.isMassFailure)
  if (!isUnwatched || seen.isRestartUnderWay) return 'undecided'
  const refusalMs = seen.isFolkmoot && seen.isMassFailure ? REFUSAL_MS : UNWATCHED_REFUSAL_MS
  return hasRefusedFor(seen, Math.max(refusalMs, seen.graceMs)) ? 'refused' : 'undecided'
}

/** A refusal counts only if a second member agrees, or if there may be none. */
function hasRefusedFor(seen: Observations, ms: number): boolean {
  return seen.isRefused && seen.failingForMs >= ms && (seen.witness !== 'none' || seen.isSmallCluster)
}
