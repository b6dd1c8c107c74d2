/**
 * Recognizes the two kinds of overload that `concurrency` would prevent. Both lead only to a warning,
 * which must not appear for long polls, a slow dependency, a pause, or the application's own work.
 */
import type { Overload } from '../context.ts'
import type { Timed } from '../shedding.ts'

/** With fewer calls at once, a limit would change little. */
const MANY_CALLS = 32
/** A call that takes less than this share of its timeout has not queued. It may have been a cache hit. */
const MIN_QUEUED_TIMEOUT_SHARE = 1 / 8
/** A queue moves steadily. It does not stall for this share of a timeout. */
const MAX_STALL_TIMEOUT_SHARE = 1 / 4
/** A duration fits a prediction if they differ by less than this factor. */
const MAX_PREDICTION_ERROR_FACTOR = 1.5
/** Each call that fits scores 1. The search for a queue begins again when the score is used up. */
const SCORE = { max: 32, misfit: -2 } as const
/** A queue is certain when its length and the duration of its calls have both grown by this factor. */
const MIN_GROWTH_FACTOR = 2
const MIN_LATE_CALLS = 16
/** A dependency that slows down looks like a queue. A queue's calls get slower by this share of the time that passes. */
const MIN_SLOWDOWN_SHARE = 1 / 10
/** Two turns are compared if their lengths or their calls differ by this factor. */
const MIN_STEP_FACTOR = 1.4
/** Lengths and calls have changed together if neither has doubled or halved this many times as often as the other. */
const MAX_STEP_MISMATCH_FACTOR = 2
/** Two turns took the same time for each finished call if those times differ by less than this factor. */
const MAX_COST_CHANGE_FACTOR = 1.2
/** An application with irregular tasks soon falls below `plausible`, and then cannot reach `enough` by chance. */
const STEP_SCORE = { min: -16, plausible: -4, enough: 3 } as const
/** A turn that is this many times as long as each of the two before it may be a pause. */
const MAX_TURN_GROWTH_FACTOR = 5
/** In a surge, both the length of a turn and its calls grow by this factor within two turns. */
const MIN_SURGE_FACTOR = 5
/** The pacing has helped if it blames handlers in `turns` turns that are shorter than `maxShare` of the harmful one. */
const RELIEF = { turns: 2, maxShare: 1 / 2 } as const
/** Older turns belong to another incident. */
const MAX_TURN_AGE_MS = 5_000

/**
 * Finds a queue inside a handler, for a pool or for the thread. In a queue, a call takes longer in
 * proportion to the calls that were running when it started. The duration of a long poll does not
 * depend on them.
 */
export class QueueSigns {
  /** The call from which the durations of later ones are predicted. */
  #first = { calls: 0, elapsedMs: 0, at: 0 }
  #score = 0
  #lateCalls = 0
  #lastFinishAt = 0

  /** `calls` were running when this one started. */
  onFinished(call: Timed, calls: number, elapsedMs: number, now: number): Overload | undefined {
    const timeoutMs = call.deadline - call.arrivedAt
    if (calls < MANY_CALLS || elapsedMs < MIN_QUEUED_TIMEOUT_SHARE * timeoutMs) return undefined
    const hasStalled = now - this.#lastFinishAt > MAX_STALL_TIMEOUT_SHARE * timeoutMs
    this.#lastFinishAt = now
    const callsGrowth = calls / this.#first.calls
    const timeGrowth = elapsedMs / this.#first.elapsedMs
    const fits = isNear(callsGrowth, timeGrowth, MAX_PREDICTION_ERROR_FACTOR)
    const hasGrown = Math.min(callsGrowth, timeGrowth) >= MIN_GROWTH_FACTOR
    const isSteep = elapsedMs - this.#first.elapsedMs >= MIN_SLOWDOWN_SHARE * (now - this.#first.at)
    this.#score = Math.min(SCORE.max, this.#score + (fits ? 1 : SCORE.misfit))
    // A queue that forms later must not be compared with a call from the steady time before it.
    const isSteady = !isSteep && now - this.#first.at > timeoutMs
    if (hasStalled || isSteady || this.#score < 0) {
      this.#first = { calls, elapsedMs, at: now }
      this.#score = this.#lateCalls = 0
    } else if (fits && hasGrown && now > call.deadline) this.#lateCalls += 1
    return this.#lateCalls >= MIN_LATE_CALLS ? { kind: 'late', calls, elapsedMs } : undefined
  }
}

/**
 * Finds a handler that blocks the event loop. One harmful turn may have any cause, so one of three signs must confirm it:
 *
 * - From one long turn to the next, the length rises and falls with the handler's calls. If other work causes
 *   the long turns, the calls pile up one turn later instead.
 * - Over three turns, length and calls have multiplied, and each finished call has taken the same time.
 * - The pacing makes the turns shorter, and keeps blaming handlers for them.
 */
