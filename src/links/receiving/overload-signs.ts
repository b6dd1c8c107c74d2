/**
 * Recognizes the two kinds of overload that `concurrency` would prevent. Both lead only to a warning,
 * which must not appear for long polls, a slow dependency, a pause, or the application's own work.
 */
import type { Overload } from '../context.ts'
import type { Timed } from './shedding.ts'

/** With fewer calls at once, a limit would change little. */
const MANY_CALLS = 32
/** A call that takes less than this share of its timeout has not queued. It may have been a cache hit. */
const MIN_QUEUED_TIMEOUT_SHARE = 1 / 8
/** A queue moves steadily. It does not stand still for this share of a timeout. */
const MAX_STANDSTILL_TIMEOUT_SHARE = 1 / 4
/** A duration fits a prediction if they differ by less than this factor. */
const MAX_PREDICTION_ERROR_FACTOR = 1.5
/** Each call that fits scores 1. The search for a queue begins again when the score is used up. */
const SCORE = { max: 32, misfit: -2 } as const
/** A queue is certain when its length and the duration of its calls have both grown by this factor. */
const MIN_GROWTH_FACTOR = 2
const MIN_LATE_CALLS = 16
/** A turn is clearly shorter than a harmful one if it takes less than this share of it. */
const MAX_SHORT_TURN_SHARE = 1 / 3
/** A gap without a finished call is long from this share of its turn on. */
const MAX_GAP_SHARE = 1 / 4
/** A turn that has grown more than this may be a pause, even if it is in proportion to its calls. */
const MAX_TURN_GROWTH_FACTOR = 5
/** How often later turns must show each sign that confirms a harmful one. */
const MIN_CONFIRMATIONS = 2

/**
 * Finds a queue inside a handler, for a pool or for the thread. In a queue, a call takes longer in
 * proportion to the calls that were running when it started. The duration of a long poll does not
 * depend on them.
 */
export class QueueSigns {
  /** The call from which the durations of later ones are predicted. */
  #first = { calls: 0, elapsedMs: 0 }
  #score = 0
  #lateCalls = 0
  #lastFinishAt = 0

  /** `calls` were running when this one started. */
  onFinished(call: Timed, calls: number, elapsedMs: number, now: number): Overload | undefined {
    const timeoutMs = call.deadline - call.arrivedAt
    if (calls < MANY_CALLS || elapsedMs < MIN_QUEUED_TIMEOUT_SHARE * timeoutMs) return undefined
    const hasStoodStill = now - this.#lastFinishAt > MAX_STANDSTILL_TIMEOUT_SHARE * timeoutMs
    this.#lastFinishAt = now
    const callsGrowth = calls / this.#first.calls
    const timeGrowth = elapsedMs / this.#first.elapsedMs
    const fits = isNear(callsGrowth, timeGrowth)
    const hasGrown = Math.min(callsGrowth, timeGrowth) >= MIN_GROWTH_FACTOR
    this.#score = Math.min(SCORE.max, this.#score + (fits ? 1 : SCORE.misfit))
    if (hasStoodStill || this.#score < 0) {
      this.#first = { calls, elapsedMs }
      this.#score = this.#lateCalls = 0
    } else if (fits && hasGrown && now > call.deadline) this.#lateCalls += 1
    return this.#lateCalls >= MIN_LATE_CALLS ? { kind: 'late', calls, elapsedMs } : undefined
  }
}

/**
 * Finds handlers that block the event loop. One harmful turn may have any cause, so later turns must confirm it:
 *
 * - If the pacing takes hold, turns get shorter, and it blames the same subscription again.
 * - If it does not, the harm repeats, and short and long turns alike take the same time for each call.
 *
 * A harmful turn with a long gap may be a task of the application. It counts only if it has grown from
 * the turn before, in proportion to its calls.
 */
export class BlockSigns {
  #paced: (Harm & { confirmations: number }) | undefined
  #repeated: (Harm & { readonly costMs: number; harmfulTurns: number; shortTurns: number }) | undefined
  #confirmed: Harm | undefined
  #lastTurn = { turnMs: 0, finished: 0 }
  #caughtUpAt = 0

