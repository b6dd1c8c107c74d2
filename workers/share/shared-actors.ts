/**
 * The actors of a member that the processes of a host share: those of this process, or those of
 * another one.
 *
 *     another process runs the member --> attached --> its end --> the same again, with the state of the member
 *     none does                       --> this one runs it
 *
 * After a crash of the process that ran the member, another one continues it as after a crash of
 * the actors: see `continuation.ts`.
 */
import type { Reply } from '../../src/actors/actor.ts'
import type { Command } from '../../src/actors/commands.ts'
import type { DeliveryControl, Self } from '../../src/actors/mail.ts'
import type { ActorEvents, Actors } from '../../src/cluster/environment.ts'
import { ActorExited, BindFailed } from '../../src/errors/errors.ts'
import { ShareFailed } from '../../src/errors/share.ts'
import type { Settings } from '../../src/options/options.ts'
import type { Hello, TagsSet } from '../../src/share/mail.ts'
import type { ReceivedEvents } from '../../src/share/received-events.ts'
import { VERSION } from '../../src/util/version.ts'
import { type Previous, startActors } from '../main-thread/start.ts'
import type { Supervisor } from '../main-thread/supervisor.ts'
import { performance, sleep } from '../runtime/timers.ts'
import { endOf, Link, type LinkEvents, Moved } from './link.ts'
import { type Claimant, Place } from './place.ts'

/**
 * Milliseconds between two looks for the process that runs the member: the first time, and at most.
 * As many again are random.
 */
const RETRY = 15
const LONGEST_RETRY = 100
/** Nobody waits longer for another process. */
const LONGEST_WAIT = 30_000
/** Milliseconds that a process waits at its end until another one runs the member. */
const LONGEST_GAP = 3_000
/**
 * Processes that were attached to a member that has crashed can continue it. So a new one lets them
 * go first.
 */
const HEAD_START = 500

/** The state of the member that this process was attached to. */
interface Last {
  self: Self
  memory: Uint8Array
  userEvents: ReceivedEvents
  knownMembers: Uint8Array
}

type ShareSettings = Settings & { share: NonNullable<Settings['share']> }

export class SharedActors implements Actors {
  readonly #settings: ShareSettings
  readonly #events: ActorEvents
  readonly #place: Place
  readonly #actorEvents: ActorEvents
  #actors: Link | Supervisor | undefined
  /**
   * The actors with which this process is to continue the member, once the other process has closed
   * its port.
   */
  #next: { actors: Promise<Supervisor>; goOn(last: Last): void; cancel(): void } | undefined
  /** Resolves when this process has found the member again. Commands wait for it. */
  #changing: Promise<void> | undefined
  #isClosed = false
  #hasLeft = false
  #shutdown: Promise<void> | undefined

