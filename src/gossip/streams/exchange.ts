/** What a push/pull is for its callers, and what the errors of peers mean. */

import type { Refusal } from '../../errors/errors.ts'
import type { StreamStep } from '../../wire/framing/stream-reader.ts'
import { readError } from '../../wire/messages/pings.ts'
import type { PeerEntry } from '../table/own-entry.ts'

export type Reason = 'join' | 'sync'

/**
 * Whether old user events of a push/pull are delivered. `unasked`: the application has asked
 * neither for it nor for old events.
 */
export type OldEvents = 'deliver' | 'ignore' | 'unasked'

/**
 * Whether a peer has too many push/pulls. `certain`: it said so. `possible`: it closed the
 * connection without an answer.
 */
export type Overload = 'certain' | 'possible'

/**
 * Results of a push/pull: how the peer's state shows this node, and the likely reason of a refusal.
 */
export interface Findings {
  peerEntry?: PeerEntry
  refusal?: Refusal
  /** Set where another try may succeed soon. */
  overload?: Overload
}

/** A push/pull that this node starts. `done` is called once, with the error or an empty text. */
export interface Exchange {
  reason: Reason
  oldEvents: OldEvents
  done(error: string, findings: Findings): void
}

const MAX_PEER_ERROR_CHARS = 200
/** Why a stream is refused when its keys are not those of this node. */
export const KEY_REASONS: ReadonlySet<string> = new Set(['decrypt', 'encrypted', 'unencrypted'])

/**
 * A peer closes the connection without an answer when it has another label, or too many push/pulls.
 */
export const SILENT_CLOSE_MESSAGE = 'the connection was closed without an answer'
/**
 * The error that a peer gets while this node has too many push/pulls. Folkmoot members know
 * this text and try again.
 */
export const BUSY_MESSAGE = 'too many push/pulls at once'

/**
 * Describes an answer that is no push/pull. Peers word their errors as they like, so the reason is
 * not read out of the text, except for `BUSY_MESSAGE`. Otherwise it is `likely`, which the caller chooses
 * by whether labels or keys are in use.
 */
export function describeRefusal(step: StreamStep, likely: Refusal): { error: string; findings: Findings } {
  if (step.kind === 'err') {
    const text = readError(step.bytes, step.start, step.end)
    if (text === BUSY_MESSAGE)
      return { error: `the member has ${BUSY_MESSAGE}`, findings: { refusal: 'busy', overload: 'certain' } }
    return { error: `the peer refused the exchange: ${quoted(text)}`, findings: { refusal: likely } }
  }
  if (step.kind !== 'refused') return { error: `answered with ${step.kind}`, findings: { refusal: 'other' } }
  const error = `the answer was unusable: ${step.reply === '' ? step.reason : step.reply}`
  return { error, findings: { refusal: KEY_REASONS.has(step.reason) ? 'key' : 'other' } }
}

/** The text of a peer's error, quoted and shortened, since it may contain anything. */
function quoted(text: string | undefined): string {
  return text === undefined ? 'no readable reason' : JSON.stringify(text.slice(0, MAX_PEER_ERROR_CHARS))
}
