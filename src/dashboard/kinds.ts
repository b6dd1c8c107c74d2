/** A kind of objects as the dashboard shows it. */
import type { KindSummary } from '../cluster/messaging/object-kinds.ts'
import type { KindRecord } from './records.ts'

export function kindRecord(name: string, summary: KindSummary): KindRecord {
  const { isHolder, holders, open, kept, hung, unsaved, failedWrites, overdueAlarms } = summary
  const waiting = summary.waiting + (summary.outageWaits ?? 0)
  const counts = { holders, open, kept, waiting, hung, unsaved, failedWrites, overdueAlarms }
  return { name, isHolder, ...counts, trouble: summary.trouble ?? reasonOf(summary) }
}

/** Each alarming count has a reason, also where the kind reports none. */
function reasonOf(summary: KindSummary): string | null {
  const { holders, isStarting, hung, unsaved, failedWrites, overdueAlarms } = summary
  if (holders === 0 && !isStarting) return 'No process holds this kind, so its calls fail'
  if (failedWrites > 0) return 'Writes to the storage fail'
  if (unsaved > 0) return `${unsaved} object(s) cannot be saved. The log of this process has the error`
  if (hung > 0) return `A function of ${hung} object(s) has not ended for 30 s`
  return overdueAlarms > 0 ? `${overdueAlarms} alarm(s) are late or keep failing` : null
}
