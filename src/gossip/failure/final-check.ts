/**
 * Pings a suspect before it is declared dead. A refutation is spread by gossip and can miss one
 * node, which would then declare a live member dead. So the suspect gets a suspect message and a
 * ping, twice in each of the last two probe intervals.
 *
 *     timeout nearly over --> suspect message and ping --> no ack --> dead when the timeout is over
 *                                                      '-> ack    --> push/pull with the suspect, whose state has the refutation
 *
 * The way to the suspect may be cut for this node alone. So with each ping a few other members are
 * asked whether they have a refutation.
 *
 * An ack extends the timeout by one probe interval at most. memberlist declares a member dead
 * without these pings.
 */

import { BoundedMap } from '../../util/bounded-map.ts'
import { fromLatin } from '../../util/bytes.ts'
import { formatIp } from '../../wire/address.ts'
import type { GossipContext } from '../context.ts'
import type { Announcer } from '../membership/announcer.ts'
import type { Membership } from '../membership/membership.ts'
import type { PushPull } from '../push-pull/push-pull.ts'
import { NODE_STATE } from '../table/protocol-rules.ts'

/**
 * Pings in one probe interval. More are skipped and counted: so many suspects have another
 * cause than lost messages.
 */
const MAX_PINGS_PER_INTERVAL = 64
const MAX_PENDING_PINGS = 256
const MAX_CONCURRENT_PUSH_PULLS = 4

export class FinalCheck {
  readonly #context: GossipContext
  readonly #announcer: Announcer
  readonly #membership: Membership
  readonly #pushPull: PushPull
  /** Pinged members by the number of the ping. */
  readonly #pinged = new BoundedMap<number, { row: number; instance: number }>(MAX_PENDING_PINGS)
  #lastNumber = 0
  #exchanges = 0
  #countedFrom = Number.NEGATIVE_INFINITY
  #counted = 0

  constructor(context: GossipContext, announcer: Announcer, membership: Membership, pushPull: PushPull) {
    this.#context = context
    this.#announcer = announcer
    this.#membership = membership
    this.#pushPull = pushPull
  }

  get wakeAt(): number {
    return this.#membership.suspicions.nextAt
  }

  /**
   * Pings the suspects whose timeout is nearly over, and declares those dead whose timeout is over.
   */
  wake(): void {
    const { members, clock, counters } = this.#context
    const { suspicions } = this.#membership
    for (let due = suspicions.due(clock.now); due !== undefined; due = suspicions.due(clock.now)) {
      const { row } = due
      if (members.state[row] !== NODE_STATE.suspect) suspicions.end(row)
      else if (due.what === 'ping') this.ping(row)
      else {
        if (due.support === 'unconfirmed') counters.add('memberlist.degraded.timeout')
        this.#membership.declareDead(row)
      }
    }
  }

  ping(row: number): void {
    const { members, counters, outbox } = this.#context
    if (!this.#mayPing()) return counters.add('folkmoot.appeals-skipped')
    counters.add('folkmoot.appeals')
    this.#announcer.sendOwnState(row)
    this.#askOthers(row)
    this.#lastNumber += 1
    this.#pinged.set(this.#lastNumber, { row, instance: members.instance.get(row) })
    outbox.toDetector({
      type: 'ping',
      for: 'suspicion',
      number: this.#lastNumber,
      name: members.name(row).slice(),
      ip: formatIp(members.address(row)),
      port: members.port[row],
    })
  }

  /** A suspect has acknowledged the ping of this number. */
  onAck(number: number): void {
    const { members, counters, clock, settings } = this.#context
    const pinged = this.#pinged.get(number)
    this.#pinged.delete(number)
    if (pinged === undefined) return
    const { row, instance } = pinged
    const isSame = row < members.rowCount && members.isUsed(row) && members.instance.get(row) === instance
    if (!isSame || members.state[row] !== NODE_STATE.suspect) return
    if (!this.#membership.suspicions.extend(row, clock.now + settings.probeInterval)) return
    counters.add('folkmoot.appeals-answered')
    this.#exchangeState(row)
  }

  #askOthers(row: number): void {
    const accusers = [...this.#membership.suspicions.suspectedBy(row)]
    // A suspicion of this node is a question too.
    if (accusers.includes(this.#context.self.key)) this.#announcer.repeatSuspicion(row)
    else this.#announcer.askForRefutation(row, fromLatin(accusers[0]))
  }

  #exchangeState(row: number): void {
    if (this.#exchanges >= MAX_CONCURRENT_PUSH_PULLS) return
    const { members } = this.#context
    this.#exchanges += 1
    const done = () => {
      this.#exchanges -= 1
    }
    const exchange = { reason: 'sync', oldEvents: 'unasked', done } as const
    this.#pushPull.start(formatIp(members.address(row)), members.port[row], exchange)
  }

  #mayPing(): boolean {
    const { clock, settings } = this.#context
    if (clock.now - this.#countedFrom >= settings.probeInterval) {
      this.#countedFrom = clock.now
      this.#counted = 0
    }
    this.#counted += 1
    return this.#counted <= MAX_PINGS_PER_INTERVAL
  }
}
