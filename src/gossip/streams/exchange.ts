/** The caller's view of a push/pull, and the interpretation of peers' errors. */

import type { Refusal } from '../../errors/joins.ts'
import type { StreamStep } from '../../wire/framing/stream-reader.ts'
import { readError } from '../../wire/messages/pings.ts'
import type { PeerEntry } from '../table/own-entry.ts'

export type Reason = 'join' | 'sync'

/**
 * Whether the old user events of a push/pull are delivered. `unasked`: the application requested
 * neither the push/pull nor old events.
 */
export type OldEvents = 'deliver' | 'ignore' | 'unasked'

/**
 * Whether a peer has too many push/pulls. `certain`: it said so. `possible`: it closed the
 * connection without a response.
 */
export type Overload = 'certain' | 'possible'

/**
 * The results of a push/pull: how the peer's state lists this node, and the likely cause of a
 * rejection.
 */
export interface Findings {
  peerEntry?: PeerEntry
  refusal?: Refusal
  /** Set if a retry may succeed soon. */
  overload?: Overload
  /** The ping for the expected name was closed without an ack, as a member with another name does. */
  isNameUnanswered?: true
  /** The other end has closed or reset the connection before its response was complete. */
  isClosed?: true
  /** The response is not in the protocol of a member. */
  isOtherProtocol?: true
  /** The first few members of the peer's state that were not in the member table. */
  newNames?: readonly string[]
}

/** The encoded members of a peer's state. */
export type PeerNodes = Pick<Extract<StreamStep, { kind: 'push-pull' }>, 'bytes' | 'nodes' | 'nodesStart'>

/** An outgoing push/pull. `done` is called once, with the error or an empty string. */
export interface Exchange {
  reason: Reason
  oldEvents: OldEvents
  /** Called once the peer has accepted the connection, before this node's state is sent. */
  onSend?: () => void
  /** Called before `done` if the peer's state was merged. */
  onMerged?: ((state: PeerNodes) => void) | undefined
  done(error: string, findings: Findings): void
}

const MAX_PEER_ERROR_CHARS = 200
/** The rejection reasons that indicate a key mismatch. */
export const KEY_REASONS: ReadonlySet<string> = new Set(['decrypt', 'encrypted', 'unencrypted'])

/** A peer closes the connection silently if it has a different label, or too many push/pulls. */
export const SILENT_CLOSE_MESSAGE = 'the connection was closed without an answer'
export const OTHER_PROTOCOL_MESSAGE =
  'the answer is in another protocol, such as HTTP or TLS: this is not a cluster port'
/**
 * Sent to a peer while this node has too many push/pulls. Folkmoot members recognise this text and
 * retry.
 */
export const BUSY_MESSAGE = 'too many push/pulls at once'

/**
 * Describes a response that is not a push/pull. Peers word their errors freely, so the text is not
 * parsed, except for `BUSY_MESSAGE`. Otherwise the reason is `likely`, which the caller derives
 * from whether labels or keys are in use.
 */
export function describeRefusal(step: StreamStep, likely: Refusal): { error: string; findings: Findings } {
  if (step.kind === 'err') {
    const text = readError(step.bytes, step.start, step.end)
    if (text === BUSY_MESSAGE)
      return { error: `the member has ${BUSY_MESSAGE}`, findings: { refusal: 'busy', overload: 'certain' } }
    return { error: `the peer refused the exchange: ${quoted(text)}`, findings: { refusal: likely } }
  }
  if (step.kind !== 'refused') return { error: `answered with ${step.kind}`, findings: { refusal: 'other' } }
  if (step.reason === 'type')
    return { error: OTHER_PROTOCOL_MESSAGE, findings: { refusal: 'other', isOtherProtocol: true } }
  const error = `the answer was unusable: ${step.reply === '' ? step.reason : step.reply}`
  return { error, findings: { refusal: KEY_REASONS.has(step.reason) ? 'key' : 'other' } }
}

/** The text of a peer's error, quoted and shortened, since it may contain anything. */
function quoted(text: string | undefined): string {
  return text === undefined ? 'no readable reason' : JSON.stringify(text.slice(0, MAX_PEER_ERROR_CHARS))
}
