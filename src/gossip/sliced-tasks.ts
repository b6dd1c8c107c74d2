/**
 * Runs long work in slices, so that a push/pull of 100,000 members does not delay other mail. A
 * task is a generator that yields after a few milliseconds of work. Slices are measured in units of
 * work, since actors do not read a clock.
 */
export class SlicedTasks {
  readonly #tasks: Generator<void, void>[] = []

  /** Now, while there is work. Other mail is handled between slices. */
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
