/** Promises that a drain or a leave waits for, such as a leader's job with the release of its lock. */
import type { Job } from './internals.ts'

export class Jobs {
  /** Each job, with the functions that end the waits for it. */
  readonly #waits = new Map<Job, (() => void)[]>()

  get isIdle(): boolean {
    return this.#waits.size === 0
  }

  get names(): string[] {
    return [...this.#waits.keys()].flatMap(({ name }) => name ?? [])
  }

  add(job: Job): void {
    if (this.#waits.has(job)) return
    this.#waits.set(job, [])
    const remove = () => this.#remove(job)
    job.ended.then(remove, remove)
  }

  /** A job that calls `drain()` may await it, so the drain must not wait for that job. */
  removeCaller(): void {
    for (const job of this.#waits.keys()) if (job.isCaller()) this.#remove(job)
  }

  /** Resolves when the present jobs have ended, except for one that makes this call. */
  async ended(): Promise<void> {
    const others = [...this.#waits].filter(([job]) => !job.isCaller())
    await Promise.all(others.map(([, waits]) => new Promise<void>((resolve) => waits.push(resolve))))
  }

  #remove(job: Job): void {
    for (const resolve of this.#waits.get(job) ?? []) resolve()
    this.#waits.delete(job)
  }
}
