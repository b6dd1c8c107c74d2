/** The measurements of several tries as cells of a table. */
import type { Cell } from '../report/report.ts'
import { formatNumber, spreadOf } from '../report/statistics.ts'
import type { Measurement } from './large-cluster.ts'

/** The median with its range. If a try reached its limit, the cell lists every try instead. */
function secondsCell(tries: readonly { ms: number; isDone: boolean }[]): Cell {
  if (tries.length === 0) return ''
  if (tries.every(({ isDone }) => isDone)) return spreadOf(tries.map(({ ms }) => ms / 1_000))
  return tries
    .toSorted((a, b) => a.ms - b.ms)
    .map(({ ms, isDone }) => `${isDone ? '' : '>'}${formatNumber(ms / 1_000)}`)
    .join(', ')
}

/** The seconds until the last member had the result. */
export function completionCell(tries: readonly Measurement[]): Cell {
  return secondsCell(tries.map(({ ms, missing }) => ({ ms, isDone: missing === 0 })))
}

export function gossipEndCell(tries: readonly Measurement[]): Cell {
  return secondsCell(tries.map(({ usage, hasGossipEnded }) => ({ ms: usage.ms, isDone: hasGossipEnded })))
}
