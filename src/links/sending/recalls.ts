/**
 * Takes requests back from a process that drains, if their calls have another process to go to.
 *
 *     <-- draining
 *     --> recall, recall, ..., recallsDone      the requests that were sent, oldest first
 *     <-- failure, ..., recallsDone             those whose handlers had not started
 *
 * Only the receiver decides about a request that was sent, so no handler runs twice. Requests that were
 * still queued are younger, and are held until its `recallsDone`, so all go out again in their order.
 */
import type { IdMap } from '../../util/id-map.ts'
import type { LinkOutbox, Outgoing } from '../connection/outbox.ts'
import { FRAME } from '../frames/protocol.ts'
import { Request } from './request.ts'

interface DrainingLink {
  readonly requests: IdMap<Request>
  send(type: number, number?: number): void
}

export class Recalls {
  readonly #link: DrainingLink
  readonly #outbox: () => LinkOutbox | undefined
  readonly #recalled = new WeakSet<Request>()
  /** Defined while `recallsDone` is unanswered. It has at most what the queue had. */
  #held: Request[] | undefined

  /** Create it at the frame `draining`. `outbox` returns the queue while the link sends from it. */
  constructor(link: DrainingLink, outbox: () => LinkOutbox | undefined) {
    this.#link = link
    this.#outbox = outbox
    this.run()
    // The drain waits for this frame, even if there is nothing to recall.
    if (this.#held === undefined) link.send(FRAME.recallsDone)
    this.#held ??= []
  }

  /** Call it repeatedly, since another process can become ready at any time. */
  run(): void {
    if (this.#held === undefined) this.#recall([])
  }

  /** The receiver has decided about all recalls. */
  onDone(): void {
    if (this.#held !== undefined) this.#recall(this.#held)
  }

  /** Lets the held requests go out again. */
  release(): void {
    const held = this.#held ?? []
    this.#held = undefined
    // A large request stays in the queue once it is begun, so it may have been sent since.
    for (const request of held.sort(byOrder)) if (request.link === undefined) request.giveBack()
  }

  #recall(held: readonly Request[]): void {
    const outbox = this.#outbox()
    const queued = [...(outbox ?? [])].filter(canMove)
    const leaving = new Set<Outgoing>(queued)
    if (leaving.size > 0) outbox?.remove((item) => leaving.has(item))
    this.#held = [...held, ...queued]
    const sent = this.#link.requests.values().filter((one) => !this.#recalled.has(one) && canMove(one))
    if (sent.length === 0) return this.release()
    for (const request of sent.sort(byOrder)) {
      this.#recalled.add(request)
      this.#link.send(FRAME.recall, request.id)
    }
    this.#link.send(FRAME.recallsDone)
  }
}

function canMove(item: Outgoing): item is Request {
  return item instanceof Request && !item.isCancelled && item.canMove
}

function byOrder(a: Request, b: Request): number {
  return (a.call.retriedCall?.order ?? 0) - (b.call.retriedCall?.order ?? 0)
}
