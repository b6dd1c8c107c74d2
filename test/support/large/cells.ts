/** The measurements of several tries as cells of a table, and as the course of a plot. */
import type { Cell } from '../report/report.ts'
import { formatNumber, spreadOf } from '../report/statistics.ts'
import type { Course } from '../report/wrong-entries.ts'
import type { Measurement } from './large-cluster.ts'
import type { Scenario, Trial } from './trial.ts'

const FAULTS: Partial<Record<Scenario, string>> = {
  join: 'joins',
  flow: 'user events',
  crash: 'kill',
  deploy: 'replacements',
  unreachable: 'lost host',
  heal: 'healing',
}

/** The median with its range. If a try reached its limit, the cell lists every try instead. */
function secondsCell(tries: readonly { ms: number; isDone: boolean }[]): Cell {
  if (tries.length === 0) return ''
  if (tries.every(({ isDone }) => isDone)) return spreadOf(tries.map(({ ms }) => ms / 1_000))
  return tries
    .toSorted((a, b) => a.ms - b.ms)
    .map(({ ms, isDone }) => `${isDone ? '' : '>'}${formatNumber(ms / 1_000)}`)
    .join(', ')
}

/** The seconds from the last action until the last member had the result. */
export function completionCell(tries: readonly Measurement[]): Cell {
  return secondsCell(tries.map(({ ms, missing }) => ({ ms, isDone: missing === 0 })))
}

export function gossipEndCell(tries: readonly Measurement[]): Cell {
  return secondsCell(
    tries.map((one) => ({ ms: Math.max(0, one.usage.ms - one.lastActionMs), isDone: one.hasGossipEnded })),
  )
}

export function courseOf(label: string, measurements: Trial['measurements']): Course {
  const episodes = measurements.map(({ scenario, timeline }) => ({
    fault: FAULTS[scenario] ?? scenario,
    timeline,
  }))
  return { label, episodes }
}
