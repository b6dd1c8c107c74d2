/**
 * The counters, gauges and histograms of an actor, by name. A member's metric names are in
 * `metric-names.ts`; the simulator uses its own.
 */

import { toLatin } from './bytes.ts'
import type { HistogramState } from './histogram.ts'
import { Histogram, quantile } from './histogram.ts'
import type { BareMetricName, MetricName } from './metric-names.ts'

export interface Counter {
  count: number
}

export class Counters<Name extends string = MetricName> {
  readonly #counts = new Map<Name, Counter>()
  readonly #samples = new Map<Name, Histogram>()
  readonly #gauges = new Map<Name, number>()

  add(name: Name, amount = 1): void {
    this.counter(name).count += amount
  }

  /** A hot path keeps the result, which spares the lookup. The metric is reported from then on. */
  counter(name: Name): Counter {
    let counter = this.#counts.get(name)
    if (counter === undefined) {
      counter = { count: 0 }
      this.#counts.set(name, counter)
    }
    return counter
  }

  get(name: Name): number {
    return this.#counts.get(name)?.count ?? 0
  }

  /** Sets a gauge that changes only on certain events. Other gauges are passed to `report`. */
  set(name: Name, value: number): void {
    this.#gauges.set(name, value)
  }

  /**
   * Records a sample: a duration in milliseconds, a size in bytes, a depth. Only the first sample
   * of a name allocates memory.
   */
  observe(name: Name, value: number): void {
    this.histogram(name).record(value)
  }

  /** See `counter()`. */
  histogram(name: Name): Histogram {
    let samples = this.#samples.get(name)
    if (samples === undefined) {
      samples = new Histogram()
      this.#samples.set(name, samples)
    }
    return samples
  }

  snapshot(): Record<string, number> {
    return Object.fromEntries(Array.from(this.#counts, ([name, { count }]) => [name, count]))
  }

  /** All metrics, plus the given gauges. */
  report(gauges: { readonly [Gauge in Name]?: number }): Report {
    const histograms: Record<string, HistogramState> = {}
    for (const [name, samples] of this.#samples) histograms[name] = samples.state()
    return {
      counters: this.snapshot(),
      gauges: { ...Object.fromEntries(this.#gauges), ...gauges },
      histograms,
    }
  }
}

/** The metrics of an actor. Survives structured clone. */
export interface Report {
  counters: Record<string, number>
  gauges: Record<string, number>
  histograms: Record<string, HistogramState>
}

/** Merges two reports with disjoint names. */
export function joinReports(one: Report, other: Report): Report {
  return {
    counters: { ...one.counters, ...other.counters },
    gauges: { ...one.gauges, ...other.gauges },
    histograms: { ...one.histograms, ...other.histograms },
  }
}

/** Flattens a report for `stats()`. A histogram becomes its count, median, p99 and maximum. */
export function flatten({ counters, gauges, histograms }: Report): Record<string, number> {
  const flat = { ...counters, ...gauges }
  for (const [name, state] of Object.entries(histograms)) {
    flat[`${name}.count`] = state.count
    flat[`${name}.p50`] = quantile(state, 0.5)
    flat[`${name}.p99`] = quantile(state, 0.99)
    flat[`${name}.max`] = state.max
  }
  return flat
}

export const MAX_COUNTED_NAMES = 100
const MAX_NAME_BYTES = 64

/**
 * Counts user events or queries by name. The first 100 names get a counter each and the rest share
 * one, because a peer can invent any number of names.
 */
export class CappedNames {
  readonly #counters: Counters
  readonly #prefix: BareMetricName
  readonly #keys = new Map<string, MetricName>()
  /** The most recently counted name, and its key (initially undefined). */
  #last = new Uint8Array(0)
  #lastKey: MetricName | undefined

  /** Counts under `prefix{name=...}`. */
  constructor(counters: Counters, prefix: BareMetricName) {
    this.#counters = counters
    this.#prefix = prefix
  }

  /** Counts the name in `bytes`. */
  count(bytes: Uint8Array, start: number, end: number): void {
    const until = Math.min(end, start + MAX_NAME_BYTES)
    // Most events of a flood have the same name, so this avoids creating a string.
    if (this.#lastKey === undefined || !this.#isLast(bytes, start, until)) {
      this.#last = bytes.slice(start, until)
      this.#lastKey = this.#key(toLatin(this.#last))
    }
    this.#counters.add(this.#lastKey)
  }

  #isLast(bytes: Uint8Array, start: number, end: number): boolean {
    const last = this.#last
    if (last.length !== end - start) return false
    for (let i = 0; i < last.length; i++) if (last[i] !== bytes[start + i]) return false
    return true
  }

  #key(name: string): MetricName {
    const known = this.#keys.get(name)
    if (known !== undefined) return known
    if (this.#keys.size >= MAX_COUNTED_NAMES) return `${this.#prefix}{name=other}`
    const key: MetricName = `${this.#prefix}{name=${printable(name)}}`
    this.#keys.set(name, key)
    return key
  }
}

/**
 * Replaces everything except letters, digits and `_.:/-` with underscores. Uses no regular
 * expression, because the detector's thread loads this file.
 */
function printable(name: string): string {
  let text = ''
  for (const char of name) text += isLabelChar(char) ? char : '_'
  return text
}

function isLabelChar(char: string): boolean {
  return (
    (char >= 'a' && char <= 'z') ||
    (char >= 'A' && char <= 'Z') ||
    (char >= '0' && char <= '9') ||
    '_.:/-'.includes(char)
  )
}
