/**
 * The event `resync`, which sums up all events after which this member may have missed something.
 */
import type { Member } from '../../mail/member.ts'
import { STARTING_TAG } from '../../options/reserved-tags.ts'
import type { EventLoop } from '../environment.ts'
import type { ClusterEvent, Resync, ResyncCause } from '../event-types.ts'
import { type DeliveredRecord, memberIn } from '../members/delivered-members.ts'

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

/** More names than this are reported as "any member". */
const MAX_MEMBERS = 1_024

export function mayCauseResync(type: string): boolean {
  return Object.hasOwn(CAUSES, type) || type === 'member-update'
}

function isCause(type: string): type is ResyncCause {
  return Object.hasOwn(CAUSES, type)
}

const isStarting = (member: Member | undefined): boolean => member?.tags[STARTING_TAG] === 'true'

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

  /**
   * `before` has the members of the event as they were known. A new member that is still starting counts
   * as joined when it is ready, so that a script that never is clears nobody's cache.
   */
  onEvent(event: ClusterEvent, before: readonly DeliveredRecord[]): void {
    if (event.type !== 'member-join' && event.type !== 'member-update')
      return isCause(event.type) ? this.add(event.type, namesIn(event)) : undefined
    const hasJoined = (member: Member, index: number): boolean =>
      event.type === 'member-join'
        ? !isStarting(member) || memberIn(before[index])?.status === 'failed'
        : !isStarting(member) && isStarting(memberIn(before[index]))
    const names = event.members.filter(hasJoined).map(({ name }) => name)
    if (names.length > 0) this.add('member-join', names)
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
    case 'member-failed':
      return event.members.length > MAX_MEMBERS ? undefined : event.members.map(({ name }) => name)
    default:
      return undefined
  }
}
