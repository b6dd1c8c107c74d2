/** Runs all three actors in one thread, connected by queues, for `threads: 'one'` and `'none'`. */

import type { ActorName } from '../../src/errors/errors.ts'
import type { ToDetector, ToDispatch, ToGossip } from '../../src/mail/mail.ts'
import type { Settings } from '../../src/options/options.ts'
import type { ThreadContext } from './actor-runtime.ts'
import { DetectorRuntime } from './detector-runtime.ts'
import { DispatchRuntime } from './dispatch-runtime.ts'
import { GossipRuntime } from './gossip-runtime.ts'
import { LocalMailbox } from './ports.ts'

type Queue = Pick<LocalMailbox<ToDetector>, 'backlog'>

export class SingleThread {
  readonly detector: DetectorRuntime
  readonly gossip: GossipRuntime
  readonly dispatch: DispatchRuntime
  readonly #toDetector = new LocalMailbox<ToDetector>()
  readonly #toGossip = new LocalMailbox<ToGossip>()
  readonly #toDispatch = new LocalMailbox<ToDispatch>()

  constructor(settings: Settings, contextOf: (actor: ActorName) => Omit<ThreadContext, 'mailboxes'>) {
    const context = (actor: ActorName, queues: Record<string, Queue>): ThreadContext => ({
      ...contextOf(actor),
      mailboxes: () => backlogs(queues),
    })
    this.detector = new DetectorRuntime(
      settings,
      this.#toGossip,
      context('detector', { gossip: this.#toDetector }),
    )
    this.gossip = new GossipRuntime(
      settings,
      this.#toDetector,
      this.#toDispatch,
      context('gossip', { neighbours: this.#toGossip }),
    )
    this.dispatch = new DispatchRuntime(
      settings,
      this.#toGossip,
      context('dispatch', { gossip: this.#toDispatch }),
    )
    this.#toDetector.deliverTo((mail) => this.detector.receive(mail))
    this.#toGossip.deliverTo((mail) => this.gossip.receive(mail))
    this.#toDispatch.deliverTo((mail) => this.dispatch.receive(mail))
  }

  /** Stops the actors in the order of the mail flow, so that dispatch receives the last events. */
  async close(): Promise<void> {
    // Gossip counts a packet as sent once it is queued for the detector.
    this.#toDetector.flush()
    this.#toDetector.close()
    await this.detector.close()
    this.#toGossip.close()
    await this.gossip.close()
    this.#toDispatch.flush()
    await this.dispatch.close()
    this.#toDispatch.close()
  }
}

/** The backlog of each queue, by sender. */
function backlogs(queues: Record<string, Queue>): Record<string, number> {
  const waiting = Object.entries(queues).map(([sender, queue]) => [
    sender,
    queue.backlog('alive') + queue.backlog('others'),
  ])
  return Object.fromEntries(waiting)
}
