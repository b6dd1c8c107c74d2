/**
 * The metrics dump for SIGUSR1, in the format of Serf's agent: the last minute in intervals of ten
 * seconds, without the current one. Each line starts with a time such as
 * `[2026-11-22 21:35:30 +0000 UTC]`:
 *
 *     [G] 'serf-agent.runtime.alloc_bytes': 719672.000
 *     [C] 'serf-agent.agent.ipc.accept': Count: 4 Sum: 4.000 LastUpdated: …
 *     [S] 'serf-agent.memberlist.gossip': Count: 60 Min: 0.005 Mean: 0.129 Max: 1.582 Stddev: …
 *
 * `Count` of a counter equals its sum, since the number of increments is not known. `LastUpdated`
 * is the end of the interval.
 */
import type { Reading, Samples } from './sink-metrics.ts'

export const DUMP_INTERVAL_MS = 10_000
/** Complete intervals that are kept. */
const RETAINED_INTERVALS = 5

/**
 * An interval by the wall clock. `since` is the time from the start of the process to its end in
 * milliseconds, which Go adds to the date.
 */
export interface Interval {
  began: Date
  ended: Date
  since: number
}

export class Intervals {
  readonly #kept: string[] = []

  /** Adds the readings of a complete interval. */
  end(readings: readonly Reading[], { began, ended, since }: Interval): void {
    const head = `[${shownDate(began)} +0000 UTC]`
    const tail = `LastUpdated: ${shownDate(ended)} +0000 UTC m=+${(since / 1000).toFixed(9)}`
    const kinds = ['gauge', 'counter', 'samples'] as const
    const lines = kinds.flatMap((kind) => readings.filter((reading) => reading.kind === kind).map(shown))
    this.#kept.push(lines.map((line) => `${head}${line.replace(TAIL, tail)}\n`).join(''))
    if (this.#kept.length > RETAINED_INTERVALS) this.#kept.shift()
  }

  text(): string {
    return this.#kept.join('')
  }
}

const TAIL = '\u0000'

function shown(reading: Reading): string {
  const { kind, name } = reading
  if (kind === 'gauge') return `[G] '${name}': ${reading.value.toFixed(3)}`
  if (kind === 'counter')
    return `[C] '${name}': Count: ${reading.value} Sum: ${reading.value.toFixed(3)} ${TAIL}`
  return `[S] '${name}': ${spread(reading.value)} ${TAIL}`
}

function spread({ count, sum, min, max, deviation }: Samples): string {
  if (deviation === 0) return `Count: ${count} Sum: ${sum.toFixed(3)}`
  const [least, mean, most, stddev] = [min, sum / count, max, deviation].map((value) => value.toFixed(3))
  return `Count: ${count} Min: ${least} Mean: ${mean} Max: ${most} Stddev: ${stddev} Sum: ${sum.toFixed(3)}`
}

/** UTC as `2026-11-22 21:35:30.25`, without zeros at the end of the fraction. */
function shownDate(date: Date): string {
  return date
    .toISOString()
    .replace('T', ' ')
    .replace(/\.?0*Z$/, '')
}