export class BlockSigns {
  #running = 0
  /** The most calls that have run at once in this turn. */
  #peak = 0
  #finished = 0
  #last: LongTurn = { turnMs: 0, calls: 0, finished: 0, at: Number.NEGATIVE_INFINITY }
  #earlier = this.#last
  /** Counts the steps in which length and calls have changed together, less those in which they have not. */
  #score = 0
  #harm: { readonly overload: Overload; readonly at: number } | undefined
  #relievedTurns = 0
  #confirmed: Overload | undefined

  /** Returns the number of running calls. */
  onStarted(): number {
    this.#running += 1
    this.#peak = Math.max(this.#peak, this.#running)
    return this.#running
  }

  onFinished(): Overload | undefined {
    this.#running -= 1
    this.#finished += 1
    return this.#confirmed
  }

  onTurnEnded(): void {
    this.#peak = this.#running
    this.#finished = 0
  }

  onLongTurn(turnMs: number, { isHarmful, isBlamed }: Verdict, now: number): void {
    const calls = Math.max(1, this.#peak)
    const [earlier, last] = [this.#earlier, this.#last]
    const isGradual = turnMs < MAX_TURN_GROWTH_FACTOR * Math.max(last.turnMs, earlier.turnMs)
    this.#earlier = last
    this.#last = { turnMs, calls, finished: this.#finished, at: now }
    if (now - turnMs - last.at > MAX_TURN_AGE_MS) return
    if (isHarmful && calls >= MANY_CALLS && isSurge(earlier, last, this.#last))
      this.#confirmed = { kind: 'blocking', calls, elapsedMs: turnMs }
    const step = stepOf(last, this.#last)
    if (step === 'apart') this.#score = Math.max(STEP_SCORE.min, this.#score - 1)
    if (step === 'together') this.#score = Math.min(STEP_SCORE.enough, this.#score + 1)
    // Only an earlier harm counts. Until it starts the pacing, calls also rise with the application's growing work.
    const harm =
      this.#harm !== undefined && now - this.#harm.at <= MAX_TURN_AGE_MS ? this.#harm.overload : undefined
    if (harm !== undefined) {
      if (isBlamed && !isHarmful && turnMs < RELIEF.maxShare * harm.elapsedMs) this.#relievedTurns += 1
      if (this.#score === STEP_SCORE.enough || this.#relievedTurns >= RELIEF.turns) this.#confirmed = harm
    }
    const mayBeHandler = (isGradual || step === 'together') && this.#score >= STEP_SCORE.plausible
    if (isHarmful && mayBeHandler && calls >= MANY_CALLS && turnMs > (harm?.elapsedMs ?? 0)) {
      this.#harm = { overload: { kind: 'blocking', calls, elapsedMs: turnMs }, at: now }
      this.#relievedTurns = 0
    }
  }
}

/** What the pacing has concluded from a turn. */
interface Verdict {
  readonly isHarmful: boolean
  /** Whether it has estimated the handlers' cost from this turn. */
  readonly isBlamed: boolean
}

interface LongTurn {
  readonly turnMs: number
  /** The most calls that have run at once in it, and how many have finished. */
  readonly calls: number
  readonly finished: number
  readonly at: number
}

/** How the length and the calls have changed between two turns. */
function stepOf(a: LongTurn, b: LongTurn): 'together' | 'apart' | 'unclear' {
  if (isNear(a.turnMs, b.turnMs, MIN_STEP_FACTOR) && isNear(a.calls, b.calls, MIN_STEP_FACTOR))
    return 'unclear'
  const exponent = Math.log(a.turnMs / b.turnMs) / Math.log(a.calls / b.calls)
  if (isNear(exponent, 1, MAX_STEP_MISMATCH_FACTOR)) return 'together'
  // With slow I/O, many running calls only wait, and the finished ones explain the length.
  if (!haveSameCost(a, b)) return 'apart'
  // Long polls also finish in proportion to the time, but many of them outlast a turn.
  const longer = a.turnMs > b.turnMs ? a : b
  return isNear(longer.finished, longer.calls, MAX_COST_CHANGE_FACTOR) ? 'together' : 'unclear'
}

function isSurge(first: LongTurn, second: LongTurn, third: LongTurn): boolean {
  const growth = Math.min(third.turnMs / first.turnMs, third.calls / first.calls)
  return growth >= MIN_SURGE_FACTOR && haveSameCost(first, second) && haveSameCost(second, third)
}

function haveSameCost(a: LongTurn, b: LongTurn): boolean {
  return isNear(a.turnMs / a.finished, b.turnMs / b.finished, MAX_COST_CHANGE_FACTOR)
}

function isNear(a: number, b: number, factor: number): boolean {
  return Math.max(a, b) < factor * Math.min(a, b)
}
