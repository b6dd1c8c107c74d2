/** A row with the load of the serving process over the last seconds, and its jobs. */
import type { LoadFigure } from '../load-figures.ts'
import { Piece } from './freshness.tsx'
import { JobList } from './job-list.tsx'
import { jobs, load } from './store.ts'

export function Load() {
  const [figures, topics] = [load.value ?? [], jobs.value ?? []]
  if (figures.length + topics.length === 0) return null
  return (
    <Piece id="process" subject="jobs and load" label="Load" class="card process">
      <JobList jobs={topics} />
      {figures.length > 0 && <Figures figures={figures} />}
    </Piece>
  )
}

function Figures({ figures }: { figures: readonly LoadFigure[] }) {
  return (
    <section id="load" class="load" aria-label="Messaging" tabIndex={-1}>
      <dl>
        {figures.map(({ label, value, note, isAlarming }) => (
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
