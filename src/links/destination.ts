/** A member that this process sends to. It has one peer, or with `share` one for each of its processes. */
import type { Member } from '../mail/member.ts'
import { hashOf } from '../util/bytes.ts'
import { MAX_PROCESSES, SOLE_PROCESS } from '../wire/messages/link-opener.ts'
import type { LinkContext } from './context.ts'
import type { Dialer } from './dialer.ts'
import type { Outgoing } from './outbox.ts'
import { Peer, type PeerGroup } from './peer.ts'
import { supportsLinks } from './protocol.ts'
import { Request } from './request.ts'

/** A member can have joined before this one lists it. Frames for its name wait this long. */
const HOLD_MS = 1_000
/** Links that were not used for 5 minutes are closed. */
const IDLE_TICKS = 600
/** A blocked process delays the first frames to the other processes of a share for up to a second. */
const STAGING_TICKS = 2
/** Processes that are gone are remembered, so that one that returns is told of its gap. */
const MAX_GONE_PEERS = 64

export class Destination implements PeerGroup {
  readonly name: string
  readonly isLocal: boolean
  member: Member | undefined
  peers: Peer[]
  readonly #context: LinkContext
  readonly #dialer: Dialer
  /** The member in any status. */
  #listed: Member | undefined
  #holdEndsAt: number | undefined
  /** At the first contact with a shared member, frames wait until the topics of its processes are known. */
  #staging: { peer: Peer; ticks: number } | undefined
  #idleTicks = 0
  #hasPublished = false
  #turn = 0

  constructor(context: LinkContext, dialer: Dialer, name: string) {
    this.#context = context
    this.#dialer = dialer
    this.name = name
    this.isLocal = name === context.environment.nodeName && !context.environment.isShared
    this.peers = [new Peer(context, dialer, this, SOLE_PROCESS)]
    this.update()
  }

  get isHolding(): boolean {
    return this.#holdEndsAt !== undefined
  }

  /** Whether nothing is lost by forgetting it. */
  get isDisposable(): boolean {
    if (this.isHolding || this.#staging !== undefined) return false
    const isOver = this.member === undefined && this.#listed?.status !== 'failed'
    if (isOver && !this.peers.some((peer) => peer.hasLink)) return true
    const isDone = (peer: Peer) =>
      peer.presence === 'gone' ||
      (!peer.hasGap && !peer.mayHideGap && peer.outbox.bytes === 0 && peer.isFlushed)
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
    const { peers } = this
    // A named message spares the processes of a share that lack its topic, if another one has it.
    const isFiltered =
      message.isBroadcast || (peers.length > 1 && peers.some((peer) => subscribes(peer, message)))
    for (const peer of this.#staging === undefined ? peers : [this.#staging.peer]) {
      const room = peer.publish(message, isFiltered)
      if (room !== undefined) waits.push(room)
    }
  }

  request(request: Request): void {
    this.#idleTicks = 0
    if (this.member === undefined) this.#hold()
    const peer = this.peers.length === 1 ? this.peers[0] : (this.#staging?.peer ?? this.#choose(request))
    peer.request(request)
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

  /** Lists can be outdated or wrong, so each only adds processes, and only `from` can be found missing. */
  onProcesses(from: Peer, ids: readonly number[]): void {
    if (ids.length === 0) return
    if (this.#staging !== undefined && ids.includes(SOLE_PROCESS)) {
      // The member is not shared after all, and its queue is still complete.
      this.#staging.peer.presence = 'listed'
      this.#staging = undefined
    }
    const isMissing = !ids.includes(from.processId)
    if (isMissing && from.processId === SOLE_PROCESS) this.#staging = { peer: from, ticks: 0 }
    if (isMissing) from.presence = from === this.#staging?.peer ? 'staging' : 'unlisted'
    const known = new Map(this.peers.map((peer) => [peer.processId, peer]))
    for (const id of ids) {
      let peer = known.get(id)
      if (peer === undefined && this.peers.length < 2 * MAX_PROCESSES) {
        peer = new Peer(this.#context, this.#dialer, this, id)
        peer.hasSkipped = this.#hasPublished
        known.set(id, peer)
        this.peers.push(peer)
        if (this.#staging === undefined) peer.inherit(from)
      }
      if (peer === undefined || peer.presence === 'staging') continue
      peer.presence = 'listed'
      peer.advance()
    }
  }

  onOutcome(): void {
    const isKnown = ({ presence, topics, error }: Peer) =>
      presence !== 'listed' || topics !== undefined || error !== undefined
    if (this.#staging !== undefined && this.peers.every(isKnown)) this.#distribute()
    this.#restartIfAllGone()
  }

  disconnect(reason: string): void {
    for (const peer of this.peers) peer.disconnect(reason)
  }

  /** Closes the links and drops what is queued. */
  close(reason: string): void {
    this.member = undefined
    this.#distribute()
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
    const isOverdue = this.#staging !== undefined && ++this.#staging.ticks >= STAGING_TICKS
    if (isOverdue && this.peers.some(({ topics }) => topics !== undefined)) this.#distribute()
    for (const peer of this.peers) peer.tick()
    this.#restartIfAllGone()
    if (this.peers.length <= MAX_GONE_PEERS) return
    const gone = this.peers.filter((peer) => peer.presence === 'gone' && !peer.hasLink)
    if (gone.length > MAX_GONE_PEERS) this.peers = this.peers.filter((peer) => peer !== gone[0])
  }

  #hold(): void {
    this.#holdEndsAt ??= this.#context.environment.now() + HOLD_MS
    this.#context.wakeAt(this.#holdEndsAt)
  }

  /** Without a process to dial, the list would never be corrected. The member is asked as at first. */
  #restartIfAllGone(): void {
    if (this.member === undefined || this.peers.some(({ presence }) => presence !== 'gone')) return
    const peer = new Peer(this.#context, this.#dialer, this, SOLE_PROCESS)
    peer.hasGap = this.peers.some(({ hasGap }) => hasGap)
    peer.hasSkipped = this.#hasPublished
    this.peers.push(peer)
    peer.advance()
  }

  /** Passes the staged frames to the processes of a shared member, in their order. */
  #distribute(): void {
    const staged = this.#staging?.peer
    if (staged === undefined) return
    this.#staging = undefined
    this.peers = this.peers.filter((peer) => peer !== staged)
    for (const peer of this.peers) peer.hasGap ||= staged.hasGap
    for (const item of staged.outbox.remove(() => true)) {
      if (item instanceof Request) this.request(item)
      else this.publish(item, [])
    }
  }

  /** One of the most promising processes: by rendezvous hashing of the key, or round-robin. */
  #choose(request: Request): Peer {
    const preferences = [
      (peer: Peer) => peer.presence === 'listed',
      (peer: Peer) => peer.topics?.has(request.topic) ?? true,
      (peer: Peer) => peer.error === undefined,
      (peer: Peer) => subscribes(peer, request),
    ]
    let candidates = this.peers
    for (const prefers of preferences) if (candidates.some(prefers)) candidates = candidates.filter(prefers)
    if (request.call.key === undefined) return candidates[this.#turn++ % candidates.length]
    const key = Buffer.from(request.call.key)
    const scores = candidates.map(({ processId }) => hashOf(processId, key, 0, key.length))
    return candidates[scores.indexOf(Math.max(...scores))]
  }
}

function subscribes({ presence, topics }: Peer, { topic }: Outgoing): boolean {
  return presence === 'listed' && topics?.has(topic) === true
}
