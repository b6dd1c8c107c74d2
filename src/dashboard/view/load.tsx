/** A row with the load of the serving process over the last seconds, and its jobs. */
import { effect, signal } from '@preact/signals'
import { isReset, type LoadFigure, loadFigures } from '../page/load-figures.ts'
import type { MessagingRecord } from '../records.ts'
import { OptionalPiece } from './freshness.tsx'
import { JobList } from './job-list.tsx'
import { Poll } from './poll.ts'

/** Rates are taken over the records of this time. */
const RATE_WINDOW_MS = 12_000

const messaging = new Poll<MessagingRecord>('/v1/messaging')
const figures = signal<readonly LoadFigure[]>([])
let records: readonly MessagingRecord[] = []

effect(() => {
  const latest = messaging.value
  if (latest === undefined) return
  const comparable = records.filter((one) => !isReset(one, latest) && latest.now - one.now <= RATE_WINDOW_MS)
  records = [...comparable, latest]
  figures.value = loadFigures(records[0], latest)
})

export function Load() {
  const jobs = messaging.value?.jobs ?? []
  const isEmpty = figures.value.length === 0 && jobs.length === 0
  return (
    <OptionalPiece of={messaging} subject="jobs and load" label="Load" class="card process" isEmpty={isEmpty}>
      <Figures />
      <JobList jobs={jobs} />
    </OptionalPiece>
  )
}

function Figures() {
  if (figures.value.length === 0) return null
  return (
    <section class="load" aria-label="Messaging">
      <dl>
        {figures.value.map(({ label, value, note, isAlarming }) => (
          <div key={label} data-alarming={isAlarming}>
            <dt>{label}</dt>
            <dd>
              <strong>{value}</strong> <span class="faint">{note}</span>
            </dd>
          </div>
        ))}
      </dl>
    </section>
  )
}
