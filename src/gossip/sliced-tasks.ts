/**
 * Long work in slices, so that a push/pull of a hundred thousand members does not delay other mail.
 * A task is a generator that yields where it can be interrupted, after a few milliseconds of work.
 * The length of a slice is counted in work, since actors read no clock.
 */
export class SlicedTasks {
  readonly #tasks: Generator<void, void>[] = []

  /** At once while there is work: other mail may come between two slices. */
  get wakeAt(): number {
    return this.#tasks.length > 0 ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY
  }

  add(task: Generator<void, void>): void {
    this.#tasks.push(task)
  }

  /** Runs one slice of the oldest task. */
  wake(): void {
    if (this.#tasks[0]?.next().done) this.#tasks.shift()
  }
}
