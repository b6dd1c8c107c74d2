/**
 * Rate-limits warnings that could repeat forever: one per subject, and by default 20 in total, in any
 * 10 minutes.
 */
import { decodeText } from './bytes.ts'
import type { Counters } from './counters.ts'
import { Throttle } from './rate-limits.ts'

/** The minimum time between two warnings about one subject. */
export const WARN_INTERVAL_MS = 600_000
const DEFAULT_MAX_LINES = 20

export class LimitedLog {
  readonly #log: Log
  readonly #counters: Counters | undefined
  readonly #maxLines: number
  /** The time of the last warning about each subject, oldest first. */
  readonly #lastAt = new Map<string, number>()

  /** `counters` counts the suppressed warnings. */
  constructor(log: Log, counters: Counters | undefined, maxLines: number = DEFAULT_MAX_LINES) {
    this.#log = log
    this.#counters = counters
    this.#maxLines = maxLines
  }

  /**
   * `subject` identifies the problem, for example a kind of error and the peer that causes it.
   * On a hot path, pass a function as `text`: it is not called for a suppressed warning.
   */
  warn(subject: string, text: string | (() => string), now: number): void {
    this.#lapse(now)
    if (this.#lastAt.size >= this.#maxLines || this.#lastAt.has(subject))
      return this.#counters?.add('warnings.withheld')
    this.#lastAt.set(subject, now)
    this.#log('warn', typeof text === 'string' ? text : text())
  }

  #lapse(now: number): void {
    for (const [subject, at] of this.#lastAt) {
      if (now - at < WARN_INTERVAL_MS) break
      this.#lastAt.delete(subject)
    }
  }
}

export type LogLevel = 'debug' | 'info' | 'warn' | 'error'

/** Marks a line that an application without a logger gets as a process warning after a grace period. */
export type SeedProblem = 'unanswered' | 'failed'

/**
 * Marks a line that such an application gets at once. The value cannot change: other releases pass
 * it, both from the processes of a shared member and from other copies of the package.
 */
export const SHOW_AT_ONCE = 'unusable'

export type LogProblem = SeedProblem | typeof SHOW_AT_ONCE

/** Logs a message for the operator without blocking. Never called per packet. */
export type Log = (level: LogLevel, message: string, problem?: LogProblem) => void

/** For a problem that no error and no event reports. Without a logger, it is a process warning. */
export function showWarning(actor: { readonly log: Log }, message: string): void {
  actor.log('warn', message, SHOW_AT_ONCE)
}

const MAX_NAMED_PEERS = 256
const NAMED_PEERS_TTL_MS = 3_600_000

/**
 * Warnings about messages with a different label, an unknown key or another protocol. The usual cause
 * is misconfiguration, but anyone can send such packets, so warnings are rate-limited: one label
 * warning per peer and hour, for up to 256 peers, and one of each other kind every 10 minutes. All
 * messages are counted.
 */
export class FramingWarnings {
  readonly #log: Log
  /** The label of this node, for messages. */
  readonly #label: string
  readonly #keyringFile: string
  readonly #named = new Set<string>()
  #namedSince = Number.NEGATIVE_INFINITY
  readonly #warnings = new Throttle<'keys' | 'protocol'>(WARN_INTERVAL_MS, 2)

  /** `keyringFile` is empty if the keys come from the options. */
  constructor(log: Log, label: Uint8Array, keyringFile: string) {
    this.#log = log
    this.#keyringFile = keyringFile
    this.#label = labelText(label)
  }

  /** A message from `peer` has a different label. `label` is undefined if it is unknown. */
  onOtherLabel(what: 'packets' | 'streams', peer: string, label: Uint8Array | undefined, now: number): void {
    if (now - this.#namedSince > NAMED_PEERS_TTL_MS) {
      this.#named.clear()
      this.#namedSince = now
    }
    if (this.#named.size === MAX_NAMED_PEERS || this.#named.has(peer)) return
    this.#named.add(peer)
    const theirs = label === undefined ? 'another label' : labelText(label)
    this.#log('warn', `${what} from ${peer} come with ${theirs} and are dropped: ours is ${this.#label}`)
  }

  /** `peer` has opened a connection that does not begin with a message. */
  onOtherProtocol(peer: string, now: number): void {
    if (!this.#warnings.allows('protocol', now)) return
    this.#log(
      'warn',
      `a connection from ${peer} was closed: it uses another protocol, such as HTTP or TLS. Does a scrape or a health check use the cluster port?`,
    )
  }

  /** A message from `peer` is unencrypted, or no installed key decrypts it. */
  onUnreadable(what: 'packet' | 'stream', peer: string, now: number): void {
    if (!this.#warnings.allows('keys', now)) return
    this.#log(
      'warn',
      `a ${what} from ${peer} was refused: it is not encrypted, or encrypted with an unknown key. ${this.#keyringFile === '' ? 'Do all members have the same keys?' : staleKeyring(this.#keyringFile)}`,
    )
  }
}

/** A hint for a member that was down during a key rotation. */
export function staleKeyring(keyringFile: string): string {
  return `The local keys are from ${keyringFile}, unless encryptionKeys or FOLKMOOT_KEY has changed: if this member missed a rotation, write the new key there`
}

function labelText(label: Uint8Array): string {
  // JSON quotes the label, so that a label from the network cannot add lines to the log.
  return label.length === 0 ? 'no label' : `label ${JSON.stringify(decodeText(label))}`
}
