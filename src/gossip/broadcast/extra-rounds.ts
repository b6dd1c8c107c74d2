/**
 * Decides when gossip has rounds between its ticks. A new message does not wait for a tick, but a
 * packet for each message would be wasteful. So a token bucket limits the rounds. A round is free if
 * its packets are a third full, and costs a token if they carry one short event:
 *
 *     share of a packet    up to 0.11    0.22     0.33 and more
 *     price in tokens      1             0.5      0
 *
 * The bucket gains a token with each tick. So a single event spreads immediately, and a slow stream
 * of events at most doubles the number of packets.
 *
 * In a mass failure, every member forwards many updates about other members. A round with nothing
 * else must be twice as full for the same price, and leaves half of the tokens to the messages of
 * this node and of applications.
 *
 * After an idle period, the second round follows the first in the same turn. No other message is
 * likely to share it, and waking two threads again costs more than its packets.
 *
 * Full packets are limited only by `extraGossipRounds`.
 */

/**
 * How much of a packet the waiting messages fill: those of this node and of applications, and all.
 */
export interface Shares {
  readonly own: number
  readonly all: number
}

/** The share of a packet from which a round is free, and up to which it has the full price. */
const FREE_FILL = 0.33
const FULL_PRICE_FILL = 0.11
const MAX_TOKENS = 10
/**
 * Milliseconds between two rounds whose packets are not full: about the time in which a packet
 * arrives and its messages are forwarded.
 */
const ROUND_GAP_MS = 5
/** After this long without a round, there is no gap. */
const IDLE_MS = 100
/** Full packets come in bursts: the allowance of this period may be sent together. */
const BURST_MS = 50

export class ExtraRounds {
  readonly #perSecond: number
  readonly #tickInterval: number
  #tokens = MAX_TOKENS
  /** Rounds that may begin now. */
  #rounds: number
  #countedAt = 0
  #lastAt = Number.NEGATIVE_INFINITY
  #gap = ROUND_GAP_MS

  constructor(perSecond: number, tickInterval: number) {
    this.#perSecond = perSecond
    this.#tickInterval = tickInterval
    this.#rounds = this.#maxRounds
  }

  /** The earliest time of a round for these messages. */
  nextAt(shares: Shares): number {
    const { own, all } = shares
    if (all === 0) return Number.POSITIVE_INFINITY
    const allowedAt = this.#countedAt + ((1 - this.#rounds) * 1_000) / this.#perSecond
    if (all >= 1) return allowedAt
    const price = priceOf(shares)
    const needed = price === 0 || own > 0 ? price : price + MAX_TOKENS / 2
    const paidAt = this.#countedAt + (needed - this.#tokens) * this.#tickInterval
    return Math.max(allowedAt, paidAt, this.#lastAt + this.#gap)
  }

  /** A round with these messages begins. */
  begin(now: number, shares: Shares): void {
    const passed = now - this.#countedAt
    this.#tokens = Math.min(MAX_TOKENS, this.#tokens + passed / this.#tickInterval) - priceOf(shares)
    this.#rounds = Math.min(this.#maxRounds, this.#rounds + (passed * this.#perSecond) / 1_000) - 1
    this.#countedAt = now
    this.#gap = now - this.#lastAt >= IDLE_MS ? 0 : ROUND_GAP_MS
    this.#lastAt = now
  }

  get #maxRounds(): number {
    return Math.max(1, (this.#perSecond * BURST_MS) / 1_000)
  }
}

function priceOf({ own, all }: Shares): number {
  const fill = own > 0 ? all : all / 2
  return Math.min(1, Math.max(0, (FREE_FILL - fill) / (FREE_FILL - FULL_PRICE_FILL)))
}
