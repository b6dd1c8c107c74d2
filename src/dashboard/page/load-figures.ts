/** The load of the serving process in words, from two readings of its counters. */
import type { MessagingRecord } from '../records.ts'
import { rttText } from './durations.ts'
import { bytesText } from './link-text.ts'

/** That of the documented alert. */
const MAX_UTILIZATION = 0.8

export interface LoadFigure {
  readonly label: string
  readonly value: string
  readonly note: string
  readonly isAlarming: boolean
}

/** There are none for a process that has not used messaging, such as an agent. */
export function loadFigures(before: MessagingRecord, after: MessagingRecord): LoadFigure[] {
  const { usedBytes, limitBytes, utilization } = after.memory
  if (after.requests + after.handlerWait.count + usedBytes === 0) return []
  const seconds = (after.now - before.now) / 1_000
  const rateText = (count: number) => {
    const rate = count / seconds
    return seconds > 0 ? `${rate.toLocaleString('en', { maximumFractionDigits: rate < 10 ? 1 : 0 })}/s` : '–'
  }
  const refusals = Object.entries(after.refused)
    .map(([reason, count]) => ({ reason, count: count - (before.refused[reason] ?? 0) }))
    .filter(({ count }) => count > 0)
  const refused = refusals.reduce((sum, { count }) => sum + count, 0)
  const dropped = after.droppedResponses - before.droppedResponses
  const starts = after.handlerWait.count - before.handlerWait.count
  const percent = Math.round(100 * utilization)
  return [
    {
      label: 'Accepted requests',
      value: rateText(after.requests - before.requests),
      note: dropped > 0 ? `${rateText(dropped)} responses dropped` : '',
      isAlarming: dropped > 0,
    },
    {
      label: 'Refused',
      value: rateText(refused),
      note: refusals.map(({ reason }) => reason).join(', '),
      isAlarming: refused > 0,
    },
    {
      label: 'Wait for a handler',
      value: starts > 0 ? rttText((after.handlerWait.sumMs - before.handlerWait.sumMs) / starts) : '–',
      note: starts > 0 ? 'mean' : '',
      isAlarming: false,
    },
    {
      label: 'Memory budget',
      value: `${bytesText(usedBytes)} of ${bytesText(limitBytes)}`,
      note: percent > 0 ? `(fullest queue: ${percent}%)` : '',
      isAlarming: utilization > MAX_UTILIZATION,
    },
  ]
}

/** Whether the counters have begun again, because another process has responded. */
export function isReset(before: MessagingRecord, after: MessagingRecord): boolean {
  return after.requests < before.requests || after.handlerWait.count < before.handlerWait.count
}
