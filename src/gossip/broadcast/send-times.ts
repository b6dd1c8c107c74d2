/**
 * Schedules each send of a message. memberlist sends a message to a few members per tick, until its
 * retransmit limit is reached. Here most sends happen immediately, and the rest stay at the tick
 * where memberlist would make them. A half-second network outage therefore loses no more messages
 * than with memberlist.
 *
 *     8 sends       1 2 3         4 5 6         7 8
 *     memberlist    tick 1        tick 2        tick 3
 *     here          immediately   within 5 ms   tick 3
 *
 * Clusters of 100 or more have further early rounds, since six sends miss one member in 400.
 *
 * A message is young while it has a round that needs no tick.
 */
import type { Clock } from '../../mail/actor.ts'
import type { Numbers } from '../../options/defaults.ts'

/**
 * A gossip round at a tick, an extra one for young messages, or one that sends new messages to
 * every member (`fan-out.ts`).
 */
export type Round = 'tick' | 'extra' | 'fan-out'

/** The messages that a packet takes. */
export interface Choice {
  readonly round: Round
  /**
   * The time until which a message must have been added if it was sent so often. `-Infinity`: none
   * that was sent so often.
   */
  addedBy(sends: number): number
  /** The sends that the packet uses: one for each member that gets it, but fewer in a fan-out. */
  readonly receivers: number
}

/** The sends of a message that need no tick. */
interface Early {
  /** The members that get the message in each round. */
  readonly receivers: number
  /** The message is young until it was sent so often. */
  readonly youngUntil: number
}

/** When messages with the same number of sends are sent. */
interface Plan {
  readonly early: Early
  readonly atTick: Choice
  readonly inExtraRound: Choice['addedBy']
}

// Results of `addedBy`.
const EVERY_MESSAGE = Number.POSITIVE_INFINITY
const NO_MESSAGE = Number.NEGATIVE_INFINITY
const NONE: Early = { receivers: 0, youngUntil: 0 }

/** All messages, in a packet for one member, as in memberlist. */
export const ANY: Choice = { round: 'tick', addedBy: () => EVERY_MESSAGE, receivers: 1 }
const UNSENT: Choice['addedBy'] = (sends) => (sends === 0 ? EVERY_MESSAGE : NO_MESSAGE)

/** One send in this many waits for a tick. */
const LATE_SEND_DIVISOR = 4
/**
 * Early sends beyond the natural logarithm of the number of members. With two, all are reached
 * seven times in eight. A member that is left out waits for a tick.
 */
const EXTRA_EARLY_SENDS = 2

export type SendSettings = Pick<Numbers, 'gossipInterval' | 'gossipNodes' | 'extraGossipRounds'>

export class SendTimes {
  readonly #settings: SendSettings
  readonly #clock: Clock
  /**
   * Cached by the number of sends, for a cluster with `#others` other members. Each gossip turn
   * reads them several times.
   */
  readonly #plans = new Map<number, Plan>()
  #others = -1

  constructor(settings: SendSettings, clock: Clock) {
    this.#settings = settings
    this.#clock = clock
  }

  /**
   * The early sends of a message with `limit` sends in total, in a cluster with `others` other
   * members.
   */
  early(limit: number, others: number): Early {
    return this.#planOf(limit, others).early
  }

  /** Which messages with `limit` sends go into a packet for this many receivers. */
  choice(round: Round, receivers: number, limit: number, others: number): Choice {
    const { early, atTick, inExtraRound } = this.#planOf(limit, others)
    if (round === 'fan-out') return { round, addedBy: UNSENT, receivers: early.youngUntil }
    if (receivers === 0) return { ...ANY, receivers }
    return round === 'tick' ? atTick : { round, addedBy: inExtraRound, receivers }
  }

  #planOf(limit: number, others: number): Plan {
    if (others !== this.#others) {
      this.#others = others
      this.#plans.clear()
    }
    const known = this.#plans.get(limit)
    if (known !== undefined) return known
    const early = this.#earlySends(limit, others)
    const inExtraRound = (sends: number) => (sends < early.youngUntil ? EVERY_MESSAGE : NO_MESSAGE)
    const plan = { early, atTick: this.#choiceAtTick(early, others), inExtraRound }
    this.#plans.set(limit, plan)
    return plan
  }

  #earlySends(limit: number, others: number): Early {
    if (this.#settings.extraGossipRounds === 0 || others <= 0) return NONE
    const maxEarly = limit - Math.ceil(limit / LATE_SEND_DIVISOR)
    const atTick = this.#atTick(others)
    // Two rounds, unless a single one has room for as many sends.
    const [inOne, inTwo] = [Math.min(atTick, maxEarly), Math.min(atTick, maxEarly >> 1)]
    if (inOne <= 0) return NONE
    if (2 * inTwo <= inOne) return { receivers: inOne, youngUntil: 1 }
    const needed = Math.ceil((Math.log(others) + EXTRA_EARLY_SENDS) / inTwo)
    const rounds = Math.max(2, Math.min(needed, Math.floor(maxEarly / inTwo)))
    return { receivers: inTwo, youngUntil: (rounds - 1) * inTwo + 1 }
  }

  #choiceAtTick({ youngUntil }: Early, others: number): Choice {
    if (youngUntil === 0) return ANY
    const atTick = this.#atTick(others)
    const addedBy = (sends: number) =>
      sends < atTick
        ? EVERY_MESSAGE
        : this.#clock.now - this.#settings.gossipInterval * Math.floor(sends / atTick)
    return { round: 'tick', addedBy, receivers: 1 }
  }

  #atTick(others: number): number {
    return Math.max(1, Math.min(this.#settings.gossipNodes, others))
  }
}
