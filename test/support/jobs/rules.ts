/** The guarantees of jobs and streams, judged by what the applications have recorded. */
import assert from 'node:assert/strict'
import { type Entry, type Job, labelOf, PLACES } from './application.ts'

export interface JobHistory {
  job: Job
  submitted: Entry
  calls: Entry[]
  settled: Extract<Entry, { type: 'settled' }> | undefined
}

type SettledJob = JobHistory & { settled: object }
type Rules = Readonly<Record<string, (history: SettledJob) => boolean>>

function partsOf(job: Job): string[] {
  const labels = Array.from({ length: job.parts }, (_, part) => labelOf(job, part))
  return job.isStream ? labels : labels.slice(-1)
}

const ALWAYS: Rules = {
  'a job with mayHaveRun: false has not run': ({ settled, calls }) =>
    settled.mayHaveRun || calls.length === 0,
  'parts arrive once, whole and in order': ({ job, settled }) =>
    String(settled.parts) === String(partsOf(job).slice(0, settled.parts.length)),
  'no cut stream looks complete': ({ job, settled }) =>
    settled.outcome !== 'complete' || settled.parts.length === partsOf(job).length,
  "a handler's error follows all its parts": ({ job, settled }) =>
    !(job.isStream && settled.detail.includes('planned')) || settled.parts.length === job.endsAtPart,
  "an error is RequestFailed or the signal's reason": ({ settled }) => settled.outcome !== 'unexpected',
  'a job with time left keeps waiting for a worker': ({ job, submitted, settled }) =>
    job.method !== 'requestAny' ||
    job.ending === 'timeout' ||
    settled.mayHaveRun ||
    // The recorded times are whole milliseconds.
    (job.maxWait !== undefined && settled.at - submitted.at >= job.maxWait - 1),
  'no fault leaves a job to its timeout': ({ job, settled }) =>
    job.ending === 'timeout' || settled.outcome !== 'timeout',
}

const PLANNED_OUTCOMES: Readonly<Record<Job['ending'], readonly string[]>> = {
  complete: ['complete'],
  throw: ['threw'],
  break: ['break', 'complete'],
  abort: ['abort', 'complete'],
  timeout: ['timeout', 'full', 'no-subscriber', 'not-alive', 'complete'],
}

const WITHOUT_FAULTS: Rules = {
  // `request()` leaves the retry to its caller.
  'a drain fails no job': ({ job, settled }) =>
    PLANNED_OUTCOMES[job.ending].includes(settled.outcome) ||
    (job.method === 'request' && !settled.mayHaveRun),
}

export function historiesOf(entries: readonly Entry[]): JobHistory[] {
  const histories = new Map<string | undefined, JobHistory>()
  for (const entry of entries) {
    if (entry.type === 'submitted')
      histories.set(entry.id, { job: entry.job, submitted: entry, calls: [], settled: undefined })
    const history = histories.get(entry.id)
    if (entry.type === 'called') history?.calls.push(entry)
    if (entry.type === 'settled' && history) history.settled = entry
  }
  return [...histories.values()]
}

/** The entries of a type that lack their counterpart, in processes that were not killed. */
function unmatched(entries: readonly Entry[], start: Entry['type'], end: Entry['type']): Entry[] {
  const killed = new Set(entries.filter(({ type }) => type === 'killed').map(({ process }) => process))
  const ended = new Set(entries.filter(({ type }) => type === end).map(({ id }) => id))
  return entries.filter(({ type, id, process }) => type === start && !ended.has(id) && !killed.has(process))
}

export function runningHandlers(entries: readonly Entry[]): Entry[] {
  return unmatched(entries, 'opened', 'closed')
}

/** The calls that have not settled, and the generators whose `finally` has not run. */
export function unfinished(entries: readonly Entry[]): Entry[] {
  return [...unmatched(entries, 'submitted', 'settled'), ...runningHandlers(entries)]
}

/** `graceful` is a run in which processes have only started and drained. */
export function assertGuarantees(entries: readonly Entry[], run: 'graceful' | 'faulty'): void {
  const rules = Object.entries({ ...ALWAYS, ...(run === 'graceful' && WITHOUT_FAULTS) })
  const fail = (rule: string, id: string | undefined) =>
    assert.fail(
      [`broken: ${rule}`, ...entries.filter((one) => one.id === id).map((one) => JSON.stringify(one))].join(
        '\n',
      ),
    )

  for (const { settled, ...history } of historiesOf(entries)) {
    if (history.calls.length > 1) fail('a handler runs at most once', history.job.id)
    for (const [rule, holds] of rules)
      if (settled && !holds({ ...history, settled })) fail(rule, history.job.id)
  }
  for (const { id } of unfinished(entries)) fail('every call settles, and every generator is closed', id)

  const running = new Map<string, number>()
  for (const { type, id, process } of entries) {
    const count = (running.get(process) ?? 0) + Number(type === 'opened') - Number(type === 'closed')
    if (count > PLACES) fail('a worker keeps its limit of concurrent calls', id)
    running.set(process, count)
  }
}

/** How the jobs have ended. A stream that has failed after a part counts as `cut`, too. */
export function countOutcomes(entries: readonly Entry[]): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const entry of entries) {
    if (entry.type !== 'settled') continue
    const isCut = entry.outcome === 'broken' && entry.parts.length > 0
    for (const name of [entry.outcome, ...(isCut ? ['cut'] : [])]) counts[name] = (counts[name] ?? 0) + 1
  }
  return counts
}
