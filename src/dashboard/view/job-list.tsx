/** The job topics of the serving process, and why their jobs wait or fail. It shows nothing if there are none. */
import { adviceText } from '../page/advice.ts'
import { durationText } from '../page/durations.ts'
import type { JobRecord } from '../records.ts'
import { Piece } from './freshness.tsx'
import { jobs } from './store.ts'
import { Name } from './texts.tsx'

const MAX_FINDING_CHARS = 400

export function JobList() {
  const all = jobs.value ?? []
  if (all.length === 0) return null
  return (
    <Piece id="jobs" subject="jobs" label="Jobs" class="jobs counts">
      <table data-label="Jobs">
        <thead>
          <tr>
            <th scope="col">Jobs</th>
            <th scope="col">Waiting</th>
            <th scope="col">Longest wait</th>
            <th scope="col">Workers</th>
            <th scope="col">Places taken</th>
          </tr>
        </thead>
        {all.map((job) => (
          <TopicRows key={job.topic} {...job} />
        ))}
      </table>
    </Piece>
  )
}

function TopicRows({ topic, queue, places, findings }: JobRecord) {
  return (
    <tbody>
      <tr>
        <th scope="row">
          <Name text={topic} />
        </th>
        <td data-label="Waiting">{queue?.waitingJobs.toLocaleString() ?? '–'}</td>
        <td data-label="Longest wait">{queue?.waitingJobs ? waitText(queue.oldestWaitMs) : '–'}</td>
        <td data-label="Workers">
          {queue?.usableWorkers ?? '–'}
          {queue?.avoidedWorkers ? `, and ${queue.avoidedWorkers} avoided` : ''}
        </td>
        <td data-label="Places taken">
          {places?.taken ?? '–'}
          {places?.limit ? ` of ${places.limit}` : ''}
        </td>
      </tr>
      {findings.map(({ level, cause, text }, i) => (
        <tr key={`${cause} ${i}`} data-level={level}>
          <td colSpan={5}>
            <strong>{cause}:</strong> <Name text={text} limit={MAX_FINDING_CHARS} />
            {(cause === 'failing worker' || cause === 'failing jobs') && <p>{adviceText(cause)}</p>}
          </td>
        </tr>
      ))}
    </tbody>
  )
}

function waitText(milliseconds: number): string {
  return milliseconds < 1_000 ? `${milliseconds} ms` : durationText(milliseconds)
}