  overloadOf(suspect: Suspect): Overload | undefined {
    return this.#confirmed?.suspect === suspect ? this.#confirmed.overload : undefined
  }

  /** The calls that have piled up in a pause can take as long again. */
  onPause(pauseMs: number, now: number): void {
    this.#caughtUpAt = Math.max(this.#caughtUpAt, now + pauseMs)
  }

  onLongTurn(suspects: Iterable<Suspect>, turn: LongTurn, now: number): void {
    const { turnMs, finished, isHarmful } = turn
    this.#compareWithHarm(turn)
    const last = this.#lastTurn
    this.#lastTurn = turn
    if (!isHarmful) return
    const suspect = costliestOf(suspects)
    if (suspect === undefined || suspect.peakRunning < MANY_CALLS) return
    const overload: Overload = { kind: 'blocking', calls: suspect.peakRunning, elapsedMs: turnMs }
    const costMs = turnMs / finished
    // Calls that only wait also finish in proportion to the time, but most of them outlast the turn.
    const isProportional =
      isNear(last.turnMs, last.finished * costMs) && isNear(finished, suspect.peakRunning)
    const hasGrown = isProportional && turnMs >= MAX_PREDICTION_ERROR_FACTOR * last.turnMs
    const isGradual = hasGrown && turnMs <= MAX_TURN_GROWTH_FACTOR * last.turnMs
    const mayBeHandlers = isGradual || turn.longestGapMs < MAX_GAP_SHARE * turnMs
    const followsPause = now - turnMs < this.#caughtUpAt
    if (!followsPause && mayBeHandlers && this.#paced?.suspect !== suspect)
      this.#paced = { suspect, overload, confirmations: 0 }
    if (hasGrown && this.#repeated?.suspect !== suspect)
      this.#repeated = { suspect, overload, costMs, harmfulTurns: 0, shortTurns: 0 }
  }

  onBlamed(suspects: Iterable<Suspect>, turnMs: number): void {
    const harm = this.#paced
    // Turns that the application fills do not get shorter when handlers are paced.
    if (harm === undefined || !isShorter(turnMs, harm) || harm.suspect !== costliestOf(suspects)) return
    if (++harm.confirmations >= MIN_CONFIRMATIONS) this.#confirmed = harm
  }

  /** If a paced turn is longer than the handlers explain, other work may also have caused the harm. */
  onPredicted(turnMs: number, predictedMs: number): void {
    if (turnMs > MAX_PREDICTION_ERROR_FACTOR * predictedMs) this.#paced = undefined
  }

  onUnpaced(): void {
    this.#paced = undefined
  }

  #compareWithHarm({ turnMs, finished, isHarmful }: LongTurn): void {
    const harm = this.#repeated
    if (harm === undefined) return
    if (!isNear(turnMs, finished * harm.costMs)) this.#repeated = undefined
    else if (isShorter(turnMs, harm)) harm.shortTurns += 1
    else if (isHarmful) harm.harmfulTurns += 1
    if (Math.min(harm.harmfulTurns, harm.shortTurns) >= MIN_CONFIRMATIONS) this.#confirmed = harm
  }
}

interface LongTurn {
  readonly turnMs: number
  /** The calls that have finished in it. */
  readonly finished: number
  /** The longest time in which none has. */
  readonly longestGapMs: number
  readonly isHarmful: boolean
}

/** A harmful turn, and the subscription that has taken most of it. */
interface Harm {
  readonly suspect: Suspect
  readonly overload: Overload
}

/** What the pacing has measured of a subscription's recent calls. */
interface Suspect {
  readonly peakRunning: number
  readonly gapsMs: number
}

function isNear(a: number, b: number): boolean {
  return Math.max(a, b) < MAX_PREDICTION_ERROR_FACTOR * Math.min(a, b)
}

function isShorter(turnMs: number, { overload }: Harm): boolean {
  return turnMs < MAX_SHORT_TURN_SHARE * overload.elapsedMs
}

function costliestOf(suspects: Iterable<Suspect>): Suspect | undefined {
  let costliest: Suspect | undefined
  for (const suspect of suspects) if (suspect.gapsMs >= (costliest?.gapsMs ?? 0)) costliest = suspect
  return costliest
}
