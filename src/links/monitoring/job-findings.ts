/** Says why the jobs of a topic wait or fail. `folkmoot doctor` and the dashboard print the same findings. */
import type { JobWait, TopicJobs } from '../sending/job-queues.ts'
import type { JobRefusal } from '../sending/job-refusals.ts'

/** A shorter wait is normal during a burst, and while a worker restarts. */
export const LONG_WAIT_MS = 10_000
const MAX_NAMED_WORKERS = 3

export const NO_WORKER_ADVICE = 'Check the topic and the filter, and that the workers are ready and reachable'
export const HUNG_ADVICE = 'Restart the worker, and make its handler stop when message.signal aborts'

export interface PlaceCounts {
  readonly taken: number
  /** Infinity without `concurrency`. */
  readonly limit: number
  /** Those of the taken places whose handlers hang. */
  readonly hung: number
  readonly hasHadJobs: boolean
}

/** The jobs of one topic in this process, which may be their caller, their worker or both. */
export interface JobTopic {
  readonly topic: string
  readonly queue?: TopicJobs
  readonly places?: PlaceCounts
}

export interface JobFinding {
  readonly cause: 'no worker' | 'all busy' | 'failing worker' | 'failing jobs' | 'hung handlers'
  /** A queue whose jobs only wait for busy workers is never a problem. */
  readonly level: 'warning' | 'problem'
  readonly text: string
}

export function findingsOf(topic: JobTopic, now: number): JobFinding[] {
  const { queue } = topic
  const ofCaller = queue ? [...waitFindings(queue, now), ...pastFindings(queue, now)] : []
  return [...ownHandlerFindings(topic), ...failureFindings(topic), ...ofCaller]
}

function ownHandlerFindings({ places }: JobTopic): JobFinding[] {
  if (!places?.hung) return []
  const { hung, limit } = places
  const share = Number.isFinite(limit) ? `${hung} of ${limit}` : hung
  const text = `${share} place(s) of this worker are kept by calls whose signals aborted over 30 s ago. ${HUNG_ADVICE}`
  return [{ cause: 'hung handlers', level: hung >= limit ? 'problem' : 'warning', text }]
}

function failureFindings({ queue }: JobTopic): JobFinding[] {
  if (queue?.outageError !== undefined) {
    const text = `all recent jobs have failed. The last error: ${queue.outageError}`
    return [{ cause: 'failing jobs', level: 'problem', text }]
  }
  const workers = queue?.failingWorkers.toSorted((a, b) => b.failures - a.failures) ?? []
  if (workers.length === 0) return []
  const [{ failures, lastError }] = workers
  const text = `jobs keep failing on ${listOf(workers.map(({ name }) => name))} (${failures} in a row). The last error: ${lastError}`
  return [{ cause: 'failing worker', level: 'problem', text }]
}

/** With a short timeout or `maxWait`, no job gets old, and only the refusals show the incident. */
function waitFindings(queue: TopicJobs, now: number): JobFinding[] {
  const refusal = queue.refusal?.isLasting ? queue.refusal : undefined
  const withoutWorker = waitWithoutWorker(queue)
  const { waitingJobs, oldestWaitMs } = withoutWorker ?? queue
  const symptoms = [
    ...(waitingJobs > 0 ? [`${waitingJobs} job(s) wait, the oldest for ${seconds(oldestWaitMs)}`] : []),
    ...(refusal ? [failureText(refusal, now)] : []),
  ].join(', and ')
  const isLong = oldestWaitMs >= LONG_WAIT_MS
  const level = refusal === undefined ? 'warning' : 'problem'
  if (withoutWorker !== undefined)
    return [
      { cause: 'no worker', level: isLong ? 'problem' : level, text: `${symptoms}. ${NO_WORKER_ADVICE}` },
    ]
  if (queue.hungWorkers.length > 0 && refusal?.cause !== 'no worker') {
    const text = `they keep places on ${listOf(queue.hungWorkers)}${symptoms && `; ${symptoms}`}. ${HUNG_ADVICE}`
    return [{ cause: 'hung handlers', level, text }]
  }
  if (refusal !== undefined) return [{ cause: refusal.cause, level, text: `${symptoms}: ${refusal.text}` }]
  const text = `${symptoms}. Unless this is a batch or the handlers hang, add workers`
  return isLong ? [{ cause: 'all busy', level, text }] : []
}

/** A job has failed for a cause that has ended. */
function pastFindings({ refusal }: TopicJobs, now: number): JobFinding[] {
  if (refusal === undefined || refusal.isLasting) return []
  return [{ cause: refusal.cause, level: 'problem', text: `${failureText(refusal, now)}: ${refusal.text}` }]
}

function failureText({ at }: JobRefusal, now: number): string {
  return `a job failed ${seconds(now - at)} ago`
}

/** Of several filters without a worker, it returns the one with the oldest job. */
export function waitWithoutWorker({ withoutWorker }: TopicJobs): JobWait | undefined {
  return withoutWorker
    .toSorted((a, b) => b.oldestWaitMs - a.oldestWaitMs)
    .find(({ isConnecting, oldestWaitMs }) => !isConnecting || oldestWaitMs >= LONG_WAIT_MS)
}

function listOf(workers: readonly string[]): string {
  const names = [...new Set(workers)]
  const more = names.length - MAX_NAMED_WORKERS
  return names.slice(0, MAX_NAMED_WORKERS).join(', ') + (more > 0 ? ` and ${more} more` : '')
}

function seconds(milliseconds: number): string {
  return `${Math.floor(milliseconds / 1_000)} s`
}
