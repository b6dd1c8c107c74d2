/**
 * The jobs of `requestAny()` for one topic and filter, and the workers that can take them.
 *
 *     --> request                        while no job waits, a job is offered to the least busy worker
 *     <-- failure `busy`                 and after a refusal to the next one
 *     --> want 1                         when a job has to wait: to all workers
 *     <-- places n                       from each worker that has or gets free places
 *     --> request, ..., want 1 or 0      the oldest jobs, and whether more are waiting
 *
 * A worker that has not confirmed its last job is offered no other. So a burst waits for places instead
 * of being refused, and a worker that has stopped responding holds up only one job.
 */
import type { Member } from '../../mail/member.ts'
import { HIGH_WATER_BYTES } from '../connection/outbox.ts'
import type { LinkContext } from '../context.ts'
import { FRAME, supportsLinks } from '../frames/protocol.ts'
import { Shedding, type Timed } from '../shedding.ts'
import type { Destination } from './destination.ts'
import { FailingWorkers, type JudgedWorker, WorkerHealth } from './failing-workers.ts'
import { type Job, JobList, type JobOwner, type JobWorker } from './job.ts'
import type { OutboundLink } from './outbound-link.ts'
import type { Peer } from './peer.ts'
import type { PlaceWaiter } from './place-waits.ts'

/** The least busy worker is chosen among this many, so that the cost of a job does not grow with the cluster. */
const MAX_COMPARED_WORKERS = 16
/** An idle queue is kept while the last job of a worker has thrown, so that infrequent jobs avoid that worker too. */
const KEPT_IDLE = { maxMs: 300_000, maxQueues: 256 } as const

const ALL_BUSY = 'all workers were busy. Add workers, or raise their concurrency or'
const NO_MEMORY =
  'all workers are busy, and the waiting jobs have used up their share of messagingMemoryLimit'

/** The members that a call of `requestAny()` selects. */
export interface WorkerQuery {
  /** Whether this process drains. Its link to itself shows that only later. */
  isDraining(): boolean
  members(): readonly Member[]
  /** The members that may work although they drain. Undefined unless the call allows that now. */
  drainingMembers(): readonly Member[] | undefined
  explainNoWorker(): string
}

/** The state of all queues of a topic. Each process counts as a worker. */
export interface TopicJobs {
  readonly waitingJobs: number
  readonly oldestWaitMs: number
  readonly usableWorkers: number
  /** The member's name for each worker that keeps failing. */
  readonly avoidedWorkers: readonly string[]
  /** Whether the topics of some process have not arrived yet. */
  readonly isConnecting: boolean
}

class Worker implements JobWorker, JudgedWorker, PlaceWaiter {
  readonly peer: Peer
  readonly processId: number
  readonly health = new WorkerHealth()
  pendingJobs = 0
  /** A process of Folkmoot 1.0 also announces the topics for which it only receives published messages. */
  lacksHandler = false
  readonly #queue: JobQueue
  #waitsAt: OutboundLink | undefined

  constructor(queue: JobQueue, peer: Peer) {
    this.#queue = queue
    this.peer = peer
    this.processId = peer.processId
  }

  get link(): OutboundLink | undefined {
    return this.peer.state === 'open' ? this.peer.link : undefined
  }

