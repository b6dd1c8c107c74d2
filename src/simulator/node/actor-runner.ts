/**
 * Runs one actor of a simulated node in virtual time. Mail from other actors arrives in order after
 * a random delay, which makes the timing of real threads reproducible from a seed. Mail can be
 * cloned, to prove that actors share no memory.
 */
import type { Actor, Lane, Mailbox } from '../../mail/actor.ts'
import type { SeededRandom } from '../../util/random.ts'
import { lend, overwrite } from '../lent-bytes.ts'
import type { Schedule } from '../schedule.ts'
import type { PricedMail, SharedCpu } from '../shared-cpu.ts'

/** The fields of mail that matter here. */
export interface AnyMail extends PricedMail {
  lane?: Lane
  weight?: number
}

/** The maximum delay of mail between two actors, as on a busy machine. */
const MAX_HOP_MS = 0.3

/** With a shared CPU: the datagrams that libuv reads in one turn, and those that a socket holds. */
const DATAGRAMS_PER_TURN = 32
const SOCKET_BUFFER_DATAGRAMS = 2_048

export type Handling = 'clone' | 'pass' | 'share'

/** A datagram is only lent. So are the messages that the detector hands off, whose buffer holds many. */
function deliver<Mail extends AnyMail>(actor: Actor<Mail>, mail: Mail, now: number): void {
  const { type, bytes } = mail
  if (type === 'packet' && bytes !== undefined)
    return lend(bytes, (lent) => actor.receive({ ...mail, bytes: lent }, now))
  actor.receive(mail, now)
  if (type === 'messages' && bytes !== undefined) overwrite(bytes)
}

export class ActorRunner<Mail extends AnyMail> {
  readonly #schedule: Schedule
  readonly #random: SeededRandom
  readonly #handling: Handling
  readonly #counts = { alive: 0, others: 0 }
  #actor: Actor<Mail> | undefined
  #plannedAt = Number.POSITIVE_INFINITY
  #lastAt = 0
  /** Mail that is queued while the process is frozen or in a long turn. */
  #waiting: Mail[] = []
  /** Datagrams that wait for the shared CPU. Further ones are lost. */
  readonly #socket: Mail[] = []
  #isFrozen = false
  #isBusy = false
  #isAwaitingCpu = false
  /** Milliseconds that each turn takes. */
  slowness = 0
  /** Without it, turns never wait for other actors. */
  cpu: SharedCpu | undefined
  /** Called after each turn. */
  afterTurn: (now: number) => void = () => undefined

  constructor(schedule: Schedule, random: SeededRandom, handling: Handling) {
    this.#schedule = schedule
    this.#random = random
    this.#handling = handling
  }

  /** Sets the actor. */
  start(actor: Actor<Mail>): void {
    this.#actor = actor
  }

  /** Removes the actor. Mail for it is lost. */
  stop(): void {
    this.#actor = undefined
  }

  /** Passes on mail from outside of the node. */
  receive(mail: Mail): void {
    const actor = this.#actor
    if (actor === undefined) return
    // Tests read the reply to a command immediately, and no command may overtake the start.
    if (this.cpu !== undefined && mail.type !== 'command' && mail.type !== 'begin') {
      if (mail.type !== 'packet') this.#waiting.push(mail)
      else if (this.#socket.length < SOCKET_BUFFER_DATAGRAMS) this.#socket.push(mail)
      this.#awaitCpu(this.cpu)
    } else if (this.#isFrozen || this.#isBusy) this.#waiting.push(mail)
    else this.#turn(() => deliver(actor, mail, this.#schedule.now))
  }

  /** The weight of the mail that the actor has not received yet. */
  get backlog(): number {
    return this.#counts.alive + this.#counts.others
  }

  /** Stops the actor like a stopped process. Mail waits, and timers do not fire. */
  freeze(): void {
    this.#isFrozen = true
  }

  /** Continues with the mail that has waited, and then with overdue timers. */
  thaw(): void {
    this.#isFrozen = false
    this.#goOn()
  }

  #turn(run: () => void): void {
    run()
    this.afterTurn(this.#schedule.now)
    if (this.slowness > 0) {
      this.#isBusy = true
      this.#schedule.at(this.#schedule.now + this.slowness, () => {
        this.#isBusy = false
        this.#goOn()
      })
    } else this.#plan()
  }

  /** One turn handles all mail that has waited, as a thread does. */
  #goOn(): void {
    if (this.cpu !== undefined) return this.#awaitCpu(this.cpu)
    const waiting = this.#waiting
    const actor = this.#actor
    if (!this.#isFrozen && !this.#isBusy && waiting.length > 0) {
      this.#waiting = []
      this.#turn(() => {
        if (actor !== undefined) for (const mail of waiting) deliver(actor, mail, this.#schedule.now)
      })
    }
    this.#plan()
  }

  /** As in a real thread, the turn reads the mailbox and the socket before it runs the timers. */
  #awaitCpu(cpu: SharedCpu): void {
    if (this.#isAwaitingCpu) return
    this.#isAwaitingCpu = true
    cpu.enqueue(() => {
      const actor = this.#actor
      this.#isAwaitingCpu = false
      if (actor === undefined || this.#isFrozen) return []
      const { now } = this.#schedule
      const received = [...this.#waiting.splice(0), ...this.#socket.splice(0, DATAGRAMS_PER_TURN)]
      for (const mail of received) deliver(actor, mail, now)
      if (actor.wakeAt <= now) actor.wake(now)
      this.afterTurn(now)
      if (this.#waiting.length + this.#socket.length > 0) this.#awaitCpu(cpu)
      else this.#plan()
      return received
    })
  }

  /** The mailbox for the other actors. */
  get mailbox(): Mailbox<Mail> {
    return { send: (mail) => this.#send(mail), backlog: (lane) => this.#counts[lane] }
  }

  #send(mail: Mail): void {
    const lane = mail.lane ?? 'others'
    const weight = mail.weight ?? 1
    this.#counts[lane] += weight
    this.#lastAt = Math.max(this.#lastAt, this.#schedule.now + this.#random.next() * MAX_HOP_MS)
    const sent = this.#handling === 'clone' ? structuredClone(mail) : mail
    this.#schedule.at(this.#lastAt, () => {
      this.#counts[lane] -= weight
      this.receive(sent)
    })
  }

  #plan(): void {
    const wakeAt = this.#actor?.wakeAt ?? Number.POSITIVE_INFINITY
    if (wakeAt >= this.#plannedAt || wakeAt === Number.POSITIVE_INFINITY) return
    const at = Math.max(wakeAt, this.#schedule.now)
    this.#plannedAt = at
    this.#schedule.at(at, () => this.#wake(at))
  }

  #wake(at: number): void {
    // An earlier time was set in between.
    if (at !== this.#plannedAt) return
    this.#plannedAt = Number.POSITIVE_INFINITY
    const actor = this.#actor
    if (this.#isFrozen || this.#isBusy) return
    if (actor === undefined || actor.wakeAt > this.#schedule.now) this.#plan()
    else if (this.cpu !== undefined) this.#awaitCpu(this.cpu)
    else this.#turn(() => actor.wake(this.#schedule.now))
  }
}
