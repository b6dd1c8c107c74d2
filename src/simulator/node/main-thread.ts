/**
 * Connects a real `Cluster` to the simulated actors. Commands and replies take the time of mail
 * between threads. The main thread can be stopped while the actors continue.
 */

import type { ActorEvents, Actors } from '../../cluster/environment.ts'
import type { Reply } from '../../mail/actor.ts'
import { type Command, isFor } from '../../mail/commands.ts'
import type { DeliveryControl, ToRelay } from '../../mail/mail.ts'
import type { Random } from '../../util/random.ts'
import { lend } from '../lent-bytes.ts'
import type { Schedule } from '../schedule.ts'
import type { NodeFacade } from './application.ts'
import type { SimulatedNode } from './node.ts'

/**
 * The main thread of one process. It runs one task after the other. While it is held, tasks wait.
 * After the end, they are dropped.
 */
export class SimulatedMainThread {
  readonly #schedule: Schedule
  readonly #enter: (task: () => void) => void
  readonly #holds = new Set<string>()
  #waiting: (() => void)[] = []
  #isOver = false

  /** `enter` runs a task as a part of this process. */
  constructor(schedule: Schedule, enter: (task: () => void) => void) {
    this.#schedule = schedule
    this.#enter = enter
  }

  get isOver(): boolean {
    return this.#isOver
  }

  run(task: () => void): void {
    if (this.#isOver) return
    if (this.#holds.size > 0) this.#waiting.push(task)
    else this.#enter(task)
  }

  /** Stops the thread until `release` is called with the same reason. */
  hold(reason: string): void {
    this.#holds.add(reason)
  }

  /** If no reason is left, runs the tasks that have waited, each in its own turn. */
  release(reason: string): void {
    this.#holds.delete(reason)
    if (this.#holds.size > 0) return
    for (const task of this.#waiting.splice(0)) this.#schedule.at(this.#schedule.now, () => this.run(task))
  }

  end(): void {
    this.#isOver = true
    this.#waiting = []
  }
}

/** Passes the mail of a node's actors to the `Cluster` on this thread. */
export function facadeOf(
  thread: SimulatedMainThread,
  events: ActorEvents,
  started: NodeFacade['started'],
): NodeFacade {
  const receive: ActorEvents['receive'] = (mail) => thread.run(() => events.receive(mail))
  return {
    deliver: receive,
    link: (mail) =>
      mail.type === 'link-data'
        ? thread.run(() => lend(mail.bytes, (bytes) => events.receive({ ...mail, bytes })))
        : receive(mail),
    query: receive,
    log: receive,
    stalled: (state, stalledFor) => receive({ type: 'main-thread', state, stalledFor }),
    started: (error) => thread.run(() => started(error)),
  }
}

/** The maximum delay between the main thread and an actor. */
const MAX_HOP_MS = 0.3

/** The actors of a node for its `Cluster`. */
export class SimulatedActors implements Actors {
  readonly #node: SimulatedNode
  readonly #thread: SimulatedMainThread
  readonly #schedule: Schedule
  readonly #random: Random
  #lastAt = 0
  #shutdown: Promise<void> | undefined

  constructor(node: SimulatedNode, thread: SimulatedMainThread, schedule: Schedule, random: Random) {
    this.#node = node
    this.#thread = thread
    this.#schedule = schedule
    this.#random = random
  }

  ask(command: Command): Promise<Reply<unknown>> {
    if (command.type === 'leave') this.#node.mayLeave = true
    const { detector, gossip, dispatch } = this.#node.mailboxes
    return new Promise((resolve) => {
      const id = this.#node.expectReply((reply) => {
        const copy = structuredClone(reply)
        // Replies arrive in order, as through a port.
        this.#lastAt = Math.max(this.#lastAt, this.#schedule.now + this.#random.next() * MAX_HOP_MS)
        this.#schedule.at(this.#lastAt, () => this.#thread.run(() => resolve(copy)))
      })
      if (isFor('detector', command)) detector?.send({ type: 'command', id, command })
      else if (isFor('gossip', command)) gossip?.send({ type: 'command', id, command })
      else if (isFor('dispatch', command)) dispatch?.send({ type: 'command', id, command })
    })
  }

  credit(mail: DeliveryControl): void {
    this.#node.mailboxes.dispatch?.send(mail)
  }

  relay(mail: ToRelay): void {
    this.#node.mailboxes.gossip?.send(mail)
  }

  /** Writes the files, then ends the process. It may have been killed in between. */
  shutdown(isRestart = false): Promise<void> {
    this.#shutdown ??= this.ask({ type: 'sync' }).then(() => {
      if (isRestart) this.#node.announceRestart()
      this.#node.kill()
    })
    return this.#shutdown
  }
}
