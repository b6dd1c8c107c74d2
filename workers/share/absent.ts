/** The processes of a share that are not attached, and are not known to have exited. */
import type { LifelineEnd } from './lifeline.ts'

export interface AbsenceEnvironment {
  /** Watches the lifeline of a process. Returns a function that stops that. */
  watch(processId: number, ended: (end: LifelineEnd) => void): () => void
  /** A process has exited without a goodbye, so its last messages may be lost. */
  crashed(processId: number): void
  /** Removes the lifeline of a process that has crashed before this member began. */
  forget(processId: number): void
}

/**
 * Why a process is watched.
 * - `dropped`: it was attached, and its connection has ended without a goodbye.
 * - `waiting`: the same for a process that could not attach. It accepts no links.
 * - `inherited`: it had a lifeline when this process took over the member.
 * - `leftover`: it had one when this process started a new member.
 */
export type Absence = 'dropped' | 'waiting' | 'inherited' | 'leftover'

export class AbsentProcesses {
  readonly #environment: AbsenceEnvironment
  readonly #onExit: () => void
  /** An entry needs a running process, or ends within milliseconds. */
  readonly #watched = new Map<number, { absence: Absence; stop(): void }>()

  constructor(environment: AbsenceEnvironment, onExit: () => void) {
    this.#environment = environment
    this.#onExit = onExit
  }

  /** The processes that other members must not take for gone. */
  get listed(): number[] {
    return [...this.#watched].filter(([, { absence }]) => absence !== 'waiting').map(([id]) => id)
  }

  add(processId: number, absence: Absence): void {
    const { watch, crashed, forget } = this.#environment
    this.remove(processId)
    const stop = watch(processId, (end) => {
      this.#watched.delete(processId)
      this.#onExit()
      if (end === 'crashed' && absence === 'leftover') forget(processId)
      else if (end === 'crashed' || (end === 'missing' && absence === 'dropped')) crashed(processId)
    })
    this.#watched.set(processId, { absence, stop })
  }

  remove(processId: number): void {
    this.#watched.get(processId)?.stop()
    this.#watched.delete(processId)
  }

  clear(): void {
    for (const processId of this.#watched.keys()) this.remove(processId)
  }
}
