/**
 * Diagnostics channels: `folkmoot:TYPE` for each type of event, with `{ cluster, event }`. Without
 * subscribers no event is decoded for them. Requests, messages and handlers have tracing channels.
 */
import { type Channel, channel } from 'node:diagnostics_channel'
import type { MainThread, TracingChannel } from '../cluster/environment.ts'
import type { ClusterEvents } from '../cluster/event-types.ts'

/** All events of a cluster. `invalid` belongs to `typed()`, which has no channel. */
const TYPES: Readonly<Record<Exclude<keyof ClusterEvents, 'invalid'>, true>> = {
  'member-join': true,
  'member-leave': true,
  'member-failed': true,
  'member-update': true,
  'member-reap': true,
  'member-restart': true,
  'user-event': true,
  'events-lost': true,
  'messages-lost': true,
  query: true,
  lagged: true,
  'name-conflict': true,
  'member-refused': true,
  'join-refused': true,
  connection: true,
  'owners-changed': true,
  'subscribers-changed': true,
  resync: true,
  'host-stall': true,
  'host-recovered': true,
  'conflict-lost': true,
  'conflict-unresolved': true,
  'disk-error': true,
  restarted: true,
  'handler-failed': true,
  fatal: true,
}

/**
 * Holds references to the channels, which would otherwise be garbage-collected with their
 * subscribers.
 */
const CHANNELS = new Map<string, ReturnType<typeof channel>>(
  Object.keys(TYPES).map((type) => [type, channel(`folkmoot:${type}`)]),
)

/** Whether the channel of a type has subscribers. Without a type: whether any channel has. */
export function isTraced(type?: keyof ClusterEvents): boolean {
  if (type !== undefined) return CHANNELS.get(type)?.hasSubscribers ?? false
  for (const one of CHANNELS.values()) if (one.hasSubscribers) return true
  return false
}

export function trace(type: keyof ClusterEvents, message: { cluster: unknown; event: unknown }): void {
  CHANNELS.get(type)?.publish(message)
}

class Tracing implements TracingChannel {
  readonly start: Channel
  readonly end: Channel
  readonly asyncStart: Channel
  readonly asyncEnd: Channel
  readonly error: Channel

  /** The five channels of `tracingChannel(name)`, whose `hasSubscribers` some runtimes lack. */
  constructor(name: string) {
    this.start = channel(`tracing:${name}:start`)
    this.end = channel(`tracing:${name}:end`)
    this.asyncStart = channel(`tracing:${name}:asyncStart`)
    this.asyncEnd = channel(`tracing:${name}:asyncEnd`)
    this.error = channel(`tracing:${name}:error`)
  }

  get hasSubscribers(): boolean {
    const { start, end, asyncStart, asyncEnd, error } = this
    return (
      start.hasSubscribers ||
      end.hasSubscribers ||
      asyncStart.hasSubscribers ||
      asyncEnd.hasSubscribers ||
      error.hasSubscribers
    )
  }
}

export const tracing: MainThread['tracing'] = {
  request: new Tracing('folkmoot:request'),
  publish: new Tracing('folkmoot:publish'),
  handler: new Tracing('folkmoot:handler'),
}
