/**
 * Runs one actor of a simulated node in virtual time. Mail from other actors arrives in order after
 * a random delay, which makes the timing of real threads reproducible from a seed. Mail can be
 * cloned, to prove that actors share no memory.
 */
import type { Actor, Lane, Mailbox } from '../../mail/actor.ts'
import type { SeededRandom } from '../../util/random.ts'
import type { Schedule } from '../schedule.ts'

/** The fields of mail that matter here. */
export interface AnyMail {
  type: string
  lane?: Lane
  weight?: number
}

/** The maximum delay of mail between two actors, as on a busy machine. */
const MAX_HOP_MS = 0.3

export type Handling = 'clone' | 'pass' | 'share'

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
  #isFrozen = false
  #isBusy = false
  /** Milliseconds that each turn takes. */
  slowness = 0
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
    if (this.#isFrozen || this.#isBusy) this.#waiting.push(mail)
    else this.#turn(() => actor.receive(mail, this.#schedule.now))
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
    const waiting = this.#waiting
    const actor = this.#actor
    if (!this.#isFrozen && !this.#isBusy && waiting.length > 0) {
      this.#waiting = []
      this.#turn(() => {
        for (const mail of waiting) actor?.receive(mail, this.#schedule.now)
      })
    }
    this.#plan()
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
    if (actor !== undefined && actor.wakeAt <= this.#schedule.now)
      this.#turn(() => actor.wake(this.#schedule.now))
    else this.#plan()
  }
}