  private constructor(settings: ShareSettings, events: ActorEvents) {
    this.#events = events
    this.#actorEvents = {
      receive: (mail) => events.receive(mail),
      crashed: (death) => events.crashed(death),
      knownMembers: () => events.knownMembers(),
      restarted: (death) => events.restarted(death),
      ended: (death) => {
        // Another process may have more luck.
        void this.#place.release()
        events.ended(death)
      },
    }
    this.#place = new Place(settings.share.place)
    this.#settings = { ...settings, share: { ...settings.share, socket: this.#place.socket } }
  }

  /** Rejects with ShareFailed, and as `startActors` does. */
  static async start(settings: ShareSettings, events: ActorEvents): Promise<SharedActors> {
    const shared = new SharedActors(settings, events)
    shared.#actors = await shared.#find()
    return shared
  }

  async ask(command: Command): Promise<Reply<unknown>> {
    // The process that runs the member writes its files when it ends, which may be now.
    if (command.type === 'sync' && this.#hasLeft && this.#actors instanceof Link)
      return { ok: true, value: null, after: 0 }
    const reply = await this.#whenFound(command)
    if (command.type === 'leave') this.#hasLeft = true
    if (!reply.ok || !isTagsSet(reply.value)) return reply
    const { own, error } = reply.value
    // The next process that runs the member must learn them too.
    this.#settings.share.tags = own
    return error === undefined ? { ...reply, value: null } : { ok: false, error }
  }

  credit(mail: DeliveryControl): void {
    if (this.#changing === undefined) this.#actors?.credit(mail)
  }

  shutdown(isRestart = false): Promise<void> {
    this.#shutdown ??= this.#close(isRestart)
    return this.#shutdown
  }

  async #close(isRestart: boolean): Promise<void> {
    this.#isClosed = true
    this.#next?.cancel()
    await this.#changing
    const actors = this.#actors
    // The claim of the process that continues the member takes the place of this one.
    const isSupervisor = actors !== undefined && !(actors instanceof Link)
    if (isSupervisor && (await actors.handOver(() => this.#place.served(LONGEST_GAP))))
      await this.#place.release()
    await actors?.shutdown(isRestart)
    await this.#next?.actors.catch(() => undefined)
    await this.#place.release()
  }

  async #whenFound(command: Command): Promise<Reply<unknown>> {
    for (;;) {
      while (this.#changing !== undefined) await this.#changing
      if (this.#actors === undefined) throw new ActorExited('gossip')
      try {
        return await this.#actors.ask(command)
      } catch (error) {
        if (!(error instanceof Moved)) throw error
        if (this.#changing === undefined) throw new ActorExited('gossip')
      }
    }
  }

  /** Attaches to the member, or runs it. */
  async #find(last?: Last): Promise<Link | Supervisor> {
    const since = performance.now()
    let retry = RETRY
    let head = last === undefined && this.#place.hasRemains ? HEAD_START : 0
    for (;;) {
      const others = await this.#place.others()
      for (const host of others) {
        const link = await this.#attach(host, last)
        if (link === undefined) continue
        // Not awaited: the link may end meanwhile.
        void this.#place.release()
        return link
      }
      const waited = performance.now() - since
      if (waited > LONGEST_WAIT) {
        await this.#place.release()
        throw unanswered(others)
      }
      if (this.#isClosed) throw new ActorExited('gossip')
      if (others.length === 0 && waited >= head) {
        head = 0
        if (this.#place.hasClaim && this.#place.isFindable) {
          const actors = await this.#run(last, waited)
          if (actors !== undefined) return actors
        } else {
          await this.#place.release()
          await this.#place.claim()
          continue
        }
      } else if (!others.every((other) => this.#place.isBefore(other))) await this.#place.release()
      await sleep(retry * (1 + Math.random()))
      retry = Math.min(LONGEST_RETRY, retry * 1.5)
    }
  }

  #attach(host: Claimant, last: Last | undefined): Promise<Link | undefined> {
    const { nodeName, label, share } = this.#settings
    const hello: Hello = { version: VERSION, pid: process.pid, nodeName, label, tags: share.tags }
    if (last !== undefined) hello.position = last.userEvents.position
    const events: LinkEvents = {
      receive: (mail) => this.#events.receive(mail),
      prepare: (link) => this.#prepare(link),
      lost: (link) => this.#onLost(link),
    }
    return Link.open(host, hello, events, last?.userEvents)
  }

  /**
   * Starts the threads while the other process still runs the member. They wait until it has closed
   * its port.
   */
  #prepare(link: Link): void {
    if (this.#isClosed || this.#hasLeft || this.#next !== undefined) return
    let goOn: (last: Last) => void = () => undefined
    let cancel: () => void = () => undefined
    const ended = new Promise<Last>((resolve, reject) => {
      goOn = resolve
      cancel = () => reject(new Moved())
    })
    ended.catch(() => undefined)
    const before: Previous['before'] = async (actors) => {
      // The first answer shows that the thread runs.
      await actors.ask({ type: 'metrics', of: 'dispatch' })
      link.warm()
      const last = await ended
      // On Windows there is one claim, which the other process has just given up.
      if (!this.#place.hasClaim) await this.#place.claim()
      return { ...last, seeds: [] }
    }
    const claimed = this.#place.claim()
    const actors = claimed.then(() =>
      startActors(this.#settings, this.#actorEvents, undefined, { memory: link.memory, before }),
    )
    actors.catch(() => undefined)
    this.#next = { actors, goOn, cancel }
  }

  /** Undefined if the port of the member that is to be continued is not free yet. */
  async #run(last: Last | undefined, waited: number): Promise<Supervisor | undefined> {
    await this.#place.clean()
    const previous: Previous | undefined = last && {
      memory: last.memory,
      before: () => ({ ...last, seeds: [] }),
    }
    try {
      return await startActors(this.#settings, this.#actorEvents, undefined, previous)
    } catch (error) {
      if (last !== undefined && error instanceof BindFailed && waited < LONGEST_WAIT) return undefined
      await this.#place.release()
      throw error instanceof BindFailed ? this.#explained(error) : error
    }
  }

  #explained(error: BindFailed): BindFailed {
    const { cause } = error
    if (!(cause instanceof Error) || !('code' in cause) || cause.code !== 'EADDRINUSE') return error
    const message = `${cause.message}. If a process of the same share has the port, it has another user, or does not see ${this.#place.folder}`
    return new BindFailed(error.address, Object.assign(new Error(message), { code: cause.code }))
  }

  #onLost(link: Link): void {
    if (this.#isClosed || this.#hasLeft) return
    const death = endOf(link.host)
    if (!link.hasMoved && this.#events.crashed(death) === 'end') return this.#events.ended(death)
    this.#changing = this.#change(link, death)
  }

  async #change(link: Link, death: ActorExited): Promise<void> {
    const { self, lastMemory: memory, userEvents, hasMoved } = link
    const last = { self, memory, userEvents, knownMembers: this.#events.knownMembers() }
    const next = this.#next
    this.#next = undefined
    try {
      next?.goOn(last)
      // If that fails, this process looks for the member like the others.
      this.#actors = (await next?.actors.catch(() => undefined)) ?? (await this.#find(last))
    } catch (error) {
      this.#actors = undefined
      this.#changing = undefined
      if (!this.#isClosed)
        this.#events.ended(error instanceof ActorExited ? error : new ActorExited('gossip', error))
      return
    }
    this.#changing = undefined
    if (!hasMoved) this.#events.restarted(death)
  }
}

function unanswered([host]: readonly Claimant[]): ShareFailed {
  const who =
    host === undefined
      ? 'no process runs it, and none could start it'
      : `the process ${host.pid} runs it, and does not answer, or has left the cluster without a shutdown()`
  return new ShareFailed(`${who}. Waited for ${LONGEST_WAIT / 1_000} s`)
}

function isTagsSet(value: unknown): value is TagsSet {
  return typeof value === 'object' && value !== null && 'own' in value
}
