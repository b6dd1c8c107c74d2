/** A member that this process sends to. It has one peer, or with `share` one for each of its processes. */
import type { Member } from '../actors/member.ts'
import { hashOf } from '../util/bytes.ts'
import { MAX_PROCESSES, SOLE_PROCESS } from '../wire/messages/link-opener.ts'
import type { LinkContext } from './context.ts'
import type { Dialer } from './dialer.ts'
import type { Outgoing } from './outbox.ts'
import { Peer, type PeerGroup } from './peer.ts'
import { supportsLinks } from './protocol.ts'
import type { Request } from './request.ts'

/** A member can have joined before this one lists it. Frames for its name wait this long. */
const HOLD_MS = 1_000
/** Links that were not used for 5 minutes are closed. */
const IDLE_TICKS = 600
/** Processes that are gone are remembered, so that one that returns is told of its gap. */
const MAX_GONE_PEERS = 64

export class Destination implements PeerGroup {
  readonly name: string
  member: Member | undefined
  peers: Peer[]
  readonly #context: LinkContext
  readonly #dialer: Dialer
  /** The member in any status. */
  #listed: Member | undefined
  #holdEndsAt: number | undefined
  #idleTicks = 0
  #hasPublished = false
  #turn = 0

  constructor(context: LinkContext, dialer: Dialer, name: string) {
    this.#context = context
    this.#dialer = dialer
    this.name = name
    this.peers = [new Peer(context, dialer, this, SOLE_PROCESS)]
    this.update()
  }

  get isHolding(): boolean {
    return this.#holdEndsAt !== undefined
  }

  /** Whether nothing is lost by forgetting it. */
  get isDisposable(): boolean {
    if (this.isHolding) return false
    const isOver = this.member === undefined && this.#listed?.status !== 'failed'
    if (isOver && !this.peers.some((peer) => peer.hasLink)) return true
    const isDone = (peer: Peer) =>
      peer.presence === 'gone' || (!peer.hasGap && peer.outbox.bytes === 0 && peer.isFlushed)
    return this.#idleTicks > IDLE_TICKS && this.peers.every(isDone)
  }

  /** Adds the promises of long queues to `waits`. */
  publish(message: Outgoing, waits: Promise<void>[]): void {
    this.#idleTicks = 0
    this.#hasPublished = true
    if (this.member === undefined && message.isBroadcast) {
      // The member may be alive behind a partition.
      if (this.#listed?.status === 'failed') for (const peer of this.peers) peer.hasGap = true
      return
    }
    if (this.member === undefined) this.#hold()
    for (const peer of this.peers) {
      const room = peer.publish(message)
      if (room !== undefined) waits.push(room)
    }
  }

  request(request: Request): void {
    this.#idleTicks = 0
    if (this.member === undefined) this.#hold()
    if (this.peers.length === 1) return this.peers[0].request(request)
    const listed = this.peers.filter(({ presence }) => presence === 'listed')
    const peer = this.#choose(request, listed) ?? listed[0] ?? this.peers[0]
    peer.request(request)
  }

  reroute(request: Request, from: Peer): boolean {
    const others = this.peers.filter((peer) => peer !== from && peer.presence === 'listed')
    const healthy = others.filter(({ error }) => error === undefined)
    // Only a listed process can report that nobody subscribes.
    const peer = this.#choose(request, healthy) ?? (from.presence === 'listed' ? undefined : healthy[0])
    peer?.request(request)
    return peer !== undefined
  }

  /** Reads the member again. A member that has left still responds, so its links stay open. */
  update(): void {
    const before = this.#listed
    const listed = this.#context.environment.member(this.name)
    if (listed === before) return
    this.#listed = listed
    this.member = listed?.status === 'alive' && supportsLinks(listed) ? listed : undefined
    if (this.member !== undefined || before === undefined) this.#holdEndsAt = undefined
    const hasFailed = listed === undefined || listed.status === 'failed'
    const hasMoved =
      before !== undefined && (before.address !== listed?.address || before.port !== listed.port)
    if (hasFailed || hasMoved) this.disconnect(hasFailed ? 'the member has failed' : 'the member has moved')
    for (const peer of this.peers) peer.advance()
  }

  /** Lists can be outdated, so each only adds processes, and only `from` can be found missing. */
  onProcesses(from: Peer, ids: readonly number[]): void {
    if (ids.length === 0) return
    const known = new Map(this.peers.map((peer) => [peer.processId, peer]))
    for (const id of ids) {
      if (known.get(id)?.presence === 'listed' || known.size >= 2 * MAX_PROCESSES) continue
      const peer = known.get(id) ?? new Peer(this.#context, this.#dialer, this, id)
      peer.presence = 'listed'
      peer.hasSkipped ||= this.#hasPublished
      if (!known.has(id)) {
        known.set(id, peer)
        this.peers.push(peer)
        peer.inherit(from)
      }
      peer.advance(true)
    }
    if (ids.includes(from.processId)) return
    from.presence = from.processId === SOLE_PROCESS ? 'gone' : 'unlisted'
    from.rerouteRequests()
    if (from.processId !== SOLE_PROCESS) return
    // The member is shared, and its processes have inherited the messages.
    from.outbox.remove(() => true)
    this.peers = this.peers.filter((peer) => peer !== from)
  }

  disconnect(reason: string): void {
    for (const peer of this.peers) peer.disconnect(reason)
  }

  /** Closes the links and drops what is queued. */
  close(reason: string): void {
    this.member = undefined
    this.#holdEndsAt = undefined
    this.disconnect(reason)
    for (const peer of this.peers) peer.advance()
  }

  wake(now: number): void {
    if (now >= (this.#holdEndsAt ?? now)) this.#holdEndsAt = undefined
    else this.#context.wakeAt(this.#holdEndsAt ?? now)
    for (const peer of this.peers) peer.advance()
  }

  tick(): void {
    this.#idleTicks += 1
    for (const peer of this.peers) peer.tick()
    if (this.peers.length <= MAX_GONE_PEERS) return
    const gone = this.peers.filter((peer) => peer.presence === 'gone' && !peer.hasLink)
    if (gone.length > MAX_GONE_PEERS) this.peers = this.peers.filter((peer) => peer !== gone[0])
  }

  #hold(): void {
    this.#holdEndsAt ??= this.#context.environment.now() + HOLD_MS
    this.#context.wakeAt(this.#holdEndsAt)
  }

  /** One of the processes that subscribe or might: by rendezvous hashing of the key, or round-robin. */
  #choose({ topic, call: { key } }: Request, peers: readonly Peer[]): Peer | undefined {
    const possible = peers.filter(({ topics }) => topics?.has(topic) ?? true)
    const healthy = possible.filter(({ error }) => error === undefined)
    const candidates = healthy.length > 0 ? healthy : possible
    if (candidates.length === 0) return undefined
    if (key === undefined) return candidates[this.#turn++ % candidates.length]
    const bytes = Buffer.from(key)
    const scores = candidates.map(({ processId }) => hashOf(processId, bytes, 0, bytes.length))
    return candidates[scores.indexOf(Math.max(...scores))]
  }
}
