/**
 * The state of a `Peer`. Each state owns its link and its deadline.
 *
 *     idle ---> dialling ---> open ---last link---> finishing
 *                ^   |         | |                     |  the queue is empty
 *                |   v  broken | '----retire-----> retiring
 *               waiting <------'                       |  all was read
 *                | ^ ^---------------------------------|
 *                | '--the member changes-- finished <--|  it was the last link
 *                '--not in its share--> gone <---------'  the process has left its share
 *
 * A failure or a move of the member leads to `idle`, and so do the end of a link after its leave, and
 * the return of a process that is `gone`. The first peer of a member that turns out to be shared goes
 * from `dialling` to `staging`.
 */
import { backoffDelay } from '../../util/backoff.ts'
import type { OutboundLink } from './outbound-link.ts'

const MIN_RETRY_MS = 50
const MAX_GRACE_RETRY_MS = 200
const MAX_RETRY_MS = 5_000
/** After a receiver has asked for a new link, failed dials do not fail requests for this long. */
const RECONNECT_GRACE_MS = 2_000

/** The dials since the last open link. */
export interface Attempts {
  readonly failures: number
  readonly graceEndsAt?: number
  /** Why the process counts as unreachable. */
  readonly error?: string
}

export type PeerState =
  /**
   * `idle`: no link is needed, or the member is not alive. `finished`: the process has closed its
   * last link, even if the member list still shows it as alive.
   */
  | { readonly name: 'idle' | 'staging' | 'finished' | 'gone'; readonly link?: undefined }
  | { readonly name: 'waiting'; readonly link?: undefined; readonly attempts: Attempts; retryAt: number }
  | {
      readonly name: 'dialling'
      readonly link: OutboundLink
      readonly startedAt: number
      attempts: Attempts
      /** The receiver has already said that no link will follow. */
      isLast: boolean
      /** The processes in a greeting that the handshake has yet to authenticate. */
      greeted: readonly number[]
    }
  /** `finishing`: no link will follow, so this one sends all that is queued. */
  | { readonly name: 'open' | 'finishing'; readonly link: OutboundLink }
  /** The link sends nothing new, and waits until the receiver has read the rest. */
  | { readonly name: 'retiring'; readonly link: OutboundLink; readonly isLast: boolean }

export const IDLE: PeerState = { name: 'idle' }
const NO_ATTEMPTS: Attempts = { failures: 0 }

export function attemptsOf(state: PeerState): Attempts {
  return state.name === 'dialling' || state.name === 'waiting' ? state.attempts : NO_ATTEMPTS
}

export function dialling(from: PeerState, link: OutboundLink, now: number): PeerState {
  const before = attemptsOf(from)
  // Forget a grace period that expired without a dial, so that a refused dial can start a new one.
  const attempts = before.failures === 0 && now >= (before.graceEndsAt ?? now) ? NO_ATTEMPTS : before
  return { name: 'dialling', link, startedAt: now, attempts, isLast: false, greeted: [] }
}

export function withGrace({ failures }: Attempts, now: number): Attempts {
  return { failures, graceEndsAt: now + RECONNECT_GRACE_MS }
}

/** The state after a link was retired. The next one is dialled at once. */
export function afterRetirement(from: PeerState, now: number): PeerState {
  return { name: 'waiting', attempts: withGrace(attemptsOf(from), now), retryAt: 0 }
}

/** The state after a link has broken, or could not be opened. */
export function afterFailure(from: PeerState, error: string, now: number): PeerState & { name: 'waiting' } {
  const { failures, graceEndsAt = now } = attemptsOf(from)
  const isInGrace = now < graceEndsAt
  return {
    name: 'waiting',
    attempts: { failures: failures + 1, ...(isInGrace ? { graceEndsAt } : { error }) },
    retryAt: now + backoffDelay(failures, MIN_RETRY_MS, isInGrace ? MAX_GRACE_RETRY_MS : MAX_RETRY_MS),
  }
}
