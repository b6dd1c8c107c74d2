/**
 * The rules of the overload scenarios. Most compare counts of the same run, so that a busy machine
 * does not change them. Those that compare with the clock are marked.
 */
import { type Call, CONNECTIONS, type Run } from './history.ts'

export interface Finding {
  rule: string
  measured: string
  isMet: boolean
  /** Whether it holds only on a machine with idle cores. */
  isTimed?: true
}

/** A responder that has collapsed is near 0, and an undisturbed one near 100. */
const MIN_USEFUL_PERCENT = 50
/** In one queue with the flood, the caller would get about 1%. */
const MIN_QUIET_PERCENT = 5
const MAX_ATTEMPTS_PER_CALL = 1.1
/** The default timeout of a Kubernetes probe. */
const MAX_BLOCK_MS = 1_000

const percent = (part: number, whole: number) => Math.round((100 * part) / whole)
const answeredIds = (calls: readonly Call[]) =>
  new Set(calls.filter(({ outcome }) => outcome === 'answered').map(({ id }) => id))

function tally(calls: readonly Call[]): string {
  const counts = new Map<string, number>()
  for (const { outcome } of calls) counts.set(outcome, (counts.get(outcome) ?? 0) + 1)
  return [...counts].map(([outcome, count]) => `${count} ${outcome}`).join(', ') || 'no calls'
}

/** A time of steady overload. */
export interface Window {
  from: number
  until: number
}

const endedIn = (runs: readonly Run[], { from, until }: Window) =>
  runs.filter(({ endedAt }) => endedAt !== undefined && endedAt >= from && endedAt < until)

export function usefulWork(calls: readonly Call[], runs: readonly Run[], window: Window): Finding {
  const answered = answeredIds(calls)
  const all = endedIn(runs, window)
  const share = percent(all.filter(({ call }) => answered.has(call)).length, all.length)
  return {
    rule: 'most handlers work for a caller that still waits',
    measured: `${share}% of ${all.length}`,
    isMet: share >= MIN_USEFUL_PERCENT,
  }
}

/** Goodput is the share of the pool's time that went into responses that arrived in time. */
export function goodput(
  calls: readonly Call[],
  runs: readonly Run[],
  window: Window,
  wanted: number,
): Finding {
  const answered = answeredIds(calls)
  const usefulMs = endedIn(runs, window).reduce(
    (sum, run) => sum + (answered.has(run.call) ? run.workMs : 0),
    0,
  )
  const share = percent(usefulMs, CONNECTIONS * (window.until - window.from))
  return {
    rule: `goodput is at least ${wanted}%`,
    measured: `${share}%`,
    isMet: share >= wanted,
    isTimed: true,
  }
}

/** Under overload a call is refused or times out. Nothing breaks, and no handler runs twice or in secret. */
export function cleanFailures(calls: readonly Call[], runs: readonly Run[]): Finding[] {
  const ran = new Set(runs.map(({ call }) => call))
  const denied = calls.filter(({ id, mayHaveRun }) => !mayHaveRun && ran.has(id))
  const isClean = ({ outcome, mayHaveRun }: Call) =>
    outcome === 'answered' || outcome === 'timeout' || (outcome === 'full' && !mayHaveRun)
  return [
    { rule: 'calls fail only by refusal or timeout', measured: tally(calls), isMet: calls.every(isClean) },
    { rule: 'no false mayHaveRun', measured: `${denied.length} violations`, isMet: denied.length === 0 },
    {
      rule: 'no duplicate',
      measured: `${runs.length - ran.size} of ${runs.length}`,
      isMet: ran.size === runs.length,
    },
  ]
}

export function someRefused(calls: readonly Call[]): Finding {
  const isMet = calls.some(({ outcome }) => outcome === 'full')
  return { rule: 'the excess is refused', measured: tally(calls), isMet }
}

export function allAnswered(what: string, calls: readonly Call[]): Finding {
  const isMet = calls.length > 0 && calls.every(({ outcome }) => outcome === 'answered')
  return { rule: `${what} is answered`, measured: tally(calls), isMet }
}

export function notStarved(
  who: string,
  calls: readonly Call[],
  runs: readonly Run[],
  window: Window,
): Finding {
  const answered = answeredIds(calls)
  const all = endedIn(runs, window)
  const share = percent(all.filter(({ call }) => answered.has(call)).length, all.length)
  return {
    rule: `${who} gets its turns`,
    measured: `${share}% of ${all.length}`,
    isMet: share >= MIN_QUIET_PERCENT,
  }
}

export function noRetryStorm(calls: readonly Call[]): Finding {
  const perCall = calls.reduce((sum, { attempts }) => sum + attempts, 0) / calls.length
  return {
    rule: 'requestOwner() adds no load',
    measured: `${perCall.toFixed(2)} attempts for each of ${calls.length} calls`,
    isMet: perCall >= 1 && perCall <= MAX_ATTEMPTS_PER_CALL,
  }
}

/** `maxTurnWorkMs` adds up the costs that the handlers were given, and not the time that they took. */
export function loopTurns(maxTurnWorkMs: number, slowestCheckMs: number): Finding[] {
  return [
    {
      rule: `after the first calls, a turn of the event loop has at most ${MAX_BLOCK_MS} ms of work`,
      measured: `${maxTurnWorkMs} ms`,
      isMet: maxTurnWorkMs <= MAX_BLOCK_MS,
    },
    {
      rule: `health checks take at most ${MAX_BLOCK_MS} ms`,
      measured: `${Math.round(slowestCheckMs)} ms`,
      isMet: slowestCheckMs <= MAX_BLOCK_MS,
      isTimed: true,
    },
  ]
}
