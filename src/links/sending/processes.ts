/**
 * The processes of a member, each with its peer. A member is first dialled as a single process. If it
 * turns out to be shared, its frames are staged in that first peer until the topics of its processes
 * are known.
 */
import { hashOf } from '../../util/bytes.ts'
import { MAX_PROCESSES, SOLE_PROCESS } from '../../wire/messages/link-opener.ts'
import { ANY_PROCESS, type Outgoing } from '../connection/outbox.ts'
import type { Peer, Publication } from './peer.ts'
import { Request } from './request.ts'

/** A blocked process delays the first frames to the other processes of a share for up to a second. */
const STAGING_TICKS = 2
/** Processes that are gone are remembered, so that one that returns is told of its gap. */
const MAX_GONE_PEERS = 64

export class Processes {
  peers: Peer[]
  staged: Peer | undefined
  readonly #newPeer: (receiverId: number) => Peer
  #stagingTicks = 0
  #cursor = 0
  /** The processes in the latest list. */
  #latestIds: readonly number[] = []
  /** Processes that have attached since the first contact. They get keys once their topics are known. */
  readonly #newcomers = new Set<Peer>()

  constructor(newPeer: (receiverId: number) => Peer) {
    this.#newPeer = newPeer
    this.peers = [newPeer(SOLE_PROCESS)]
  }

  /** The peers of the processes that run, as far as this one knows. */
  get listed(): Peer[] {
    return this.peers.filter(({ isListed }) => isListed)
  }

  publish(message: Outgoing, publication?: Publication): void {
    let { peers } = this
    let isFiltered = message.isBroadcast
    if (this.staged !== undefined) peers = [this.staged]
    else if (message.process !== ANY_PROCESS) peers = this.#addressedBy(message)
    // A message to a named member skips the processes of a share that lack its topic, provided that
    // one of them has it.
    else isFiltered ||= peers.length > 1 && peers.some((peer) => subscribes(peer, message))
    for (const peer of peers) peer.publish(message, isFiltered, publication)
  }

  request(request: Request): void {
    if (this.staged !== undefined) return this.staged.request(request)
    if (request.process === ANY_PROCESS)
      return (this.peers.length === 1 ? this.peers[0] : this.#choose(request)).request(request)
    const [peer] = this.#addressedBy(request)
    if (peer === undefined) request.fail('not-alive')
    else peer.request(request)
  }

  /** Whether a request with a key would reach a handler now, in a process that does not drain. */
  canTakeOver(request: Request): boolean {
    const { state, isDraining, topics } = this.staged ?? this.#choose(request)
    return state === 'open' && !isDraining && topics?.takesRequests(request.topic) === true
  }

  /**
   * Merges a list of the member's processes. Lists can be outdated or wrong, so a list only adds
   * processes, and can mark only `from`, the peer that received it, as missing.
   */
  onListed(from: Peer, ids: readonly number[], isRefused: boolean): void {
    if (ids.length === 0) return
    this.#latestIds = ids
    if (this.staged !== undefined && ids.includes(SOLE_PROCESS)) {
      // The member is not shared after all. The staged peer still has all its frames, and continues
      // as the only one.
      this.staged.setListed(true)
      this.staged = undefined
    }
    const isMissing = !ids.includes(from.receiverId)
    if (isMissing) from.setListed(false)
    if (isMissing && from.receiverId === SOLE_PROCESS) {
      this.staged = from
      from.stage()
      this.#stagingTicks = 0
    }
    const known = new Map(this.peers.map((peer) => [peer.receiverId, peer]))
    for (const id of ids) {
      let peer = known.get(id)
      if (peer === undefined) {
        peer = this.#add(id)
        if (peer === undefined) continue
        known.set(id, peer)
        if (this.staged === undefined) {
          this.#newcomers.add(peer)
          peer.inherit(from)
        }
      }
      peer.setListed(true)
      peer.advance()
    }
    // Skip the backoff of peers whose process may have exited or attached again, so that a dial
    // finds out now.
    for (const peer of this.listed) if (from.isOpen || !ids.includes(peer.receiverId)) peer.retryNow()
    if (isMissing && isRefused && from !== this.staged) this.#readdress(from, known.get(SOLE_PROCESS))
  }

  /** A process of a share can send before a list names it, and what it sends may cause a message for it. */
  onHeardFrom(id: number): void {
    const { listed, staged } = this
    const isShared = staged !== undefined || !listed.some(({ receiverId }) => receiverId === SOLE_PROCESS)
    const peer =
      isShared && !this.peers.some(({ receiverId }) => receiverId === id) ? this.#add(id) : undefined
    if (peer === undefined) return
    if (staged === undefined) this.#newcomers.add(peer)
    if (staged === undefined && listed.length > 0) peer.inherit(listed[0])
    peer.advance()
  }

  /** A link has opened or failed. */
  onOutcome(): void {
    for (const peer of this.#newcomers)
      if (peer.topics !== undefined || peer.isGone) this.#newcomers.delete(peer)
    const isKnown = ({ topics, isUnreachable }: Peer) => topics !== undefined || isUnreachable
    if (this.staged !== undefined && this.listed.every(isKnown)) this.distribute()
  }

  /**
   * If all known processes are gone, dials the member as at first contact. Otherwise no link would
   * ever bring a new list.
   */
  restartIfAllGone(): void {
    if (this.peers.some(({ isGone }) => !isGone)) return
    const peer = this.#newPeer(SOLE_PROCESS)
    for (const { ledger } of this.peers) peer.ledger.inheritLoss(ledger)
    this.peers.push(peer)
    peer.advance()
  }

  /** Passes the staged frames to the processes, in their order. */
  distribute(): void {
    const { staged } = this
    if (staged === undefined) return
    this.staged = undefined
    this.peers = this.peers.filter((peer) => peer !== staged)
    for (const peer of this.peers) peer.ledger.inheritLoss(staged.ledger)
    for (const item of staged.ledger.outbox.remove(() => true)) {
      if (item instanceof Request) this.request(item)
      else this.publish(item)
    }
    for (const peer of this.peers) if (peer.isOpen) peer.advance()
  }

  tick(): void {
    const isOverdue = this.staged !== undefined && ++this.#stagingTicks >= STAGING_TICKS
    if (isOverdue && this.listed.some(({ topics }) => topics !== undefined)) this.distribute()
    for (const peer of this.peers) peer.tick()
    if (this.peers.length <= MAX_GONE_PEERS) return
    const gone = this.peers.filter((peer) => peer.isGone && !peer.hasLink)
    if (gone.length > MAX_GONE_PEERS) this.peers = this.peers.filter((peer) => peer !== gone[0])
  }

  #add(id: number): Peer | undefined {
    if (this.peers.length >= 2 * MAX_PROCESSES) return undefined
    const peer = this.#newPeer(id)
    this.peers.push(peer)
    return peer
  }

  /** A process of a share can send before it is listed here, so an unknown one is dialled. */
  #addressedBy({ process: id }: Outgoing): Peer[] {
    const known =
      this.peers.find(({ receiverId }) => receiverId === id) ??
      this.peers.find(({ receiverId, isListed }) => receiverId === SOLE_PROCESS && isListed)
    if (known !== undefined) return [known]
    const peer = this.#add(id)
    if (peer === undefined) return []
    peer.setListed(false)
    return [peer]
  }

