/** The actors of a member that another process of this host runs. */
import { connect } from 'node:net'
import type { Reply } from '../../src/actors/actor.ts'
import type { Command } from '../../src/actors/commands.ts'
import type { DeliveryControl, Self, ToFacade } from '../../src/actors/mail.ts'
import type { Connection } from '../../src/actors/notices.ts'
import type { Actors } from '../../src/cluster/environment.ts'
import { emptyDelivery } from '../../src/cluster/events/event-queue.ts'
import { ActorExited } from '../../src/errors/errors.ts'
import { ShareFailed } from '../../src/errors/share.ts'
import { CrashMemory, type Recollection } from '../../src/gossip/local/crash-memory.ts'
import type { Hello, ToAttached, ToHost, Welcome } from '../../src/share/mail.ts'
import { ReceivedEvents } from '../../src/share/received-events.ts'
import { clearInterval, clearTimeout, performance, setInterval, setTimeout } from '../runtime/timers.ts'
import { Frames } from './frames.ts'
import type { Claimant } from './place.ts'

/** Milliseconds for the first answer. */
const WELCOME_TIMEOUT = 5_000
/**
 * The other process is asked for a sign of life so often, and after this time without one it is
 * taken to be frozen.
 */
const BEAT_INTERVAL = 2_000
const SILENCE = 7_000

const CLOCK = {
  get now(): number {
    return performance.now()
  },
}

export interface LinkEvents {
  receive(mail: ToFacade): void
  /** The other process is about to end, and asks this one to get ready to continue the member. */
  prepare(link: Link): void
  /** The other process has ended, or the member in it. */
  lost(link: Link): void
}

/** The member goes on in another process. A call that was under way is repeated there. */
export class Moved extends Error {}

export class Link implements Actors {
  readonly host: Claimant
  readonly self: Self
  /** The crash memory of gossip, as far as it is known here. */
  readonly memory: Uint8Array
  /** The user events that have come here. Gossip may have been ahead of them. */
  readonly userEvents: ReceivedEvents
  readonly #frames: Frames<ToHost | Hello, ToAttached | Welcome>
  readonly #events: LinkEvents
  readonly #waiting = new Map<number, { resolve(reply: Reply<unknown>): void; reject(error: Error): void }>()
  #lastNumber = 0
  #connection: Connection = 'isolated'
  readonly #timer: NodeJS.Timeout
  #heardAt = performance.now()
  #beatAt = performance.now()
  #isSilent = false
  #isClosed = false
  /** Whether the member has closed its port on purpose. */
  hasMoved = false
  readonly #queries = new Set<number>()

