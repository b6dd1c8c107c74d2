/**
 * The steps of a drain, its result and its warning.
 *
 *     drain()   tag and frame `draining` -> seen by all, or 5 s -> `until` -> the work of `pending-work.ts`
 *               -> objects are closed -> leave -> work that peers have queued meanwhile, and own requests
 *               -> confirmation of all that was published
 *
 * Objects begin to move at once. The deadline bounds every step except the leave. Work that is still unfinished is then cut off.
 */

import { InvalidArgument } from '../../errors/errors.ts'
import type { Links } from '../../links/links.ts'
import type { Settings } from '../../options/options.ts'
import { messageOf } from '../../util/error-text.ts'
import type { ActorClient } from '../actor-client.ts'
import type { MainThread } from '../environment.ts'
import type { Handlers } from '../events/handler-threads.ts'
import type { Listeners } from '../events/listeners.ts'
import type { ClusterLog } from '../log.ts'
import type { ObjectKinds } from '../messaging/object-kinds.ts'
import type { OwnTags } from '../own-tags.ts'
import { describeBusy, type PendingWork, pendingWork } from './pending-work.ts'
import { ReaderWatch } from './reader-watch.ts'
import type { Tasks } from './tasks.ts'
import { abandonedWork, describeLateTasks, describeRunningLoops } from './unfinished-work.ts'

export interface DrainOptions {
  /**
   * Work to finish before leaving: a promise, or a function that starts it. The function is called
   * when `members()` of all live members shows the tag `draining`. They no longer route work here
   * by then, so you can stop your own work. A member that hangs delays the call by up to 5 s.
   */
  until?: PromiseLike<unknown> | (() => unknown) | undefined
  /**
   * The time limit for `until` and in-flight work, in ms from the call, up to 86,400,000. The leave
   * takes about 2 s more. With the default, both fit in the 30 s that Kubernetes allows.
   * @default 20,000
   */
  deadline?: number | undefined
}

/** The result of a drain. The member has left in any case. Every result but `done` also causes a warning. */
export interface Drained {
  /**
   * `done`: all work finished, and all messages arrived. `deadline`: the time ran out. `failed`: `until` threw,
   * or objects of `folkmoot/objects` were not saved. `undelivered`: a message from or to this process may be missing.
   */
  readonly how: 'done' | 'deadline' | 'failed' | 'undelivered'
  /** With `failed`: the error of `until`, or else one that counts the unsaved objects. */
  readonly error: unknown
  /** Whether the tag `draining` was broadcast. It is not if the tags were full or time ran out. */
  readonly isPublished: boolean
  /** Number of members that confirmed the leave, as `leave()` returns it. */
  readonly told: number
}

/**
 * The `until` of `handleSignals()` has a method of this name, which says what it is waiting for.
 * The symbol is registered, since the `Cluster` may come from another copy of the package.
 */
export const DESCRIBE_WAIT = Symbol.for('folkmoot.until.describe')

export const DEFAULT_DEADLINE_MS = 20_000
export const MAX_DEADLINE_MS = 86_400_000
/** How long to wait until all peers see the tag. A peer that hangs must leave time for the work. */
const TAG_TIMEOUT_MS = { min: 1_000, max: 5_000, shareOfDeadline: 1 / 4 }
/** The time after that for work that peers have sent already. */
const TAG_DELAY_MS = 250
/**
 * Event loop iterations before `until` is called. A closing server resets connections that it has
 * not accepted yet, and those whose request it has not read. Node accepts one connection per
 * iteration, and the backlog holds up to 511, so a busy main thread gets as many iterations as fit
 * in the time.
 */
const TURNS_BEFORE_UNTIL = { min: 8, max: 520, within: 2_000 }

const PROBLEMS = {
  deadline: 'the time ran out before all work had finished',
  undelivered: 'a message from or to this process may be missing',
}

export interface DrainContext {
  readonly settings: Settings
  readonly actorClient: ActorClient
  readonly mainThread: MainThread
  readonly listeners: Listeners
  readonly handlers: Handlers
  readonly links: Links
  readonly ownTags: OwnTags
  readonly log: ClusterLog
}

/** What a drain shares with the leave and the shutdown. */
interface DrainOwner {
  readonly tasks: Tasks
  readonly retries: Tasks
  readonly objectKinds: ObjectKinds
  /** The drain aborts it when it is over. An earlier abort rejects the drain. */
  readonly over: AbortController
  leave(): Promise<{ told: number }>
  cutWork(): Promise<void>
  /** `isComplete`: it names all unfinished work, so the shutdown need not warn. */
  warn(text: string, isComplete: boolean): Promise<void>
}

/** What the warning of a drain says about its result. */
interface Causes {
  /** Why the result is `failed`. */
  readonly failures: readonly string[]
  /** What it was waiting for when its time ran out. */
  readonly pending: readonly string[]
  readonly lateTasks: readonly string[]
  /** The messages that may be missing. */
  readonly losses: readonly string[]
  readonly runningLoops: string
}

