/**
 * The event `resync`, which sums up all events after which this member may have missed something.
 */
import type { EventLoop } from '../environment.ts'
import type { Resync, ResyncCause } from '../event-types.ts'

/** A record, so that the compiler finds a missing cause. */
const CAUSES: Readonly<Record<ResyncCause, true>> = {
  'events-lost': true,
  'messages-lost': true,
  lagged: true,
  restarted: true,
  connection: true,
  // The member may come from the other side of a partition.
  'member-join': true,
  // A process can crash before its last messages are sent.
  'member-failed': true,
  'member-restart': true,
}

export function isResyncCause(type: string): type is ResyncCause {
  return Object.hasOwn(CAUSES, type)
}

/** Collects the causes of one event loop iteration into one event. */
export class ResyncCauses {
  readonly #causes = new Set<ResyncCause>()
  readonly #eventLoop: Pick<EventLoop, 'defer'>
  readonly #emit: (event: Resync) => void

  constructor(eventLoop: Pick<EventLoop, 'defer'>, emit: (event: Resync) => void) {
    this.#eventLoop = eventLoop
    this.#emit = emit
  }

  add(cause: ResyncCause): void {
    if (this.#causes.size === 0) this.#eventLoop.defer(() => this.#flush())
    this.#causes.add(cause)
  }

  clear(): void {
    this.#causes.clear()
  }

  #flush(): void {
    const causes = [...this.#causes]
    this.clear()
    if (causes.length > 0) this.#emit({ type: 'resync', causes })
  }
}
