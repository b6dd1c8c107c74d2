/** Promises that a drain or a leave waits for, such as a leader's task with the release of its lock. */

/** A call of `lead()`. */
export interface Task {
  readonly name: string
  /** Settles when the work has returned and the lock is released. */
  readonly ended: Promise<unknown>
  /** Whether the work is still running, and the current call comes from it. */
  isCaller(): boolean
}

export class Tasks {
  /** Each task, with the functions that end the waits for it. */
  readonly #waits = new Map<Task, (() => void)[]>()

  get isIdle(): boolean {
    return this.#waits.size === 0
  }

  get names(): string[] {
    return [...this.#waits.keys()].map(({ name }) => name)
  }

  add(task: Task): void {
    if (this.#waits.has(task)) return
    this.#waits.set(task, [])
    const remove = () => this.#remove(task)
    task.ended.then(remove, remove)
  }

  /** A task that calls `drain()` may await it, so the drain must not wait for that task. */
  removeCaller(): void {
    for (const task of this.#waits.keys()) if (task.isCaller()) this.#remove(task)
  }

  /** Resolves when the present tasks have ended, except for one that makes this call. */
  async ended(): Promise<void> {
    const others = [...this.#waits].filter(([task]) => !task.isCaller())
    await Promise.all(others.map(([, waits]) => new Promise<void>((resolve) => waits.push(resolve))))
  }

  #remove(task: Task): void {
    for (const resolve of this.#waits.get(task) ?? []) resolve()
    this.#waits.delete(task)
  }
}
