/**
 * At the address of a seed that has left, only a member with the same name is joined. A name does
 * not identify a cluster, so that rule can err in both directions, and nothing else would show it:
 * a host that has moved to another cluster merges the two, and a renamed seed stays apart.
 * A deploy through a single seed looks like the first case, and is far more common.
 */

import type { ResolvedAddress } from '../../mail/mail.ts'
import { textOf } from '../../util/bytes.ts'
import { showWarning } from '../../util/log-limiter.ts'
import { formatAddress } from '../../wire/address.ts'
import type { GossipContext } from '../context.ts'
import type { Findings } from '../streams/exchange.ts'

/** A busy member, or the proxy of one that restarts, also closes a ping without an ack. */
const MIN_UNANSWERED_PINGS = 3

/** Consecutive pings for the name of a seed that were closed without an ack. */
interface UnansweredPings {
  count: number
  readonly since: number
  hasWarned: boolean
}

export class LeftSeedWarnings {
  readonly #context: GossipContext
  /** The key is the name that `LeftAddresses` keeps for a leave, so both entries end together. */
  readonly #unanswered = new WeakMap<Uint8Array, UnansweredPings>()

  constructor(context: GossipContext) {
    this.#context = context
  }

  /** A push/pull has ended at an address of `seed`, from which the member `name` had left. */
  onExchange(seed: string, { ip, port }: ResolvedAddress, name: Uint8Array, findings: Findings): void {
    const address = formatAddress(ip, port)
    const subject = seed === address ? `the seed ${seed}` : `the seed ${seed} (${address})`
    if (findings.isNameUnanswered) return this.#onUnanswered(subject, name)
    this.#unanswered.delete(name)
    // A seed that lists this member has rejoined by itself.
    if (findings.peerEntry?.state !== 'absent') return
    const stranger = findings.newNames?.find((other) => other !== textOf(name))
    if (stranger === undefined) return
    const labelHint =
      this.#context.framing.label.length > 0 ? '' : ', which a label for each cluster prevents'
    showWarning(
      this.#context,
      `${subject} had left as "${textOf(name)}", and has returned with members that were unknown here, ` +
        `such as "${stranger}". In a deploy, this happens if new members join a restarted seed before the ` +
        'others have reconnected to it. To avoid that brief split, add a second address to seeds, and restart ' +
        'one seed at a time. If those members belong to another cluster instead, the two have now merged' +
        labelHint,
    )
  }

  #onUnanswered(subject: string, name: Uint8Array): void {
    const { clock, settings } = this.#context
    const pings = this.#unanswered.get(name) ?? { count: 0, since: clock.now, hasWarned: false }
    this.#unanswered.set(name, pings)
    pings.count += 1
    // The first retries of a member that is alone follow each other within seconds.
    const isLasting =
      pings.count >= MIN_UNANSWERED_PINGS && clock.now - pings.since >= settings.rejoin.maxInterval
    if (!isLasting || pings.hasWarned) return
    pings.hasWarned = true
    showWarning(
      this.#context,
      `${subject} has left, and its address accepts connections but no longer responds to the name ` +
        `"${textOf(name)}". A member with another name is not joined there. If it belongs to this cluster, ` +
        'give it the old nodeName, or add a running member to its seeds. Otherwise remove the address ' +
        'from seeds, and give each cluster its own label',
    )
  }
}
