/**
 * Decides when handlers may start, so that the event loop keeps turning.
 *
 * Synchronous work is timed. Work after an `await` cannot be, so each start of an asynchronous
 * handler is charged an estimate, and the starts are paced as if it were exact. Three observations
 * correct the estimates:
 *
 * - A long turn raises them, if a turn without starts is much shorter. If not, the thread is busy by
 *   itself, and for a while only a turn of twice that length counts as long.
 * - The calls that have finished cannot have cost more than the thread has worked.
 * - While they hold back starts and the turns stay short, they decay.
 *
 * A cheap call on a thread that has just waited for input is neither charged nor followed by a turn.
 */
import type { LinkEnvironment } from '../context.ts'

/** After handlers have run this long, the event loop gets a turn. */
export const TIME_SLICE_MS = 10
/** The estimated work that may start at once. */
const MAX_BURST_MS = 50
const LONG_TURN_MS = 30
const FIRST_COST_MS = 2
const MIN_COST_MS = 0.001
/** Fewer calls say nothing about their cost. */
const MIN_SAMPLES = 4
/** With this many running handlers, a timer measures the turns in which none has finished yet. */
const WATCHED_HANDLERS = 32
const MAX_PROBES = 3
/** A turn that takes this many times its estimate needs an explanation. */
const MAX_ERROR = 1.25
/** Enough to accept a connection and to respond. */
const PAUSE_MS = 3
const DECAY_INTERVAL_MS = 100
/** After a long turn, the estimates do not decay, and do not yield to a deadline, for this long. */
const TRUSTED_MS = { decay: 500, deadline: 2_000 } as const
const MAX_SAMPLE_MS = 2_000
/** Less may be the time between two readings of the clock. */
const MIN_IDLE_MS = 0.02
const MAX_UNCHARGED = { calls: 4, costMs: 0.5 } as const

const NEVER = Number.POSITIVE_INFINITY

/** The time that the thread spends on one call of an asynchronous handler. */
export class Cost {
  ms = FIRST_COST_MS
  /** About the shortest time from a start to its end. */
  waitMs = NEVER
  running = 0
  /** The calls that have finished in the turn with this number. */
  finished = 0
  turn = 0
  sample: Sample | undefined
}

/** The calls that have started since a moment. */
class Sample {
  readonly startedAt: number
  readonly busyMs: number
  started = 0
  finished = 0

  constructor(startedAt: number, busyMs: number) {
    this.startedAt = startedAt
    this.busyMs = busyMs
  }
}

export class TurnBudget {
  readonly #environment: LinkEnvironment
  readonly #onTurn: () => void
  /** The estimates that were charged lately. */
  readonly #costs = new Set<Cost>()
  /** Undefined until a handler is called in this turn. */
  #sliceEndsAt: number | undefined
  /** When the thread will have done the work that was started, if the estimates are right. */
  #workEndsAt = 0
  /** No further handler starts in this turn. */
  #isHolding = false
  /** The thread has waited for input since the previous call, and no turn is due. */
  #isRested = false
  #idleMs = 0
  #uncharged = 0
  #willTurn = false
  #wantsTurn = false
  #cancelTimer: (() => void) | undefined
  #running = 0
  #lastCallAt = 0
  #turn = 0
  #turnAt = 0
  #firstFinishedAt = NEVER
  /** The busy time of the thread since which each turn would have been noticed. */
  #watchedSince: number | undefined
  /** The long turns that wait for a short one, and how many turns were held for that. */
  #longMs = 0
  #probes = 0
  /** What a turn has taken without handlers, and until when that counts. */
  #otherWorkMs = 0
  #otherWorkUntil = 0
  #raisedAt = -NEVER
  /** Since when the estimates have held back starts without a change. */
  #heldSince: { readonly at: number; readonly busyMs: number } | undefined
  #hurryAt = NEVER

  /** `onTurn` starts waiting handlers while `hasTime()` allows. */
  constructor(environment: LinkEnvironment, onTurn: () => void) {
    this.#environment = environment
    this.#onTurn = onTurn
  }

