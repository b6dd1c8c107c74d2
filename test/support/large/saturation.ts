/** Whether the members of a cluster got the CPU time that they asked for. */
import { readdirSync, readFileSync } from 'node:fs'

/** A process that is busy for this share of the time has a growing backlog. */
const SATURATED_SHARE = 0.9
const WINDOW_MS = 1_000
/** A shorter backlog is over before a suspicion can time out. */
export const MIN_SATURATED_MS = 2_000

/** The milliseconds in which the main thread of a process has run, or any thread has waited for a core. */
export function busyMsOf(pid: number): number {
  let nanoseconds = 0
  for (const task of readdirSync(`/proc/${pid}/task`)) {
    try {
      const [running, waiting] = readFileSync(`/proc/${pid}/task/${task}/schedstat`, 'utf8').split(' ')
      nanoseconds += Number(waiting) + (Number(task) === pid ? Number(running) : 0)
    } catch {
      // The thread has ended meanwhile.
    }
  }
  return nanoseconds / 1e6
}

export class SaturationMeter {
  /** The time in which at least one process was saturated. */
  saturatedMs = 0
  #at: number
  #busyMs: readonly number[]

  /** `busyMs` has the `busyMsOf()` of each process, always in the same order. */
  constructor(now: number, busyMs: readonly number[]) {
    this.#at = now
    this.#busyMs = busyMs
  }

  sample(now: number, busyMs: readonly number[]): void {
    const windowMs = now - this.#at
    if (windowMs < WINDOW_MS) return
    if (busyMs.some((ms, i) => ms - this.#busyMs[i] >= SATURATED_SHARE * windowMs))
      this.saturatedMs += windowMs
    this.#at = now
    this.#busyMs = busyMs
  }
}