export class Drain {
  readonly #context: DrainContext
  readonly #owner: DrainOwner

  constructor(context: DrainContext, owner: DrainOwner) {
    this.#context = context
    this.#owner = owner
  }

  /** Rejects at a shutdown, and at a crash of the actors. */
  async run(until: DrainOptions['until'], milliseconds: number): Promise<Drained> {
    const { actorClient, mainThread, links, handlers, listeners, ownTags } = this.#context
    const { signal } = this.#owner.over
    const passed = mainThread.sleep(milliseconds, signal).then((): 'passed' => 'passed')
    const startedAt = mainThread.now()
    const endsAt = mainThread.date() + milliseconds
    const readers = new ReaderWatch(
      () => [...links.receiver.iterators.readers, ...listeners.readers],
      mainThread.now,
      milliseconds,
    )
    const { tasks, retries, objectKinds } = this.#owner
    const sources = { ...this.#context, readers, tasks, retries, deadline: startedAt + milliseconds, signal }
    const [beforeLeave, afterLeave] = [pendingWork(sources, false), pendingWork(sources, true)]
    const stoppedHandlers: string[] = []
    handlers.onDiscarded = (name) => stoppedHandlers.push(name)
    links.ending.onDrain(milliseconds)
    objectKinds.beginDeparture(milliseconds)
    const published = ownTags.setDraining()
    const dialsArrived = this.#dialsArrived(signal)
    // These promises are awaited later, and may reject before that.
    for (const promise of [
      passed,
      published,
      dialsArrived,
      Promise.resolve(typeof until === 'function' ? undefined : until),
    ])
      promise.catch(() => undefined)
    try {
      await Promise.race([this.#drainSeen(published, milliseconds, signal), passed])
      await this.#connectionsAccepted(Math.min(TURNS_BEFORE_UNTIL.within, (endsAt - mainThread.date()) / 2))
      const ofUntil = await Promise.race([outcomeOf(until), passed.then(() => outcome('deadline'))])
      const isUntilLate = ofUntil.how === 'deadline'
      const untilWaits: string[] = isUntilLate ? (Object(until)[DESCRIBE_WAIT]?.() ?? ['until']) : []
      const wasInTime = !isUntilLate && (await this.#workDone(beforeLeave, false, passed))
      // Work that has missed the deadline can still end during the leave.
      let pending = wasInTime ? [] : describeBusy(beforeLeave)
      const lateTasks = tasks.names
      const unsaved = objectKinds.hasHolders
        ? await objectKinds.endDeparture(links.ending, sources.deadline - mainThread.now())
        : undefined
      const isPublished = await Promise.race([published, passed.then(() => false)])
      await Promise.race([dialsArrived, passed])
      const { told } = await this.#owner.leave()
      // Peers may have sent queries until they knew of the leave.
      const isFinished = await this.#workDone(afterLeave, true, passed)
      if (wasInTime && !isFinished) pending = describeBusy(afterLeave)
      const isUnreachable =
        links.ending.waitsOnlyForUnreachable && afterLeave.every((work) => work.isOutgoing || !work.isBusy())
      if (!isFinished) await this.#owner.cutWork()
      const losses = abandonedWork(readers.unfinished, stoppedHandlers)
      if (links.ending.mayLackSince(startedAt)) losses.unshift(links.ending.describeLossesSince(startedAt))
      const isLate = !wasInTime || (!isFinished && !isUnreachable)
      const hasUntilFailed = ofUntil.how === 'failed'
      const error = hasUntilFailed ? ofUntil.error : unsaved
      const failures = hasUntilFailed ? [`until threw: ${messageOf(error)}`] : []
      if (unsaved !== undefined) failures.push(unsaved.message)
      const how = resultOf(failures.length > 0, isLate, !isFinished || losses.length > 0)
      pending.unshift(...untilWaits)
      const runningLoops = describeRunningLoops(
        readers.running.filter((one) => isFinished || !readers.busy.includes(one)),
      )
      if (how !== 'done')
        await this.#owner.warn(
          drainWarning(how, { failures, pending, lateTasks, losses, runningLoops }),
          true,
        )
      else if (runningLoops !== '')
        await this.#owner.warn(`drain: the result is "done". ${runningLoops}`, false)
      return { how, error, isPublished, told }
    } catch (error) {
      throw signal.aborted ? actorClient.closed('drain') : error
    } finally {
      handlers.onDiscarded = undefined
      links.ending.onDrainEnded()
      this.#owner.over.abort()
    }
  }

  /** Resolves when every live member sees the tag and every caller has read the frame, or they have had their time. */
  async #drainSeen(published: Promise<boolean>, deadline: number, signal: AbortSignal): Promise<void> {
    const { actorClient, mainThread, links, log } = this.#context
    const { min, max, shareOfDeadline } = TAG_TIMEOUT_MS
    const timeout = Math.max(min, Math.min(max, deadline * shareOfDeadline))
    const announced = links.ending.announceDrain(timeout)
    const seen = actorClient.ask('drain', { type: 'tell-tags' })
    const unpublished = published.then((isPublished) => (isPublished ? seen : { told: 0 }))
    try {
      const reply = await Promise.race([seen, unpublished, mainThread.sleep(timeout, signal)])
      if (reply === undefined || !(await announced))
        log.showWarning(
          `drain: a member has not confirmed the drain within ${timeout} ms, and may still send work`,
        )
      else if (reply.told > 0) await mainThread.sleep(TAG_DELAY_MS, signal)
    } catch {
      // The next steps of the drain report a shutdown or a crash.
    }
  }

  /**
   * A member accepts links until its leave has propagated, but a process leaves its share at once.
   * So a subscriber there waits as long, for publishers whose first link is still opening.
   */
  async #dialsArrived(signal: AbortSignal): Promise<void> {
    const { settings, links, mainThread } = this.#context
    if (settings.share !== undefined && links.receiver.hasSubscriptions)
      await mainThread.sleep(settings.leavePropagateDelay, signal)
  }

  async #connectionsAccepted(within: number): Promise<void> {
    const { mainThread } = this.#context
    const { min, max } = TURNS_BEFORE_UNTIL
    const endsAt = mainThread.date() + within
    for (let turn = 0; turn < min || (turn < max && mainThread.date() < endsAt); turn++)
      await new Promise<void>((resolve) => mainThread.defer(resolve))
  }

