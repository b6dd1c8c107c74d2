/** Remembers what the thread has handled in its recent turns, to tell a pause of the process from an overload. */

/** The time constant of the average rate of calls. */
const RATE_MEMORY_MS = 250
const REMEMBERED_TURNS = 8
/** The highest values of those turns are not usual, since they may be the beginning of an overload. */
const UNUSUAL_TURNS = 2
/** An overload makes turns grow step by step. A pause is at least this many times as long as the recent turns. */
const SUDDEN_FACTOR = 3
/** A turn with more than `min` calls and `factor` times the usual ones has a surge that can explain its length. */
const STEADY_CALLS = { factor: 2, min: 31 } as const
/** A pause may use this share of the time that calls have to spare. Working off its backlog needs the rest. */
const USABLE_SPARE_SHARE = 3 / 4

/** The load before a pause. */
export interface Pause {
  readonly callsPerMs: number
  readonly usualTurnMs: number
  /** A turn of this length would be a second sudden one. */
  readonly suddenMs: number
  /** Whether recent calls had enough time to spare for this pause. */
  readonly fitsDeadlines: boolean
}

function usualOf(values: readonly number[]): number {
  return [...values].sort((a, b) => b - a)[UNUSUAL_TURNS]
}

export class UsualLoad {
  readonly #turnsMs = new Array<number>(REMEMBERED_TURNS).fill(0)
  readonly #calls = new Array<number>(REMEMBERED_TURNS).fill(0)
  /** The most time that a call had left at its end, in each remembered turn and in the current one. */
  readonly #sparesMs = new Array<number>(REMEMBERED_TURNS).fill(0)
  #spareMs = 0
  #oldest = 0
  #callsPerMs = 0
  #lastTurnAt = 0

  onFinished(spareMs: number): void {
    this.#spareMs = Math.max(this.#spareMs, spareMs)
  }

  onTurn(turnMs: number, finishedCalls: number, runningCalls: number, now: number): void {
    const elapsedMs = Math.max(Number.EPSILON, now - this.#lastTurnAt)
    const share = -Math.expm1(-elapsedMs / RATE_MEMORY_MS)
    this.#callsPerMs += share * (finishedCalls / elapsedMs - this.#callsPerMs)
    this.#turnsMs[this.#oldest] = turnMs
    this.#calls[this.#oldest] = finishedCalls + runningCalls
    this.#sparesMs[this.#oldest] = this.#spareMs
    this.#spareMs = 0
    this.#oldest = (this.#oldest + 1) % REMEMBERED_TURNS
    this.#lastTurnAt = now
  }

  /** Judges a turn in which no call has finished for `gapMs`. Returns undefined unless that gap looks like a pause. */
  pauseIn(turnMs: number, gapMs: number, calls: number): Pause | undefined {
    const suddenMs = SUDDEN_FACTOR * Math.max(...this.#turnsMs)
    if (gapMs < turnMs / 2 || gapMs < suddenMs) return undefined
    if (calls > Math.max(STEADY_CALLS.min, STEADY_CALLS.factor * usualOf(this.#calls))) return undefined
    return {
      callsPerMs: this.#callsPerMs,
      usualTurnMs: usualOf(this.#turnsMs),
      suddenMs,
      fitsDeadlines: turnMs < USABLE_SPARE_SHARE * Math.max(...this.#sparesMs),
    }
  }
}
