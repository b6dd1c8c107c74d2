/** The sending half of links: `publish()` and `request()`. */

import { InvalidArgument } from '../errors/errors.ts'
import { RequestFailed } from '../errors/links.ts'
import type { Member } from '../mail/member.ts'
import { assertKnownOptions, throwIfAborted } from '../options/checks.ts'
import { IdMap, nextId } from '../util/id-map.ts'
import type { LinkContext } from './context.ts'
import { Destination } from './destination.ts'
import type { Dialer } from './dialer.ts'
import { allocatorFor } from './frame-memory.ts'
import { Outgoing } from './outbox.ts'
import type { Peer } from './peer.ts'
import { checkTopic, encodeChecked, FRAME, supportsLinks } from './protocol.ts'
import { Request } from './request.ts'
import type { Reply, RequestOptions } from './types.ts'

const DEFAULT_TIMEOUT_MS = 5_000
/** A loop that awaits `publish()` would never let a socket be read, so it yields after either limit. */
const MAX_PER_TURN = { messages: 1_024, bytes: 2 ** 20 } as const
/** Each wake visits all pending requests, so a timeout can be late by 1 ms for every 250, up to the limit. */
const TIMEOUT_SLACK = { requestsPerMs: 250, maxMs: 80 } as const
const RESOLVED = Promise.resolve()

export class Sender {
  readonly requests = new IdMap<Request>()
  readonly #context: LinkContext
  readonly #dialer: Dialer
  readonly #isSubscribed: (topic: string) => boolean
  readonly #destinations = new Map<string, Destination>()
  /** The destinations of the member lists that were published to. */
  #routes = new WeakMap<readonly Member[], readonly Destination[]>()
  #lastId = 0
  /** What was published since `publish()` has last yielded. */
  #messages = 0
  #bytes = 0

  /** `isSubscribed`: whether this process subscribes to a topic. */
  constructor(context: LinkContext, dialer: Dialer, isSubscribed: (topic: string) => boolean) {
    this.#context = context
    this.#dialer = dialer
    this.#isSubscribed = isSubscribed
  }

  get peers(): Peer[] {
    return [...this.#destinations.values()].flatMap(({ peers }) => peers)
  }

  get isActive(): boolean {
    return this.#destinations.size > 0
  }

  /**
   * `to`: the members that get the message if they subscribe. Or the name of one member, which gets
   * it without waiting for its subscription to propagate.
   */
  publish(topic: string, payload: unknown, to: readonly Member[] | string): Promise<void> {
    const { environment, counters, memory } = this.#context
    checkTopic('publish', topic)
    const frame = encodeChecked('publish', allocatorFor(memory), FRAME.message, 0, topic, payload)
    const isBroadcast = typeof to !== 'string'
    const message = new Outgoing(frame, topic, isBroadcast)
    const waits: Promise<void>[] = []
    counters.add('links.messages.published')
    for (const destination of isBroadcast ? this.#routeTo(to) : [this.#destination(to)]) {
      if (!destination.isLocal || this.#isSubscribed(topic)) destination.publish(message, waits)
    }
    if (waits.length > 0) return waits.length === 1 ? waits[0] : Promise.all(waits).then(() => undefined)
    this.#bytes += frame.length
    if (++this.#messages < MAX_PER_TURN.messages && this.#bytes < MAX_PER_TURN.bytes) return RESOLVED
    this.#messages = this.#bytes = 0
    return new Promise((resolve) => environment.defer(resolve))
  }

  request(
    to: Pick<Member, 'name'> | string | undefined,
    topic: string,
    payload: unknown,
    options?: RequestOptions,
  ): Promise<Reply> {
    return new Promise((resolve, reject) => {
      checkTopic('request', topic)
      if (options !== undefined) checkOptions(options)
      const name = typeof to === 'object' ? to?.name : to
      if (to !== undefined && typeof name !== 'string')
        throw new InvalidArgument('request: the first argument must be a member or a name')
      this.#lastId = nextId(this.#lastId)
      const allocate = allocatorFor(this.#context.memory)
      const frame = encodeChecked('request', allocate, FRAME.request, this.#lastId, topic, payload)
      this.#context.counters.add('links.requests.sent')
      if (name === undefined) {
        this.#context.counters.add('links.requests.failed{reason=not-alive}')
        throw new RequestFailed({ member: undefined, topic }, 'not-alive', false)
      }
      const timeout = options?.timeout ?? DEFAULT_TIMEOUT_MS
      const call = {
        member: name,
        topic,
        key: options?.key,
        signal: options?.signal,
        timeout,
        resolve,
        reject,
      }
      const request = new Request(this.#context, this.requests, this.#lastId, frame, call)
      const member = this.#context.environment.member(name)
      if (member !== undefined && member.status !== 'alive') request.fail('not-alive')
      else if (member !== undefined && !supportsLinks(member)) request.fail('no-links')
      else this.#destination(name).request(request)
    })
  }

  membersChanged(): void {
    for (const destination of this.#destinations.values()) destination.update()
  }

  wake(now: number): void {
    const earliest = now + Math.min(TIMEOUT_SLACK.maxMs, this.requests.size / TIMEOUT_SLACK.requestsPerMs)
    for (const request of this.requests.values()) {
      if (now >= request.deadline) request.fail('timeout')
      else this.#context.wakeAt(Math.max(earliest, request.deadline))
    }
    for (const destination of this.#destinations.values()) destination.wake(now)
  }

  tick(): void {
    const awaited = new Set(this.requests.values().map(({ call }) => call.member))
    for (const [name, destination] of this.#destinations) {
      destination.tick()
      if (awaited.has(name) || !destination.isDisposable) continue
      destination.close('the link was idle')
      this.#destinations.delete(name)
      this.#routes = new WeakMap()
    }
  }

  /** Writes what the windows allow, and closes all links. Pending requests reject with `error`. */
  close(error: Error): void {
    for (const request of this.requests.values()) request.abort(error)
    // The link to this process would call handlers here, possibly inside another of its handlers.
    for (const { isLocal, peers } of this.#destinations.values())
      if (!isLocal) for (const peer of peers) peer.flushLast()
    for (const destination of this.#destinations.values()) destination.close('the cluster was shut down')
    this.#destinations.clear()
  }

  #routeTo(members: readonly Member[]): readonly Destination[] {
    let route = this.#routes.get(members)
    if (route === undefined) {
      // A failed member may be alive behind a partition, and is told of its gap when it returns.
      route = members
        .filter(
          (member) => supportsLinks(member) && (member.status === 'alive' || member.status === 'failed'),
        )
        .map(({ name }) => this.#destination(name))
      this.#routes.set(members, route)
    }
    return route
  }

  #destination(name: string): Destination {
    let destination = this.#destinations.get(name)
    if (destination === undefined) {
      destination = new Destination(this.#context, this.#dialer, name)
      this.#destinations.set(name, destination)
      this.#context.keepTicking()
    }
    return destination
  }
}

function checkOptions(options: RequestOptions): void {
  assertKnownOptions('request', options, ['timeout', 'signal', 'key'])
  const { timeout, signal, key } = options
  if (timeout !== undefined && !(typeof timeout === 'number' && timeout > 0))
    throw new InvalidArgument('request: timeout must be a number of milliseconds above 0')
  if (key !== undefined && typeof key !== 'string') throw new InvalidArgument('request: key must be a string')
  throwIfAborted('request', signal)
}
