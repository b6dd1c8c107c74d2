/** The jobs of the section `jobs`, and when they arrive. */
import { SeededRandom } from '../../src/util/random.ts'

/** The share of the workers' places that the arrivals keep busy. */
export const LOAD = 0.8
export const TIMEOUT_MS = 120_000

/** A worker produces `parts` parts of `bytes` bytes, and pauses after each. */
export interface Job {
  parts: number
  bytes: number
  pauseMs: number
}

export interface Arrival {
  atMs: number
  durationMs: number
  caller: number
}

export interface Demand {
  callers: number
  workers: number
  /** Of each worker. */
  places: number
  shortestMs: number
  longestMs: number
}

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

export const OUTAGE = 'the model server is down'
let isBroken = false

/** Makes each further job of this process throw at once. */
export function breakWorker(): void {
  isBroken = true
}

export async function* partsOf({ parts, bytes, pauseMs }: Job): AsyncGenerator<Buffer> {
  if (isBroken) throw new Error(OUTAGE)
  const part = Buffer.alloc(bytes, 'x')
  const startedAt = performance.now()
  for (let sent = 1; sent <= parts; sent++) {
    yield part
    // Late timers must not add up, since longer jobs would raise the load.
    if (pauseMs > 0) await sleep(Math.max(0, Math.round(startedAt + sent * pauseMs - performance.now())))
  }
}

/** Independent arrivals in the order of time. Short jobs are more frequent than long ones. */
export function drawArrivals(demand: Demand, windowMs: number, seed: number): Arrival[] {
  const { callers, workers, places, shortestMs, longestMs } = demand
  const random = new SeededRandom(seed)
  const arrivals: Arrival[] = []
  for (let workMs = 0; workMs < LOAD * workers * places * windowMs; ) {
    const durationMs = Math.round(shortestMs + (longestMs - shortestMs) * random.next() ** 2)
    arrivals.push({ atMs: random.below(windowMs), durationMs, caller: random.below(callers) })
    workMs += durationMs
  }
  return arrivals.sort((a, b) => a.atMs - b.atMs)
}

/** The waits in one central first-in, first-out queue that takes no time itself. */
export function idealWaits({ workers, places }: Demand, arrivals: readonly Arrival[]): number[] {
  const freeAt = Array<number>(workers * places).fill(0)
  return arrivals.map(({ atMs, durationMs }) => {
    const earliest = Math.min(...freeAt)
    const startsAt = Math.max(atMs, earliest)
    freeAt[freeAt.indexOf(earliest)] = startsAt + durationMs
    return startsAt - atMs
  })
}
