/** Whether the members of a cluster got the CPU time that they asked for. */
import { readFileSync } from 'node:fs'

/** A thread that runs or waits for a core for this share of the time has a growing backlog. */
const SATURATED_SHARE = 0.9
const WINDOW_MS = 1_000
/** A shorter backlog is over before a suspicion can time out. */
export const MIN_SATURATED_MS = 2_000

/** The time in which the main thread of a process has run or waited for a core, in milliseconds. */
export function busyMsOf(pid: number): number {
  const [running, waiting] = readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ')
  return (Number(running) + Number(waiting)) / 1e6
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