  get hasShortQueue(): boolean {
    return this.peer.ledger.outbox.bytesOf(this.#queue.topic) < HIGH_WATER_BYTES
  }

  get waitsSince(): number {
    return this.#queue.waiting.oldest?.startedAt ?? 0
  }

  onFinished(): void {
    this.link?.places.onFinished()
  }

  onNoHandler(): void {
    this.lacksHandler = this.link?.supports('jobs') === false
    if (this.lacksHandler) this.#queue.updateFailing()
  }

  onSucceeded(): void {
    this.#queue.failing.onSucceeded(this)
  }

  onThrew(error: string, isMidStream: boolean): void {
    this.#queue.failing.onThrew(this, error, isMidStream)
  }

  warnOfFailures(): void {
    this.#queue.warnOf(this)
  }

  updateWaiting(): void {
    this.setWaiting(this.#queue.waiting.length > 0)
  }

  setWaiting(isWaiting: boolean): void {
    const link = isWaiting && !this.lacksHandler && this.#queue.failing.admits(this) ? this.link : undefined
    if (link === this.#waitsAt) return
    this.#waitsAt?.places.delete(this.#queue.topic, this)
    this.#waitsAt = link
    link?.places.add(this.#queue.topic, this)
  }

  onPlaces(count: number): Job[] {
    const link = this.#waitsAt
    this.#queue.update()
    this.setWaiting(this.#waitsAt !== undefined)
    if (link === undefined || link !== this.#waitsAt || count === 0) return []
    return this.#queue.sendOldest(this, count)
  }
}

export class JobQueue implements JobOwner {
  readonly topic: string
  readonly waiting = new JobList()
  readonly failing = new FailingWorkers()
  readonly #context: LinkContext
  readonly #query: WorkerQuery
  readonly #destinationOf: (name: string) => Destination
  #destinations: Destination[] = []
  #workers: Worker[] = []
  /** The processes whose topics have not arrived yet. */
  #unknownPeers = 0
  #isOutdated = true
  #turn: number
  #pendingJobs = 0
  #wasUsed = true
  #usedAt = 0
  /** It is renewed whenever jobs begin to wait. */
  #shedding: Shedding

  constructor(
    context: LinkContext,
    topic: string,
    query: WorkerQuery,
    destinationOf: (name: string) => Destination,
  ) {
    this.#context = context
    this.topic = topic
    this.#query = query
    this.#destinationOf = destinationOf
    // Many callers may start at the same time.
    this.#turn = Buffer.from(context.environment.randomKey()).readUInt16BE()
    this.#shedding = new Shedding(context.environment.now())
  }

  get hasReadyWorker(): boolean {
    this.update()
    return this.#workers.some(({ peer }) => !peer.isDraining)
  }

  get workers(): Worker[] {
    return this.#workers.filter(({ lacksHandler }) => !lacksHandler)
  }

  get isConnecting(): boolean {
    return this.#unknownPeers > 0
  }

  get isIdle(): boolean {
    return !this.#wasUsed && this.#pendingJobs + this.waiting.length === 0
  }

  get hasRecentFailures(): boolean {
    return this.failing.hasFailures && this.#context.environment.now() - this.#usedAt < KEPT_IDLE.maxMs
  }

  add(job: Job): void {
    const { length } = this.waiting
    this.#wasUsed = true
    if (this.#offer(job)) return
    if (this.#context.memory.jobs.isFull) job.refuse('full', NO_MEMORY)
    else if (length > 0 && !this.#shedding.admits(timesOf(job), length)) this.#refuse(job)
    else this.#wait(job)
  }

  onReturned(job: Job): void {
    if (this.#context.environment.now() >= job.expiresAt) this.onExpired(job)
    else if (!this.#offer(job)) this.#wait(job)
  }

  onExpired(job: Job): void {
    this.#shedding.onMissed(this.#context.environment.now())
    if (job.worker === undefined) this.#refuse(job)
  }

  onResponded({ sentAt }: Job): void {
    if (this.waiting.length > 0 && sentAt !== undefined)
      this.#shedding.onFinished(this.#context.environment.now() - sentAt)
  }

  release(job: Job): void {
    const { worker } = job
    if (worker instanceof Worker) {
      worker.pendingJobs -= 1
      this.#pendingJobs -= 1
      job.worker = undefined
      // The worker cannot confirm a job that was never sent.
      if (job.carrier === undefined) worker.link?.send(FRAME.sync)
    } else if (this.waiting.delete(job)) {
      this.#context.memory.jobs.bytes -= job.size
      if (this.waiting.length === 0) for (const one of this.#workers) one.setWaiting(false)
    }
  }

  sendOldest(worker: Worker, places: number): Job[] {
    const now = this.#context.environment.now()
    // The first worker to respond must not get a whole burst. It is asked again for what the others leave.
    const share = (this.#pendingJobs + this.waiting.length) / (this.#workers.length + this.#unknownPeers)
    const count = Math.min(places, Math.max(1, share - worker.pendingJobs))
    const sent: Job[] = []
    for (let job = this.waiting.oldest; job !== undefined && sent.length < count; job = this.waiting.oldest) {
      if (now >= job.expiresAt || this.#shedding.isRisky(timesOf(job), now)) {
        this.onExpired(job)
        continue
      }
      this.#shedding.onStarted(now)
      this.release(job)
      this.#send(job, worker)
      sent.push(job)
      if (!worker.hasShortQueue || !this.failing.admits(worker)) break
    }
    return sent
  }

  warnOf({ peer, health }: Worker): void {
    this.#context.environment.workerAvoided(this.topic, peer.name, health.lastError)
  }

  /** The members, their links or their topics have changed. */
  onChange(): void {
    if (!this.#isOutdated) this.#context.environment.defer(() => this.waiting.length > 0 && this.update())
    this.#isOutdated = true
  }

  tick(): void {
    if (!this.isIdle) this.#usedAt = this.#context.environment.now()
    // The links of workers must not be closed as idle, nor die unnoticed.
    for (const one of this.#destinations) if (one.member !== undefined) one.watch()
    this.#wasUsed = false
    this.failing.tick()
  }

  update(): void {
    if (!this.#isOutdated) return
    this.#isOutdated = false
    const members = this.#query.members()
    const ownId = this.#query.isDraining() ? this.#context.environment.processId : undefined
    let peers = this.#watch(members).filter(({ isDraining, processId }) => !isDraining && processId !== ownId)
    const draining = peers.length + this.#unknownPeers === 0 ? this.#query.drainingMembers() : undefined
    if (draining !== undefined) peers = this.#watch([...new Set([...members, ...draining])])
    const former = new Map(this.#workers.map((worker) => [worker.peer, worker]))
    this.#workers = peers.map((peer) => {
      const worker = former.get(peer)
      // A restarted worker does not inherit the failures of its predecessor.
      if (worker?.processId !== peer.processId) return new Worker(this, peer)
      former.delete(peer)
      worker.lacksHandler = false
      return worker
    })
    this.updateFailing()
    for (const worker of former.values()) worker.setWaiting(false)
  }

  /** Decides anew which workers are avoided, and asks the others for places if jobs wait. */
  updateFailing(): void {
    this.failing.setWorkers(this.workers)
  }

  /** Returns the processes of these members that are known to subscribe. */
  #watch(members: readonly Member[]): Peer[] {
    this.#destinations = members.filter(supportsLinks).map(({ name }) => this.#destinationOf(name))
    for (const destination of this.#destinations) destination.watch()
    const peers = this.#destinations.flatMap((one) => one.listedPeers).filter((peer) => !peer.isUnreachable)
    this.#unknownPeers = peers.filter(({ topics }) => topics === undefined).length
    return peers.filter(({ topics }) => topics?.takesRequests(this.topic))
  }

  /** Returns false if the job must wait. */
  #offer(job: Job): boolean {
    this.update()
    if (this.waiting.length > 0 || !job.mayBeOffered) return false
    const workers = this.#workers
    const first = this.#turn
    let best: Worker | undefined
    for (let i = 0; i < Math.min(workers.length, MAX_COMPARED_WORKERS) && best?.pendingJobs !== 0; i++) {
      const index = (first + i) % workers.length
      const worker = workers[index]
      if (best !== undefined && worker.pendingJobs >= best.pendingJobs) continue
      if (!worker.link?.places.takesOffer || !worker.hasShortQueue) continue
      if (job.refusedBy?.includes(worker) || !this.failing.admits(worker)) continue
      best = worker
      this.#turn = index + 1
    }
    if (best !== undefined) this.#send(job, best)
    return best !== undefined
  }

  #send(job: Job, worker: Worker): void {
    const { peer, link } = worker
    job.worker = worker
    job.call.member = peer.name
    worker.pendingJobs += 1
    this.#pendingJobs += 1
    this.failing.onSent(worker, job.refusedBy !== undefined)
    if (this.waiting.length > 0) this.failing.onWaiting()
    link?.places.onJob()
    peer.request(job)
    if (!link?.supports('jobs')) link?.send(FRAME.sync)
  }

  #wait(job: Job): void {
    this.waiting.add(job)
    this.failing.onWaiting()
    this.#context.wakeAt(job.expiresAt)
    this.#context.memory.jobs.bytes += job.size
    if (this.waiting.length > 1) return
    this.#shedding = new Shedding(this.#context.environment.now(), this.#shedding)
    for (const worker of this.#workers) worker.setWaiting(true)
  }

  #refuse(job: Job): void {
    if (this.#workers.some(({ lacksHandler }) => !lacksHandler))
      job.refuse('full', `${ALL_BUSY} ${job.expiresAt < job.deadline ? 'maxWait' : 'the timeout'}`)
    else job.refuse('no-subscriber', this.#query.explainNoWorker())
  }
}

function timesOf({ startedAt, sentDeadline }: Job): Timed {
  return { arrivedAt: startedAt, deadline: sentDeadline }
}

function describeTopic(queues: Iterable<JobQueue>, now: number): TopicJobs {
  const peers = new Set<Peer>()
  const avoided = new Set<Peer>()
  let waitingJobs = 0
  let oldestAt = now
  let isConnecting = false
  for (const queue of queues) {
    queue.update()
    waitingJobs += queue.waiting.length
    oldestAt = Math.min(oldestAt, queue.waiting.oldest?.startedAt ?? now)
    isConnecting ||= queue.isConnecting
    for (const worker of queue.workers) {
      peers.add(worker.peer)
      if (queue.failing.avoids(worker)) avoided.add(worker.peer)
    }
  }
  return {
    waitingJobs,
    oldestWaitMs: now - oldestAt,
    usableWorkers: peers.size - avoided.size,
    avoidedWorkers: Array.from(avoided, ({ name }) => name),
    isConnecting,
  }
}

/** The queues of a process. One that has had no job for a tick is freed, except as in `KEPT_IDLE`. */
export class JobQueues {
  readonly #context: LinkContext
  readonly #destinationOf: (name: string) => Destination
  /** By topic, and then by the key of the filter. */
  readonly #queues = new Map<string, Map<string, JobQueue>>()

  constructor(context: LinkContext, destinationOf: (name: string) => Destination) {
    this.#context = context
    this.#destinationOf = destinationOf
  }

  get isActive(): boolean {
    return this.#queues.size > 0
  }

  get waitingJobs(): number {
    return this.#all.reduce((sum, { waiting }) => sum + waiting.length, 0)
  }

  describe(): Map<string, TopicJobs> {
    const now = this.#context.environment.now()
    return new Map(
      Array.from(this.#queues, ([topic, queues]) => [topic, describeTopic(queues.values(), now)]),
    )
  }

  find(topic: string, key: string): JobQueue | undefined {
    return this.#queues.get(topic)?.get(key)
  }

  create(topic: string, key: string, query: WorkerQuery): JobQueue {
    const queue = new JobQueue(this.#context, topic, query, this.#destinationOf)
    this.#queues.set(topic, (this.#queues.get(topic) ?? new Map<string, JobQueue>()).set(key, queue))
    this.#context.keepTicking()
    return queue
  }

  /** Without a topic, the workers of any may have changed. */
  onChange(topic?: string): void {
    if (!this.isActive) return
    for (const queue of topic === undefined ? this.#all : (this.#queues.get(topic)?.values() ?? []))
      queue.onChange()
  }

  tick(): void {
    let keptQueues = 0
    for (const [topic, queues] of this.#queues) {
      for (const [key, queue] of queues) {
        if (!queue.isIdle || (queue.hasRecentFailures && ++keptQueues <= KEPT_IDLE.maxQueues)) queue.tick()
        else queues.delete(key)
      }
      if (queues.size === 0) this.#queues.delete(topic)
    }
  }

  get #all(): JobQueue[] {
    return [...this.#queues.values()].flatMap((queues) => [...queues.values()])
  }
}
