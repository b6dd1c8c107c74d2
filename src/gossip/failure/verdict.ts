/**
 * The rules of fast failure detection: when a member that fails its checks is suspected, and when
 * it is declared dead before its suspicion times out. `suspects.ts` collects the observations.
 *
 *     watch connection  port     who agrees        dead after
 *     closed            any      another watcher   the first failed check
 *     closed            refuses  any other member  2 s; 0.75 s in a cluster of two
 *     none              refuses  any other member  3 s; 2 s for a Folkmoot member in a mass failure
 *     open              any      any               the suspicion timeout
 *
 * No other member has to agree in a cluster of two or three, or if the ports of all other members
 * refuse connections. A firewall on this host looks the same, so the other members then get only a
 * suspicion: see `declareEarly`.
 *
 * The 3 s give a Serf agent enough time to restart at the same address.
 */
import { WATCHERS_PER_MEMBER } from './watch-ring.ts'

/** How long a port must refuse if no second watcher has lost its connection. */
export const REFUSAL_MS = 2_000
/** How long a port must refuse in a cluster of two. This outlasts a network outage of half a second. */
export const PAIR_REFUSAL_MS = 750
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
  /** Whether this node is one of its watchers. A `settled` member has had the time to connect. */
  readonly watching: 'settled' | 'new' | 'none'
  /** It opens watch connections, which a Serf agent does not. */
  readonly isFolkmoot: boolean
  readonly isLeaving: boolean
  /** A process at another address claims its name. */
  readonly isNameContested: boolean
  /** The application has called `probe()` for it. */
  readonly isProbed: boolean
  /** Another member has just answered a check, so the network of this node works. */
  readonly isNetworkUp: boolean
  /** Live and suspected members, this node included. */
  readonly memberCount: number
  /** This node has lost its watch connections, and the ports of all other members refuse. */
  readonly isLastMember: boolean
  readonly isMassFailure: boolean
  /** Some member has announced a restart. This member and its watchers may be restarting too. */
  readonly isRestartPending: boolean
}

/**
 * `disconnected` and `refused` declare the member dead, and name the evidence. `exempt` leaves it
 * to its suspicion, and `undecided` to further checks.
 */
export type Verdict = 'disconnected' | 'refused' | 'undecided' | 'exempt'

/** Whether a failed check makes the member a suspect. */
export function maySuspect(seen: Observations): boolean {
  if (seen.isLeaving || seen.failingForMs < seen.graceMs) return false
  if (seen.connection === 'closed') return true
  // If no other member responds or agrees, the fault may be in this node's own network.
  const hasSupport = seen.isNetworkUp || seen.witness !== 'none' || seen.isLastMember
  if (!hasSupport && !(seen.isProbed && seen.memberCount === 2)) return false
  // An open connection does not prove life, since that of an unreachable host stays open. A brief refusal
  // does not prove death, since a process that restarts its threads closes its port for a moment.
  if (seen.connection === 'open') return seen.isProbed && (!seen.isRefused || seen.failingForMs >= REFUSAL_MS)
  if (seen.isProbed) return true
  // Outside a mass failure, only the member's watchers suspect it, since only they can see whether
  // it is still connected.
  return !seen.isRestartPending && (seen.watching !== 'none' || seen.isMassFailure)
}

/** Whether a suspect is dead. */
export function verdictOn(seen: Observations): Verdict {
  if (seen.connection === 'open' || seen.isLeaving || seen.isNameContested) return 'exempt'
  if (seen.connection === 'closed') {
    if (seen.closedForMs < seen.graceMs) return 'undecided'
    if (seen.witness === 'watcher') return 'disconnected'
    const refusalMs = seen.memberCount === 2 ? PAIR_REFUSAL_MS : REFUSAL_MS
    return hasRefusedFor(seen, refusalMs) ? 'disconnected' : 'undecided'
  }
  // In a mass failure, most members have lost their watchers.
  const isUnwatched = seen.watching === 'settled' || (seen.watching === 'new' && seen.isMassFailure)
  if (!isUnwatched || seen.isRestartPending) return 'undecided'
  const refusalMs = seen.isFolkmoot && seen.isMassFailure ? REFUSAL_MS : UNWATCHED_REFUSAL_MS
  return hasRefusedFor(seen, Math.max(refusalMs, seen.graceMs)) ? 'refused' : 'undecided'
}

/** Whether the port has refused for `ms`. A second member must agree, unless none may be left. */
function hasRefusedFor(seen: Observations, ms: number): boolean {
  const isAgreed = seen.witness !== 'none' || seen.memberCount <= WATCHERS_PER_MEMBER || seen.isLastMember
  return seen.isRefused && seen.failingForMs >= ms && isAgreed
}
