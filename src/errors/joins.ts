/** The errors of a join. */

import { printableLine } from '../util/printable.ts'
import { FolkmootError } from './errors.ts'

/** The join reached no member. Nothing has changed. */
export class JoinFailed extends FolkmootError {
  static override readonly name: string = 'JoinFailed'
  /** The outcome of each seed. */
  readonly outcomes: readonly SeedOutcome[]

  constructor(outcomes: readonly SeedOutcome[]) {
    super('ERR_JOIN_FAILED', `no member was reached: ${printableLine(seedErrors(outcomes))}`)
    this.outcomes = outcomes
  }
}

/**
 * A seed refused the join, or this member rejected the seed's state. `reason` is the likely cause.
 * If a seed was `reached`, this member lists the cluster's members, but they do not list it.
 */
export class JoinRefused extends FolkmootError {
  static override readonly name: string = 'JoinRefused'
  readonly reason: Refusal
  /** The reason in words. */
  readonly detail: string
  /** The outcome of each seed. */
  readonly outcomes: readonly SeedOutcome[]

  constructor(reason: Refusal, detail: string, outcomes: readonly SeedOutcome[], ending = '') {
    super('ERR_JOIN_REFUSED', `the join was refused (${REFUSALS[reason]}): ${printableLine(detail, ending)}`)
    this.reason = reason
    this.detail = detail
    this.outcomes = outcomes
  }
}

/** `protocol` is only for `folkmoot doctor`. An error has the reason `other` in that case. */
export const REFUSALS: Record<Refusal | 'protocol', string> = {
  label: 'probably a different label, or too busy',
  busy: 'too busy',
  key: 'probably the keys differ, or only one side has one',
  version: 'the protocol versions are incompatible',
  rule: 'an admission rule',
  name: 'the name is taken',
  other: 'rejected by the seed',
  protocol: 'it uses another protocol, such as HTTP or TLS: this is not a cluster port',
}

/**
 * Why a join is unconfirmed. `firewall`: no UDP packet came back. `silent`: the seed stopped
 * responding, or lists this member as gone. `missing`: no live member matches `confirmedBy`.
 */
export type Doubt = 'firewall' | 'silent' | 'missing'

/**
 * A seed was reached, but no member was seen to list this one in time. Nothing is undone: the join
 * may have succeeded, or may succeed later, for example when a firewall is opened.
 */
export class JoinUnconfirmed extends FolkmootError {
  static override readonly name: string = 'JoinUnconfirmed'
  readonly reason: Doubt
  /** The reason in words. */
  readonly detail: string
  /** The outcome of each seed. */
  readonly outcomes: readonly SeedOutcome[]

  constructor(reason: Doubt, detail: string, outcomes: readonly SeedOutcome[]) {
    super('ERR_JOIN_UNCONFIRMED', `the join is not confirmed (${reason}): ${printableLine(detail)}`)
    this.reason = reason
    this.detail = detail
    this.outcomes = outcomes
  }
}

/** The outcome of one seed of a join. */
export interface SeedOutcome {
  seed: string
  /** The addresses that the seed was resolved to, as `ip:port` or `[ipv6]:port`. */
  addresses: string[]
  /** Whether one of them exchanged its state with this member, or is a listed member that has responded. */
  reached: boolean
  /** Whether one of them is the address of this member. It is not dialled. */
  own: boolean
  /** Why the seed was not reached. Empty when it was. */
  error: string
  /** The likely reason, when the seed answered and the join was refused. */
  refusal?: Refusal
  /**
   * The code of the resolver's error, such as `ENOTFOUND`.
   * @internal
   */
  dnsCode?: string
  /**
   * Set if the cause of `refusal` is another protocol. `silent`: the seed has closed the join without a
   * response, and only a further check has found the cause.
   * @internal
   */
  otherProtocol?: 'answered' | 'silent'
  /**
   * Set if the seed has several addresses, and `refusal` does not hold for all of them.
   * @internal
   */
  isPartlyRefused?: boolean
}

/**
 * Why a join was refused, as far as this member can tell.
 * - `label`: the seed closed the connection without a response. Members with a different label do
 *   this, and so do Serf agents with too many concurrent joins.
 * - `busy`: the seed has too many concurrent joins.
 * - `key`: the keys differ, or only one side has a key.
 * - `version`: the protocol versions are incompatible.
 * - `rule`: an admission rule on either side.
 * - `name`: another member has this name.
 * - `other`: see the error message. For example, the seed is the port of an HTTP or TLS server.
 */
export type Refusal = 'label' | 'busy' | 'key' | 'version' | 'rule' | 'name' | 'other'

/**
 * Each seed with its error, on one line. An error that begins with the seed's address
 * does not repeat it.
 */
export function seedErrors(outcomes: readonly SeedOutcome[]): string {
  return outcomes
    .map(
      ({ seed, error }) =>
        `${seed} (${error.startsWith(`${seed}: `) ? error.slice(seed.length + 2) : error})`,
    )
    .join(', ')
}
