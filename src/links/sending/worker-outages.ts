/**
 * How long a job queue has had no worker that responds. A job that has waited through such an outage
 * can expire just after the workers have returned, and must not blame them for being busy.
 */

/** `absent`: no worker subscribes. `silent`: all workers owe a reply. */
export type Outage = 'absent' | 'silent'

/** An outage has made a job late if it took this share of the job's wait. Silence shows only after some seconds. */
const MIN_BLAMED_SHARE = 1 / 3

export interface OutageWitness {
  readonly startedAt: number
  /** The result of `totalMs()` when the job was made. */
  readonly earlierOutagesMs: number
}

export class WorkerOutages {
  #current: Outage | undefined
  #last: Outage | undefined
  #changedAt = 0
  #endedMs = 0

  set(outage: Outage | undefined, now: number): void {
    this.#endedMs = this.totalMs(now)
    this.#changedAt = now
    this.#current = outage
    this.#last = outage ?? this.#last
  }

  totalMs(now: number): number {
    return this.#endedMs + (this.#current === undefined ? 0 : now - this.#changedAt)
  }

  /** The outage that is under way, or that has made the job late. */
  blamedBy({ startedAt, earlierOutagesMs }: OutageWitness, now: number): Outage | undefined {
    const lostMs = this.totalMs(now) - earlierOutagesMs
    return lostMs > MIN_BLAMED_SHARE * (now - startedAt) ? this.#last : this.#current
  }
}