  /** The time that the starts so far are estimated to take beyond `now`. */
  owedMs(now: number): number {
    return Math.max(0, this.#workEndsAt - now)
  }

  /** Whether a handler may start. */
  hasTime(now: number): boolean {
    if (this.#isHolding) return false
    if (this.#workEndsAt - now >= MAX_BURST_MS) {
      this.#isHolding = true
      this.#heldSince ??= { at: now, busyMs: this.#busyMs() }
      this.#startTimer()
      return false
    }
    this.#isRested = !this.#willTurn && this.#hasWaited(now)
    if (this.#isRested) this.#sliceEndsAt = undefined
    this.#sliceEndsAt ??= now + TIME_SLICE_MS
    return now < this.#sliceEndsAt
  }

  /** A handler was called outside of a turn. A turn ends its time slice, unless the next wait will. */
  onCalled(): void {
    if (!this.#isRested) this.requestTurn()
  }

  requestTurn(): void {
    this.#wantsTurn = true
    if (this.#willTurn) return
    this.#willTurn = true
    if (this.#costs.size > 0) this.#watchedSince ??= this.#busyMs()
    this.#environment.defer(this.#beginTurn)
  }

  /** A waiting request should start by then, unless the estimates have proved right. */
  hurry(at: number): void {
    this.#hurryAt = Math.min(this.#hurryAt, at)
  }

  /** Returns the argument of `onFinished()`. */
  onStarted(cost: Cost, now: number): Sample | undefined {
    this.#isRested &&=
      cost.ms <= MAX_UNCHARGED.costMs && this.#running + this.#uncharged < MAX_UNCHARGED.calls
    if (this.#isRested || this.#environment.busyMs === undefined) {
      this.#uncharged += 1
      return undefined
    }
    cost.sample ??= new Sample(now, this.#busyMs())
    this.#watchedSince ??= this.#busyMs()
    if (cost.running++ === 0) this.#costs.add(cost)
    this.#running += 1
    cost.sample.started += 1
    this.#lastCallAt = now
    this.#workEndsAt = Math.max(this.#workEndsAt, now) + cost.ms
    return cost.sample
  }

  onFinished(cost: Cost, sample: Sample | undefined, startedAt: number, now: number): void {
    if (sample === undefined) {
      this.#uncharged -= 1
      return
    }
    cost.running -= 1
    cost.finished = cost.turn === this.#turn ? cost.finished + 1 : 1
    cost.turn = this.#turn
    sample.finished += 1
    this.#running -= 1
    cost.waitMs = Math.min(now - startedAt, 1.001 * cost.waitMs + 0.001)
    this.#lastCallAt = now
    this.#firstFinishedAt = Math.min(this.#firstFinishedAt, now)
    this.requestTurn()
    if (now - this.#firstFinishedAt >= LONG_TURN_MS && this.#running * cost.ms + PAUSE_MS <= cost.waitMs)
      this.#startAhead(now)
  }

  close(): void {
    this.#cancelTimer?.()
    this.#cancelTimer = () => undefined
  }

  readonly #beginTurn = (): void => {
    const wasHolding = this.#isHolding
    this.#firstFinishedAt = NEVER
    this.#wantsTurn = this.#isHolding = false
    this.#sliceEndsAt = undefined
    if (this.#costs.size > 0) this.#estimate(wasHolding)
    this.#onTurn()
    // Deferred only now, so that the responses of this turn are written before the next one.
    this.#willTurn = false
    if (this.#wantsTurn || this.#sliceEndsAt !== undefined) this.requestTurn()
    else if (this.#cancelTimer === undefined) this.#watchedSince = undefined
  }

  /**
   * A long turn is about to end, and the thread would then idle while the next calls wait for I/O.
   * Those that start now resume after a short pause.
   */
  #startAhead(now: number): void {
    const isExplained = now - this.#firstFinishedAt <= MAX_ERROR * this.#chargedInTurn()
    this.#firstFinishedAt = NEVER
    if (!isExplained || this.#probes > 0) return
    this.#isHolding = false
    this.#sliceEndsAt = undefined
    this.#onTurn()
  }

  #estimate(wasHolding: boolean): void {
    const now = this.#environment.now()
    const busyMs = this.#busyMs()
    const turnMs = busyMs - (this.#watchedSince ?? busyMs)
    this.#watchedSince = busyMs
    if (now >= this.#otherWorkUntil) this.#otherWorkMs = 0
    const isLong = turnMs >= LONG_TURN_MS + 2 * this.#otherWorkMs
    if (this.#probes > 0) this.#onHeldTurn(turnMs, now)
    else if (isLong && this.#isUnexplained(turnMs)) this.#hold(turnMs)
    if (this.#probes > 0) return
    const hasFinished = this.#finishedInTurn() > 0
    // Calls that start together can finish in a short turn and a long one, which then count as one.
    if (now - this.#turnAt >= TIME_SLICE_MS) {
      this.#turn += 1
      this.#turnAt = now
    }
    for (const cost of this.#costs) this.#lowerBySample(cost, now, busyMs)
    // An idle thread owes nothing.
    if (this.#running === 0) this.#workEndsAt = 0
    if (isLong) this.#heldSince = undefined
    if (wasHolding) this.#decay(now, busyMs, turnMs, hasFinished)
    else if (this.owedMs(now) < MAX_BURST_MS / 2) {
      this.#heldSince = undefined
      this.#hurryAt = NEVER
    }
    if (this.#running >= WATCHED_HANDLERS && now - this.#lastCallAt < MAX_SAMPLE_MS) this.#startTimer()
  }

  #isUnexplained(turnMs: number): boolean {
    if (this.#finishedInTurn() < MIN_SAMPLES && this.#running < WATCHED_HANDLERS) return false
    // With no handler left to resume, a held turn costs no time, and lets other input in.
    return this.#running === 0 || turnMs > MAX_ERROR * this.#chargedInTurn()
  }

  /** Starts nothing in the next turn, to see if handlers have caused a long one. */
  #hold(turnMs: number): void {
    this.#longMs += turnMs
    this.#probes += 1
    this.#isHolding = true
    this.requestTurn()
  }

  #onHeldTurn(turnMs: number, now: number): void {
    const hasHandlerWorked = now - this.#lastCallAt < turnMs
    if (turnMs < Math.max(LONG_TURN_MS, this.#longMs / this.#probes / 3)) this.#raise(now)
    else if (hasHandlerWorked && this.#probes < MAX_PROBES) return this.#hold(turnMs)
    else {
      this.#otherWorkMs = turnMs
      this.#otherWorkUntil = now + 10 * this.#longMs
    }
    this.#probes = this.#longMs = 0
  }

  /** The long turns were spent on the calls that have finished in them, or else on the running ones. */
  #raise(now: number): void {
    let chargedMs = this.#chargedInTurn()
    if (this.#finishedInTurn() < MIN_SAMPLES)
      for (const { ms, running } of this.#costs) chargedMs += ms * running
    if (chargedMs > 0 && this.#longMs > chargedMs) {
      this.#scale(this.#longMs / chargedMs, now)
      this.#raisedAt = now
      for (const cost of this.#costs) cost.sample = undefined
    }
  }

  #lowerBySample(cost: Cost, now: number, busyMs: number): void {
    const { sample } = cost
    if (sample !== undefined) {
      // The calls that are left may be the expensive ones.
      const isComplete = sample.finished >= Math.max(MIN_SAMPLES, 0.9 * sample.started)
      const boundMs = isComplete ? Math.max(MIN_COST_MS, (busyMs - sample.busyMs) / sample.finished) : NEVER
      if (boundMs < cost.ms) cost.ms = Math.max(cost.ms / 4, boundMs)
      else if (now - sample.startedAt < MAX_SAMPLE_MS) return
    }
    cost.sample = undefined
    if (cost.running === 0) this.#costs.delete(cost)
  }

  #decay(now: number, busyMs: number, turnMs: number, hasFinished: boolean): void {
    const since = this.#heldSince
    if (since === undefined || now - since.at < TIME_SLICE_MS / 2) return
    const utilization = (busyMs - since.busyMs) / (now - since.at)
    const isUrgent = now >= this.#hurryAt && now - this.#raisedAt >= TRUSTED_MS.deadline && utilization < 0.5
    const isDue = now - since.at >= DECAY_INTERVAL_MS && now - this.#raisedAt >= TRUSTED_MS.decay
    if (isUrgent) this.#scale(1 / 4, now)
    else if (turnMs < 1.5 * this.#otherWorkMs && hasFinished) this.#scale(1 / 2, now)
    else if (isDue) this.#scale(Math.max(0.5, Math.min(0.95, utilization)), now)
  }

  #scale(factor: number, now: number): void {
    for (const cost of this.#costs) cost.ms = Math.max(MIN_COST_MS, Math.min(MAX_BURST_MS, factor * cost.ms))
    if (factor < 1) this.#workEndsAt = now + factor * this.owedMs(now)
    this.#heldSince = undefined
  }

  #finishedInTurn(): number {
    let calls = 0
    for (const { finished, turn } of this.#costs) if (turn === this.#turn) calls += finished
    return calls
  }

  #chargedInTurn(): number {
    let chargedMs = 0
    for (const { ms, finished, turn } of this.#costs) if (turn === this.#turn) chargedMs += ms * finished
    return chargedMs
  }

  #startTimer(): void {
    this.#watchedSince ??= this.#busyMs()
    this.#cancelTimer ??= this.#environment.timer(TIME_SLICE_MS, () => {
      this.#cancelTimer = undefined
      this.requestTurn()
    })
  }

  #hasWaited(now: number): boolean {
    if (this.#environment.busyMs === undefined) return false
    const before = this.#idleMs
    this.#idleMs = Math.max(before, now - this.#busyMs())
    return this.#idleMs - before >= MIN_IDLE_MS
  }

  #busyMs(): number {
    return this.#environment.busyMs?.() ?? 0
  }
}
