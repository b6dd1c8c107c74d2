/**
 * Decides which names may open links if there are admission rules, and logs refused links.
 *
 *     the member is    a process that was admitted before    any other process
 *     alive, suspect   admitted                              admitted
 *     left             admitted                              after a delay, unless it is refused
 *     failed           admitted                              not admitted
 *
 * A member that has left may still be finishing its work. Its opener looks like that of a new
 * process with the same name, so the delay lets the alive message of a new process arrive first.
 */

import { STATUS } from '../../mail/event-records.ts'
import { BoundedMap, BoundedSet } from '../../util/bounded-map.ts'
import { textOf, toLatin } from '../../util/bytes.ts'
import { LimitedLog } from '../../util/log-limiter.ts'
import { printable } from '../../util/printable.ts'
import type { Claim } from '../../wire/messages/claim.ts'
import type { GossipContext } from '../context.ts'
import { isActive } from '../table/protocol-rules.ts'

/** Beyond these limits the oldest entry is evicted, and its process counts as a new one. */
const MAX_PROCESSES = 16_384
const MAX_REFUSED_MEMBERS = 16_384
const MAX_UNLISTED_NAMES = 1_024
const MAX_LOGGED_NAME_BYTES = 128
/** The time for an alive message to spread, in gossip intervals per digit of the cluster's size. */
const SPREAD_INTERVALS = 5

const REASONS = {
  unsupported: 'this member does not support its version of links',
  network: 'its address is outside of cidrsAllowed',
  unencrypted: 'it is not encrypted',
  'not-admitted': 'no member with this name is admitted',
  full: 'this member has too many links',
} as const

export type LinkRefusal = keyof typeof REASONS

export class LinkAdmission {
  readonly #context: GossipContext
  readonly #log: LimitedLog
  readonly #admitted = new BoundedSet<string>(MAX_PROCESSES)
  /** When the delay of a process ends. */
  readonly #delayed = new BoundedMap<string, number>(MAX_PROCESSES)
  /** The instance of each row whose latest alive message was refused. */
  readonly #refused = new BoundedMap<number, number>(MAX_REFUSED_MEMBERS)
  /** When a link of each name was first refused. */
  readonly #unlistedSince = new BoundedMap<string, number>(MAX_UNLISTED_NAMES)

  constructor(context: GossipContext) {
    this.#context = context
    this.#log = new LimitedLog(context.log, context.counters)
  }

  /** Records the verdict of the rules on an alive message. */
  onVerdict({ bytes, nodeStart, nodeEnd }: Claim, isAdmitted: boolean): void {
    if (isAdmitted && this.#refused.size === 0) return
    const { members } = this.#context
    const row = members.find(bytes, nodeStart, nodeEnd)
    if (row < 0) return
    if (isAdmitted) this.#refused.delete(row)
    else this.#refused.set(row, members.instance.get(row))
  }

  /** `sender` identifies the process that dials. */
  admits(name: Uint8Array, sender: number): boolean {
    const { members } = this.#context
    const row = members.find(name, 0, name.length)
    if (row < 0) return false
    const key = `${row} ${members.instance.get(row)} ${sender}`
    if (!isActive(members.state[row]) && !this.#admitted.has(key) && !this.#isFinishing(row, key))
      return false
    this.#admitted.add(key)
    this.#delayed.delete(key)
    this.#unlistedSince.delete(toLatin(name.subarray(0, MAX_LOGGED_NAME_BYTES)))
    return true
  }

  logRefusal(reason: LinkRefusal, ip: string, source: Uint8Array): void {
    const { now } = this.#context.clock
    const name = source.subarray(0, MAX_LOGGED_NAME_BYTES)
    if (reason === 'not-admitted') {
      // The link of a joining member often overtakes its alive message, which needs no warning.
      const since = this.#unlistedSince.get(toLatin(name)) ?? now
      this.#unlistedSince.set(toLatin(name), since)
      if (now - since < 2 * this.#spreadTime) return
    }
    const text = `a link of "${printable(textOf(name))}" from ${ip} was refused: ${REASONS[reason]}`
    this.#log.warn(`${reason} ${ip}`, text, now)
  }

  #isFinishing(row: number, key: string): boolean {
    const { members, clock } = this.#context
    if (members.status[row] !== STATUS.left) return false
    if (this.#refused.get(row) === members.instance.get(row)) return false
    const endsAt = this.#delayed.get(key) ?? clock.now + this.#spreadTime
    this.#delayed.set(key, endsAt)
    return clock.now >= endsAt
  }

  get #spreadTime(): number {
    const { members, settings } = this.#context
    return SPREAD_INTERVALS * settings.gossipInterval * Math.ceil(Math.log10(members.nodeCount + 1))
  }
}
