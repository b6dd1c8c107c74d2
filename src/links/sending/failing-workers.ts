/**
 * Outlier detection for one job queue. A worker whose handler throws at once always has a free place,
 * so it would otherwise get most of the jobs.
 *
 * A worker is failing after several jobs in a row have thrown. Unless all workers are failing, the queue
 * avoids it: the worker gets only a single job now and then. It has recovered when such a job succeeds,
 * or runs for much longer than its failures took.
 */
import { NEVER } from '../../util/time.ts'
import { TICK_INTERVAL_MS } from '../frames/protocol.ts'

const MAX_FAILURES_IN_ROW = 5
/**
 * Invalid jobs make healthy workers throw too. A series of failures that has ended in a success therefore
 * raises that limit by a multiple of its length, which shrinks with each further success.
 */
const TOLERANCE = { perFailure: 2, keptPerSuccess: 0.97 } as const
/** After a failure, an avoided worker is skipped for this many jobs for each worker of the queue. */
const SKIPPED_JOBS_PER_WORKER = 4
/**
 * Long jobs may hold all other workers, so an avoided one also gets a job if the queue stands still
 * for this time, or for this share of the oldest job's timeout.
 */
const MAX_STILL = { ms: 10_000, share: 1 / 3 } as const
/** A long job would leave the other places of a recovered worker unused until its end. */
const RECOVERED_AFTER = { minMs: 1_000, longestFailures: 2 } as const

/** The time limits of the oldest waiting job. */
interface WaitLimits {
  readonly call: { readonly timeout: number }
  readonly maxWaitMs: number | undefined
}

/** How the last jobs of a worker have ended. */
export class WorkerHealth {
  failuresInRow = 0
  lastError = ''
  /** Whether the last failure came after the first part of a stream. A first part then proves nothing. */
  failsMidStream = false
  isFailing = false
  isReported = false
  jobsToSkip = 0
  /** Whether the queue has stood still since the worker's last job. */
  isJobDue = false
  longestFailureMs = 0
  /** The ticks since its first job after its last failure. Undefined until it gets that job. */
  ticksWithoutFailure: number | undefined
}

export interface JudgedWorker {
  readonly health: WorkerHealth
  readonly pendingJobs: number
  /** The result of `admits()` may have changed. */
  updateWaiting(): void
  warnOfFailures(): void
}

export class FailingWorkers {
  #workers: readonly JudgedWorker[] = []
  #avoided: readonly JudgedWorker[] = []
  #toleratedFailures = 0
  /** Undefined unless a job has had to wait since one has succeeded, found a place, or gone to a failing worker. */
  #stillTicks: number | undefined

  get hasFailures(): boolean {
    return this.#workers.some(({ health }) => health.failuresInRow > 0)
  }

  avoids({ health }: JudgedWorker): boolean {
    return health.isFailing && this.#avoided.length > 0
  }

  /** Whether the worker may get a job now. */
  admits(worker: JudgedWorker): boolean {
    const { health, pendingJobs } = worker
    return !this.avoids(worker) || health.isJobDue || (pendingJobs === 0 && health.jobsToSkip <= 0)
  }

  setWorkers(workers: readonly JudgedWorker[]): void {
    this.#workers = workers
    this.#selectAvoided()
  }

  onWaiting(): void {
    this.#stillTicks ??= 0
  }

  /** A waiting job has found a place. */
  onPlaced(): void {
    this.#stillTicks = undefined
  }

  /** `isRepeated`: another worker has refused the job. */
  onSent({ health }: JudgedWorker, isRepeated: boolean): void {
    if (health.isFailing) this.#stillTicks = undefined
    health.isJobDue = false
    health.ticksWithoutFailure ??= 0
    for (const worker of this.#avoided) {
      if (!isRepeated) worker.health.jobsToSkip -= 1
      worker.updateWaiting()
    }
  }

  onThrew({ health }: JudgedWorker, error: string, isMidStream: boolean, elapsedMs: number): void {
    health.lastError = error
    health.failsMidStream = isMidStream
    health.longestFailureMs = Math.max(elapsedMs, health.failuresInRow > 0 ? health.longestFailureMs : 0)
    health.ticksWithoutFailure = undefined
    health.failuresInRow += 1
    // The cause may be a series of invalid jobs, at first and while another worker keeps throwing too.
    const isDoubtful =
      !health.isFailing || this.#workers.some(({ health }) => !health.isFailing && health.failuresInRow > 1)
    health.jobsToSkip = (isDoubtful ? 1 : SKIPPED_JOBS_PER_WORKER) * this.#workers.length
    if (health.isFailing || health.failuresInRow < this.#maxFailures) return
    health.isFailing = true
    this.#selectAvoided()
  }

  onSucceeded({ health }: JudgedWorker): void {
    // A series far above the limit was an outage, and must not hide the next one.
    const failures = health.failuresInRow < 2 * this.#maxFailures ? health.failuresInRow : 0
    this.#toleratedFailures = Math.max(
      TOLERANCE.keptPerSuccess * this.#toleratedFailures,
      TOLERANCE.perFailure * failures,
    )
    health.failuresInRow = 0
    health.isReported = false
    // If all workers were failing, their common cause has ended.
    if (health.isFailing && this.#avoided.length === 0)
      for (const worker of this.#workers) worker.health.failuresInRow = 0
    this.#stillTicks = undefined
    if (health.isFailing || (failures > 0 && this.#avoided.length > 0)) this.#selectAvoided()
  }

  tick(oldestJob?: WaitLimits): void {
    for (const worker of this.#avoided) this.#checkRecovery(worker)
    if (this.#stillTicks === undefined || ++this.#stillTicks * TICK_INTERVAL_MS < maxStillMsOf(oldestJob))
      return
    for (const worker of this.#avoided) {
      worker.health.isJobDue = true
      worker.updateWaiting()
    }
  }

  /** The worker keeps its count of failures, so that the next one makes it failing again. */
  #checkRecovery({ health, pendingJobs }: JudgedWorker): void {
    if (pendingJobs === 0) health.ticksWithoutFailure = undefined
    if (health.ticksWithoutFailure === undefined) return
    const runningMs = health.ticksWithoutFailure++ * TICK_INTERVAL_MS
    const { minMs, longestFailures } = RECOVERED_AFTER
    if (runningMs < Math.max(minMs, longestFailures * health.longestFailureMs)) return
    health.isFailing = false
    this.#selectAvoided()
  }

  get #maxFailures(): number {
    return MAX_FAILURES_IN_ROW + Math.floor(this.#toleratedFailures)
  }

  #selectAvoided(): void {
    for (const { health } of this.#workers)
      if (health.failuresInRow < this.#maxFailures) health.isFailing = health.isReported = false
    const failing = this.#workers.filter(({ health }) => health.isFailing)
    this.#avoided = failing.length < this.#workers.length ? failing : []
    for (const worker of this.#workers) worker.updateWaiting()
    for (const worker of this.#avoided) {
      if (!worker.health.isReported) worker.warnOfFailures()
      worker.health.isReported = true
    }
  }
}

/** A job that `maxWait` would refuse before the next tick has nothing to lose at an avoided worker. */
function maxStillMsOf(job: WaitLimits | undefined): number {
  if (job === undefined) return MAX_STILL.ms
  const { call, maxWaitMs = NEVER } = job
  return Math.min(MAX_STILL.ms, MAX_STILL.share * call.timeout, maxWaitMs - TICK_INTERVAL_MS)
}
