/**
 * The last job of a queue that has failed without a place. Its cause is recorded when it fails, and is
 * never inferred from a later state. A cause that has ended stays ended, until another job fails.
 */

/** How long a refused job counts as an incident. */
const REFUSAL_TTL_MS = 60_000

export type RefusalCause = 'no worker' | 'all busy' | 'hung handlers'

export interface Explanation {
  readonly cause: RefusalCause
  /** What happened, in the past tense and without advice. */
  readonly happened: string
  /** The text of the job's error, with advice. Absent if the cause had ended when the job failed. */
  readonly present?: { readonly text: string; lasts(): boolean }
}

export interface JobRefusal {
  readonly cause: RefusalCause
  readonly at: number
  /** It has advice only while the cause lasts. */
  readonly text: string
  readonly isLasting: boolean
}

interface RecordedRefusal {
  readonly explanation: Explanation
  readonly at: number
  hasEnded: boolean
}

export class JobRefusals {
  #last: RecordedRefusal | undefined
  /** Kept apart, since a worker that has started late ends this incident, but not an earlier one. */
  #withoutSubscriber: RecordedRefusal | undefined

  get isEmpty(): boolean {
    return this.#last === undefined && this.#withoutSubscriber === undefined
  }

  add(explanation: Explanation, now: number, jobStartedAt = now): void {
    // A job that has waited behind the backlog of an outage does not show that there are too few workers.
    const isBehindOutage = this.#last?.explanation.cause === 'no worker' && this.#last.at >= jobStartedAt
    if (isBehindOutage && explanation.cause === 'all busy') return
    this.#last = { explanation, at: now, hasEnded: false }
    this.#withoutSubscriber = undefined
  }

  addWithoutSubscriber(explanation: Explanation, now: number): void {
    this.#withoutSubscriber = { explanation, at: now, hasEnded: false }
  }

  /** Call it in each tick, so that it notices the end of a cause. */
  review(now: number): JobRefusal | undefined {
    this.#last = reviewed(this.#last, now)
    this.#withoutSubscriber = reviewed(this.#withoutSubscriber, now)
    if (this.#withoutSubscriber?.hasEnded) this.#withoutSubscriber = undefined
    const refusal = this.#withoutSubscriber ?? this.#last
    if (refusal === undefined) return undefined
    const { cause, happened, present } = refusal.explanation
    const isLasting = !refusal.hasEnded
    return { cause, at: refusal.at, text: isLasting && present ? present.text : happened, isLasting }
  }
}

function reviewed(refusal: RecordedRefusal | undefined, now: number): RecordedRefusal | undefined {
  if (refusal === undefined || now - refusal.at >= REFUSAL_TTL_MS) return undefined
  refusal.hasEnded ||= refusal.explanation.present?.lasts() !== true
  return refusal
}