  private constructor(
    host: Claimant,
    frames: Frames<ToHost | Hello, ToAttached | Welcome>,
    { self, memory }: Extract<ToAttached, { type: 'begin' }>,
    before: ReceivedEvents | undefined,
    events: LinkEvents,
  ) {
    this.userEvents = before ?? new ReceivedEvents(recall(memory).eventTime, CLOCK)
    this.host = host
    this.self = self
    this.memory = memory
    this.#frames = frames
    this.#events = events
    this.#timer = setInterval(() => this.#beat(), BEAT_INTERVAL).unref()
    frames.socket.once('close', () => this.#end())
  }

  /**
   * Undefined if no member is served there now. Rejects with ShareFailed if this process is
   * refused. `before`: what has come here from the process that ran the member before.
   */
  static open(
    host: Claimant,
    hello: Hello,
    events: LinkEvents,
    before?: ReceivedEvents,
  ): Promise<Link | undefined> {
    return new Promise((resolve, reject) => {
      const socket = connect(host.socket)
      const timer = setTimeout(() => socket.destroy(), WELCOME_TIMEOUT)
      let link: Link | undefined
      const frames = new Frames<ToHost | Hello, ToAttached | Welcome>(socket, (mail) => {
        if ('state' in mail) {
          if (mail.state === 'refused') reject(new ShareFailed(mail.reason))
          if (mail.state !== 'welcome') socket.destroy()
        } else if (mail.type !== 'begin') {
          if (link !== undefined) link.#receive(mail)
        } else {
          clearTimeout(timer)
          link = new Link(host, frames, mail, before, events)
          resolve(link)
        }
      })
      socket.once('connect', () => frames.sendJson(hello))
      socket.once('close', () => {
        clearTimeout(timer)
        resolve(undefined)
      })
    })
  }

  ask(command: Command): Promise<Reply<unknown>> {
    if (command.type === 'query') this.#queries.add(command.query)
    if (command.type === 'query-close') this.#queries.delete(command.query)
    if (this.#isSilent) return Promise.reject(this.#silence())
    return new Promise((resolve, reject) => {
      this.#lastNumber += 1
      this.#waiting.set(this.#lastNumber, { resolve, reject })
      this.#frames.send({ type: 'command', number: this.#lastNumber, command })
    })
  }

  credit(mail: DeliveryControl): void {
    this.#frames.send({ type: 'control', mail })
  }

  /**
   * The memory with which this process continues the member. The events that have not come here are
   * still to be fetched.
   */
  get lastMemory(): Uint8Array {
    const memory = shared(this.memory)
    const crashMemory = new CrashMemory(memory)
    const { incarnation, memberTime, queryTime } = crashMemory.recall()
    crashMemory.note(incarnation, memberTime, this.userEvents.position.next, queryTime)
    return new Uint8Array(memory).slice()
  }

  /** This process can continue the member. */
  warm(): void {
    this.#frames.send({ type: 'warm' })
  }

  /** Detaches this process. The member stays. */
  async shutdown(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    const closed = new Promise((resolve) => this.#frames.socket.once('close', resolve))
    this.#frames.socket.destroy()
    await closed
  }

  #receive(mail: Exclude<ToAttached, { type: 'begin' }>): void {
    this.#heardAt = performance.now()
    if (this.#isSilent) this.#wake()
    switch (mail.type) {
      case 'mail':
        this.memory.set(mail.clocks)
        this.#note(mail.mail)
        this.#events.receive(mail.mail)
        break
      case 'reply':
        this.#waiting.get(mail.number)?.resolve(mail.reply)
        this.#waiting.delete(mail.number)
        break
      case 'memory':
        this.memory.set(mail.memory)
        break
      case 'beat':
        break
      case 'prepare':
        this.#events.prepare(this)
        break
      case 'closed':
        this.memory.set(mail.memory)
        this.hasMoved = true
        break
      default:
        mail satisfies never
    }
  }

  #note(mail: ToFacade): void {
    if (mail.type === 'query-ended') this.#queries.delete(mail.query)
    if (mail.type !== 'events') return
    this.userEvents.add(mail)
    for (const notice of mail.notices) if (notice.type === 'connection') this.#connection = notice.connection
  }

  /** A main thread that has hung itself has not heard anything either, so it asks once more. */
  #beat(): void {
    const now = performance.now()
    const hasHung = now - this.#beatAt > 2 * BEAT_INTERVAL
    this.#beatAt = now
    if (hasHung) this.#heardAt = now
    this.#frames.send({ type: 'beat' })
    if (this.#isSilent || now - this.#heardAt < SILENCE) return
    this.#isSilent = true
    for (const { reject } of this.#waiting.values()) reject(this.#silence())
    this.#waiting.clear()
    this.#events.receive({ type: 'log', actor: 'gossip', level: 'error', message: this.#silence().message })
    if (this.#connection === 'joined') this.#tellConnection('isolated', 'joined')
  }

  #wake(): void {
    this.#isSilent = false
    if (this.#connection === 'joined') this.#tellConnection('joined', 'isolated')
  }

  #silence(): ShareFailed {
    return new ShareFailed(
      `the process ${this.host.pid}, which runs it, does not answer. It hangs or is stopped`,
    )
  }

  #tellConnection(connection: Connection, previous: Connection): void {
    this.#events.receive(emptyDelivery([{ type: 'connection', connection, previous }]))
  }

  #end(): void {
    clearInterval(this.#timer)
    const wasClosed = this.#isClosed
    this.#isClosed = true
    const reason = this.hasMoved ? new Moved() : endOf(this.host)
    for (const { reject } of this.#waiting.values()) reject(reason)
    this.#waiting.clear()
    if (wasClosed) return
    // Their further answers go to the port that was closed.
    if (this.hasMoved)
      for (const query of this.#queries)
        this.#events.receive({ type: 'query-ended', query, silent: [], how: 'deadline' })
    this.#events.lost(this)
  }
}

function recall(memory: Uint8Array): Recollection {
  return new CrashMemory(shared(memory)).recall()
}

function shared(bytes: Uint8Array): SharedArrayBuffer {
  const memory = new SharedArrayBuffer(bytes.length)
  new Uint8Array(memory).set(bytes)
  return memory
}

export function endOf({ pid }: Claimant): ActorExited {
  return new ActorExited('gossip', new Error(`the process ${pid}, which ran the member, has ended`))
}
