/** The load of the serving process in words, from the last readings of its counters. */
import type { AdvisedTrouble } from './page/advice.ts'
import { rttText } from './page/durations.ts'
import { bytesText } from './page/link-text.ts'
import type { MessagingRecord } from './records.ts'

/** That of the documented alert. */
const MAX_UTILIZATION = 0.8
/** Rates are taken over the readings of this time. */
const RATE_WINDOW_MS = 12_000
/** The calls that have waited for a storage return in bursts, until this long after its outage. */
const RECOVERY_MS = 10_000

export interface LoadFigure {
  readonly label: string
  readonly value: string
  readonly note: string
  readonly trouble: AdvisedTrouble | null
}

export class LoadWindow {
  #records: readonly MessagingRecord[] = []
  #hasUsedMessaging = false
  #outageAt = Number.NEGATIVE_INFINITY

  /** There are no figures for a process that has never used messaging, such as an agent. */
  add(latest: MessagingRecord, hasLinks: boolean, hasOutage = false): LoadFigure[] {
    const isRecent = ({ now }: MessagingRecord) => now < latest.now && latest.now - now <= RATE_WINDOW_MS
    this.#records = [...this.#records.filter(isRecent), latest]
    // The memory in use does not show it, since the dashboard's own calls take some.
    this.#hasUsedMessaging ||= hasLinks || latest.requests + latest.handlerWait.count > 0
    if (hasOutage) this.#outageAt = latest.now
    const [first] = this.#records
    return this.#hasUsedMessaging ? loadFigures(first, latest, first.now - this.#outageAt < RECOVERY_MS) : []
  }
}

/** `isNearOutage`: refusals are no overload then, since more instances would not prevent them. */
function loadFigures(before: MessagingRecord, after: MessagingRecord, isNearOutage: boolean): LoadFigure[] {
  const { usedBytes, limitBytes, utilization } = after.memory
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
      trouble: dropped > 0 ? 'Responses are dropped' : null,
    },
    {
      label: 'Refused',
      value: rateText(refused),
      note: refused > 0 && isNearOutage ? 'storage outage' : refusals.map(({ reason }) => reason).join(', '),
      trouble: refused > 0 && !isNearOutage ? 'Requests are refused' : null,
    },
    {
      label: 'Wait for a handler',
      value: starts > 0 ? rttText((after.handlerWait.sumMs - before.handlerWait.sumMs) / starts) : '–',
      note: starts > 0 ? 'mean' : '',
      trouble: null,
    },
    {
      label: 'Memory budget',
      value: `${bytesText(usedBytes)} of ${bytesText(limitBytes)}`,
      note: percent > 0 ? `(fullest queue: ${percent}%)` : '',
      trouble: utilization > MAX_UTILIZATION ? 'A queue is almost full' : null,
    },
  ]
}
