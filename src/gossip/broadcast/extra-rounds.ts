/**
 * When gossip has rounds beside its ticks. News does not wait for a tick, but a packet for each
 * message would cost more than the news is worth. So a round has a price. It is free if its packets
 * are a third full, and costs a token if they carry one short event:
 *
 *     share of a packet    up to 0.11    0.22     0.33 and more
 *     price in tokens      1             0.5      0
 *
 * There is a token for each tick, and unused ones are saved for a while. So an event that
 * comes alone spreads at once, and in a slow stream of events the number of packets at most
 * doubles. Half of the saved tokens are for messages of this node and of applications,
 * whatever happens to other members.
 *
 * After a quiet time the second round follows the first in the same turn. No other message is
 * likely to share it, and waking two threads again costs more than its packets.
 *
 * Full packets do not wait for each other. They are bounded by the number of rounds a second.
 */

/**
 * How much of a packet the waiting messages fill: those of this node and of applications, and all.
 */
interface Shares {
  readonly own: number
  readonly all: number
}

/** A packet is worth its price when it is full to this share. */
const WORTHWHILE_FILL = 0.33
/** Up to this share it has the full price. */
const SMALL_FILL = 0.11
const MAX_TOKENS = 10
/**
 * Milliseconds between two rounds whose packets are not full: about the time in which a packet
 * arrives and its news is passed on.
 */
const ROUND_GAP_MS = 5
/** Milliseconds without a round after which there is no gap. */
const IDLE_MS = 100
/** Full packets come in bursts: those of so many milliseconds may leave at once. */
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
    this.#rounds = this.#mostRounds
  }

  /** The earliest time of a round for these messages. */
  nextAt({ own, all }: Shares): number {
    if (all === 0) return Number.POSITIVE_INFINITY
    const allowedAt = this.#countedAt + ((1 - this.#rounds) * 1_000) / this.#perSecond
    if (all >= 1) return allowedAt
    const price = priceOf(all)
    const needed = price === 0 || own > 0 ? price : price + MAX_TOKENS / 2
    const paidAt = this.#countedAt + (needed - this.#tokens) * this.#tickInterval
    return Math.max(allowedAt, paidAt, this.#lastAt + this.#gap)
  }

  /** A round with these messages begins. */
  begin(now: number, { all }: Shares): void {
    const passed = now - this.#countedAt
    this.#tokens = Math.min(MAX_TOKENS, this.#tokens + passed / this.#tickInterval) - priceOf(all)
    this.#rounds = Math.min(this.#mostRounds, this.#rounds + (passed * this.#perSecond) / 1_000) - 1
    this.#countedAt = now
    this.#gap = now - this.#lastAt >= IDLE_MS ? 0 : ROUND_GAP_MS
    this.#lastAt = now
  }

  get #mostRounds(): number {
    return Math.max(1, (this.#perSecond * BURST_MS) / 1_000)
  }
}

function priceOf(share: number): number {
  return Math.min(1, Math.max(0, (WORTHWHILE_FILL - share) / (WORTHWHILE_FILL - SMALL_FILL)))
}
