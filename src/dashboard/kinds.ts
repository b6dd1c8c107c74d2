/** A kind of objects as the dashboard shows it. */
import type { KindSummary } from '../cluster/messaging/object-kinds.ts'
import type { KindRecord } from './records.ts'

export function kindRecord(name: string, summary: KindSummary): KindRecord {
  const { isHolder, holders, open, kept, hung, unsaved, failedWrites, overdueAlarms } = summary
  const waiting = summary.waiting + (summary.outageWaits ?? 0)
  const counts = { holders, open, kept, waiting, hung, unsaved, failedWrites, overdueAlarms }
  return { name, isHolder, ...counts, trouble: summary.trouble ?? null }
}
