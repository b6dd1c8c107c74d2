/**
 * The event `resync`, which sums up all events after which this member may have missed something.
 */
import type { EventLoop } from '../environment.ts'
import type { ClusterEvent, Resync, ResyncCause } from '../event-types.ts'

/** A record, so that the compiler finds a missing cause. */
const CAUSES: Readonly<Record<ResyncCause, true>> = {
  'events-lost': true,
  'messages-lost': true,
  lagged: true,
  restarted: true,
  connection: true,
  // The member may have published before its join, or come from the other side of a partition.
  'member-join': true,
  // A process can crash before its last messages are sent.
  'member-failed': true,
  'member-restart': true,
}

/** More names than this are reported as "any member". */
const MAX_MEMBERS = 1_024

export function causesResync(type: string): type is ResyncCause {
  return Object.hasOwn(CAUSES, type)
}

/** Collects the causes of one event loop iteration into one event. */
export class ResyncCauses {
  readonly #causes = new Set<ResyncCause>()
  /** Undefined once the causes concern any member. */
  #members: Set<string> | undefined = new Set()
  readonly #eventLoop: Pick<EventLoop, 'defer'>
  readonly #emit: (event: Resync) => void

  constructor(eventLoop: Pick<EventLoop, 'defer'>, emit: (event: Resync) => void) {
    this.#eventLoop = eventLoop
    this.#emit = emit
  }

  onEvent(event: ClusterEvent): void {
    if (causesResync(event.type)) this.add(event.type, namesIn(event))
  }

  /** Without names, the cause concerns any member. */
  add(cause: ResyncCause, names?: readonly string[]): void {
    if (this.#causes.size === 0) this.#eventLoop.defer(() => this.#flush())
    this.#causes.add(cause)
    if (this.#members === undefined) return
    for (const name of names ?? []) this.#members.add(name)
    if (names === undefined || this.#members.size > MAX_MEMBERS) this.#members = undefined
  }

  clear(): void {
    this.#causes.clear()
    this.#members = new Set()
  }

  #flush(): void {
    const causes = [...this.#causes]
    const members = this.#members && [...this.#members]
    this.clear()
    if (causes.length > 0) this.#emit({ type: 'resync', causes, members })
  }
}

/** The members that an event concerns; undefined for any member. */
function namesIn(event: ClusterEvent): readonly string[] | undefined {
  switch (event.type) {
    case 'events-lost':
    case 'messages-lost':
      return [event.source]
    case 'member-restart':
      return [event.name]
    case 'member-join':
    case 'member-failed':
      return event.members.length > MAX_MEMBERS ? undefined : event.members.map(({ name }) => name)
    default:
      return undefined
  }
}
