/**
 * What happened in a stress run, as plain data: what members reported of each other, and the
 * faults. Scenarios write it, and `verdicts.ts` alone judges it. Instants come from many processes,
 * so they are those of `wallClock()`.
 */
import { wallClock } from '../support/processes/child-process.ts'
import type { SectionResult } from '../support/report/report.ts'

export type MemberKind = 'folkmoot' | 'serf'

/** `by` declared `who` failed. */
export interface Failure {
  who: string
  by: string
  at: number
  /** A Serf agent's own suspicion has timed out, and no member had confirmed it. */
  isUnconfirmed?: boolean
}

/** What both members knew of a false failure when it was declared. */
export interface Trace {
  failure: Failure
  /** The last expected failures that concern either of them, as lines with instants. */
  expected: string[]
  /** What the member that declared it knew of the other, and the other of itself. */
  observerHistory: string[]
  ownHistory: string[]
}

/**
 * A time in which `who` may be declared failed by `by`. If either is left out, it is any member.
 */
export interface ExpectedFailure {
  who?: ReadonlySet<string>
  by?: ReadonlySet<string>
  from: number
  until: number
  /** It covers only failures with `isUnconfirmed`. */
  mustBeUnconfirmed?: true
}

/** A process that was killed and started again with its files. */
export interface Restart {
  who: string
  /**
   * Milliseconds until it listed another member as alive without seeds. Undefined if it never did.
   */
  backAfter: number | undefined
  within: number
}

/** The memory of a process at one time, after Folkmoot has collected its garbage. */
export interface MemorySample {
  at: number
  /** Resident. */
  bytes: number
  /** Heaps and buffers of all threads; of Folkmoot only. */
  held?: number
  /** The compiled code in `held`. */
  code?: number
}

export interface MemorySeries {
  who: string
  kind: MemberKind
  samples: MemorySample[]
}

/** A condition of one scenario. */
export interface Check {
  what: string
  measured: string
  outcome: 'met' | 'not met' | 'not judged'
}

/** How the cluster came to one view after the faults had ended. */
export interface Recovery {
  /** Milliseconds that it may take. */
  bound: number
  /** Undefined if it took longer. */
  agreedAfter: number | undefined
  /** Members whose view was wrong at the end, and in what. */
  differing: string[]
}

/** What a scenario adds to its section of the report. */
export type Figures = Pick<SectionResult, 'method' | 'plots' | 'summary' | 'configurations' | 'settings'>

/** More failures are counted and not kept. */
const MAX_FAILURES = 20_000
const MAX_TRACES = 20
/** One event is counted up to this number for each listener. */
const MAX_EVENT_COUNT = 255

export class RunRecord {
  /** Members that may never be declared failed unless it is expected. */
  readonly members = new Set<string>()
  failures: Failure[] = []
  failuresLeftOut = 0
  /** Failures that were expected, or of short-lived members, and are no longer kept. */
  failuresSettled = 0
  readonly expectedFailures: ExpectedFailure[] = []
  readonly traces: Trace[] = []
  readonly #onFalseFailure: ((failure: Failure) => void)[] = []
  /**
   * How often a listener received each numbered event. A member has a new listener after
   * each start.
   */
  readonly received = new Map<string, Uint8Array>()
  /** The sums of listeners that ended. */
  readonly past: { deliveries: number; twice: string[] } = { deliveries: 0, twice: [] }
  /**
   * How many suspicions each member of Folkmoot began, which shows whether the faults had
   * any effect.
   */
  readonly suspicions = new Map<string, number>()
  /** What Folkmoot logged as errors: crashes, lost names and the like. */
  readonly errors: string[] = []
  eventsSent = 0
  queriesSent = 0
  answers = 0
  readonly restarts: Restart[] = []
  readonly checks: Check[] = []
  /** False for a scenario that disturbs no member, and so has no recovery. */
  hasFaults = true
  /** False for a scenario whose members do not report their errors. */
  hasErrorLog = true
  /** Why the machine was too small for a verdict, if it was. */
  inconclusive: string | undefined
  recoveries: Recovery[] = []
  figures: Figures | undefined
  readonly memory = new Map<string, MemorySeries>()

  failed(failure: Failure): void {
    if (this.failures.length < MAX_FAILURES) this.failures.push(failure)
    else this.failuresLeftOut += 1
    if (this.#isFalse(failure)) for (const listener of this.#onFalseFailure) listener(failure)
  }

  /** Calls `listener` as soon as a failure is declared that nothing explains. */
  onFalseFailure(listener: (failure: Failure) => void): void {
    this.#onFalseFailure.push(listener)
  }

  trace(trace: Trace): void {
    if (this.traces.length < MAX_TRACES) this.traces.push(trace)
  }

  get falseFailures(): Failure[] {
    return this.failures.filter((failure) => this.#isFalse(failure))
  }

  #isFalse(failure: Failure): boolean {
    return this.members.has(failure.who) && !isExpected(failure, this.expectedFailures)
  }

  /**
   * Counts the expected failures so far and forgets them. Call it when nothing more will be
   * expected of the past.
   */
  settleFailures(): void {
    const left = this.falseFailures
    this.failuresSettled += this.failures.length - left.length
    this.failures = left
  }

  hear(listener: string, event: number): void {
    let counts = this.received.get(listener)
    if (counts === undefined || event >= counts.length) {
      const longer = new Uint8Array(Math.max(1024, 2 * event))
      longer.set(counts ?? [])
      this.received.set(listener, longer)
      counts = longer
    }
    counts[event] = Math.min(MAX_EVENT_COUNT, counts[event] + 1)
  }

  /** Keeps the sums alone of a listener that ended. */
  forget(listener: string): void {
    const { deliveries, twice } = deliveriesTo(listener, this.received.get(listener) ?? new Uint8Array(0))
    this.past.deliveries += deliveries
    this.past.twice.push(...twice.slice(0, MAX_FAILURES - this.past.twice.length))
    this.received.delete(listener)
  }

  /** Expects these failures from now on, until the caller sets `until`. */
  expectFailure(who: Iterable<string> | 'any', by?: Iterable<string>): ExpectedFailure {
    const expected: ExpectedFailure = { from: wallClock(), until: Number.POSITIVE_INFINITY }
    if (who !== 'any') expected.who = new Set(who)
    if (by !== undefined) expected.by = new Set(by)
    this.expectedFailures.push(expected)
    return expected
  }

  check(what: string, measured: string, outcome: Check['outcome']): void {
    this.checks.push({ what, measured, outcome })
  }

  sample(who: string, kind: MemberKind, sample: Omit<MemorySample, 'at'>): void {
    const series = this.memory.get(who) ?? { who, kind, samples: [] }
    series.samples.push({ at: wallClock(), ...sample })
    this.memory.set(who, series)
  }
}

/** How many events a listener received, and which of them more than once. */
export function deliveriesTo(listener: string, counts: Uint8Array): { deliveries: number; twice: string[] } {
  const twice: string[] = []
  let deliveries = 0
  for (let event = 0; event < counts.length; event++) {
    if (counts[event] > 0) deliveries += 1
    if (counts[event] > 1) twice.push(`s-${event} ${counts[event]} times at ${listener}`)
  }
  return { deliveries, twice }
}

function isExpected({ who, by, at, isUnconfirmed }: Failure, expected: readonly ExpectedFailure[]): boolean {
  return expected.some(
    (one) =>
      at >= one.from &&
      at <= one.until &&
      (one.who?.has(who) ?? true) &&
      (one.by?.has(by) ?? true) &&
      (isUnconfirmed || !one.mustBeUnconfirmed),
  )
}
