/** A row with the load of the serving process over the last seconds, and its jobs. */
import { signal } from '@preact/signals'
import { isReset, type LoadFigure, loadFigures } from '../page/load-figures.ts'
import type { JobRecord, MessagingRecord } from '../records.ts'
import { feedState, messaging } from './feed.ts'
import { JobList } from './job-list.tsx'

const POLL_INTERVAL_MS = 2_000
/** Rates are taken over this many readings. */
const MAX_READINGS = 6

const figures = signal<readonly LoadFigure[]>([])
const jobs = signal<readonly JobRecord[]>([])
let readings: readonly MessagingRecord[] = []

async function poll(): Promise<void> {
  const isWatched = feedState.value === 'open' && !document.hidden
  const latest = isWatched ? await messaging().catch(() => undefined) : undefined
  if (latest === undefined) readings = []
  else readings = [...readings.filter((one) => !isReset(one, latest)), latest].slice(-MAX_READINGS)
  figures.value = latest === undefined ? [] : loadFigures(readings[0], latest)
  jobs.value = latest?.jobs ?? []
  setTimeout(poll, POLL_INTERVAL_MS)
}

void poll()

export function Load() {
  return (
    <>
      <Figures />
      <JobList jobs={jobs.value} />
    </>
  )
}

function Figures() {
  if (figures.value.length === 0) return null
  return (
    <section class="card load" aria-label="Messaging">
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