  /** Resolves with false if the deadline passes first. */
  async #workDone(
    list: readonly PendingWork[],
    hasLeft: boolean,
    passed: Promise<unknown>,
  ): Promise<boolean> {
    const { links } = this.#context
    // Every entry is polled, since `ReaderWatch` measures time by its polls.
    const isHeld = (): boolean => list.filter((work) => work.holdsDrain?.()).length > 0
    const done = Promise.all(list.map((work) => work.ended?.()))
    if (!links.isActive && !list.some((work) => work.isBusy())) return true
    // Any of that work can publish.
    const sent = hasLeft
      ? done.then(() => links.ending.finishSending(isHeld))
      : Promise.all([done, links.ending.until(() => !isHeld())])
    return Promise.race([sent.then(() => true), passed.then(() => false)])
  }
}

/** Throws InvalidArgument. */
export function validateDrain(until: unknown, deadline: unknown): void {
  if (typeof deadline !== 'number' || !(deadline >= 0 && deadline <= MAX_DEADLINE_MS)) {
    throw new InvalidArgument(`drain: the deadline must be a number from 0 to ${MAX_DEADLINE_MS}`)
  }
  if (until !== undefined && !isUntil(until))
    throw new InvalidArgument('drain: until must be a promise or a function')
}

export function isUntil(value: unknown): value is NonNullable<DrainOptions['until']> {
  return typeof value === 'function' || (typeof value === 'object' && value !== null && 'then' in value)
}

type DrainOutcome = Pick<Drained, 'how' | 'error'>

function outcome(how: Drained['how'], error?: unknown): DrainOutcome {
  return { how, error }
}

/** Without `until` the result is synchronous, so that it wins against a deadline of 0. */
function outcomeOf(until: DrainOptions['until']): DrainOutcome | Promise<DrainOutcome> {
  if (until === undefined) return outcome('done')
  return Promise.resolve(typeof until === 'function' ? (async () => until())() : until).then(
    () => outcome('done'),
    (error: unknown) => outcome('failed', error),
  )
}

function resultOf(hasFailed: boolean, isLate: boolean, mayLackMessages: boolean): Drained['how'] {
  if (hasFailed) return 'failed'
  if (isLate) return 'deadline'
  return mayLackMessages ? 'undelivered' : 'done'
}

function drainWarning(how: Exclude<Drained['how'], 'done'>, causes: Causes): string {
  const { failures, pending, lateTasks, losses, runningLoops } = causes
  const details = how === 'undelivered' ? losses : failures
  const problem = how === 'failed' || details.length > 0 ? details.join('; ') : PROBLEMS[how]
  return [
    `drain: the result is "${how}": ${problem}`,
    how === 'undelivered' || pending.length === 0 ? '' : `It was still waiting for ${pending.join('; ')}`,
    describeLateTasks(lateTasks),
    // The shutdown does not warn after a drain that has, so every result names the losses.
    how === 'undelivered' || losses.length === 0 ? '' : `In addition, ${losses.join('; ')}`,
    runningLoops,
  ]
    .filter((sentence) => sentence !== '')
    .join('. ')
}