  /**
   * Fails or drops the frames for a process that the share does not have. If the member is no
   * longer shared, they go to its only process.
   */
  #readdress(from: Peer, sole: Peer | undefined): void {
    for (const item of from.ledger.outbox.remove(({ process: id }) => id !== ANY_PROCESS)) {
      if (item instanceof Request) {
        if (sole === undefined) item.fail('not-alive')
        else sole.request(item)
      } else if (sole === undefined) from.ledger.miss()
      else sole.publish(item)
    }
  }

  /** Round-robin among the most promising processes, or rendezvous hashing of the key. */
  #choose(request: Request): Peer {
    const { key } = request.call
    const isReachable = (peer: Peer) => !peer.isUnreachable
    const isSubscribed = (peer: Peer) => peer.isListed && peer.topics?.takesRequests(request.topic) === true
    const preferences = [
      (peer: Peer) => peer.isListed,
      (peer: Peer) => peer.topics?.takesRequests(request.topic) ?? true,
      // A key stays with its process for as long as that runs, also while it is blocked.
      ...(key === undefined
        ? [isReachable, isSubscribed]
        : [
            (peer: Peer) => isReachable(peer) || this.#latestIds.includes(peer.receiverId),
            (peer: Peer) => isSubscribed(peer) || !this.#newcomers.has(peer),
          ]),
    ]
    let candidates = this.peers
    for (const prefers of preferences) if (candidates.some(prefers)) candidates = candidates.filter(prefers)
    if (!candidates.every(isStaying) && candidates.some(isStaying)) candidates = candidates.filter(isStaying)
    if (key === undefined) return candidates[this.#cursor++ % candidates.length]
    const bytes = Buffer.from(key)
    const scores = candidates.map(({ receiverId }) => hashOf(receiverId, bytes, 0, bytes.length))
    return candidates[scores.indexOf(Math.max(...scores))]
  }
}

function isStaying({ isDraining }: Peer): boolean {
  return !isDraining
}

function subscribes({ isListed, topics }: Peer, { topic }: Outgoing): boolean {
  return isListed && topics?.has(topic) === true
}
