/**
 * Another process, as this one sends to it: its queue, its topics, and the link to it. The opposite
 * direction has a separate link, so two processes that dial each other at once do not conflict.
 *
 *     idle --dial--> connecting --> open --retired--> reconnecting --> open
 *                        |   '--told to retry------------^   |
 *                        '--failed--> unreachable <--failed after the grace
 *
 * A broken link leads to `unreachable`, which dials with backoff. A failure of the member leads to `idle`.
 */
import type { Member } from '../../mail/member.ts'
import { backoffDelay } from '../../util/backoff.ts'
import { BoundedSet } from '../../util/bounded-map.ts'
import { SOLE_PROCESS } from '../../wire/messages/link-opener.ts'
import type { Dialer } from '../connection/dialer.ts'
import { ANY_PROCESS, Outbox, type Outgoing } from '../connection/outbox.ts'
import type { LinkContext } from '../context.ts'
import { HANDSHAKE_TIMEOUT_TICKS } from '../frames/protocol.ts'
import type { LinkInfo } from '../types.ts'
import { type LinkOwner, OutboundLink } from './outbound-link.ts'
import { Request, removeRequests } from './request.ts'
import { SilenceCheck } from './silence-check.ts'
import { SkippedTopics } from './skipped-topics.ts'

const MIN_RETRY_MS = 50
const MAX_GRACE_RETRY_MS = 200
const MAX_RETRY_MS = 5_000
/** After a receiver has asked for a new link, failed dials do not fail requests for this long. */
const RECONNECT_GRACE_MS = 2_000
/** After a direct connection could not be opened, new links ask for none for 10 minutes. */
const DIRECT_RETRY_MS = 600_000
/** A frame for a process that was forgotten costs a new link. */
const MAX_FORMER_PROCESSES = 16

type PeerState =
  | { readonly name: 'idle' | 'connecting' | 'open' }
  | { readonly name: 'reconnecting'; readonly graceEndsAt: number }
  | { readonly name: 'unreachable'; readonly error: string }

/** The member that a peer belongs to. */
export interface PeerGroup {
  readonly name: string
  /** Undefined unless the member is alive and supports links. */
  readonly member: Member | undefined
  /** Whether it is this process. Its messages need no filter, since its topics are never outdated. */
  readonly isLocal: boolean
  /** Whether frames may wait for a member that is not alive. */
  readonly isHolding: boolean
  /** Whether the topics are needed even while nothing is sent. */
  readonly isWatched: boolean
  /** Whether the peer only queues frames for the processes of a share. */
  isStaging(peer: Peer): boolean
  /** `from` has learned which processes the member has. */
  onProcesses(from: Peer, ids: readonly number[]): void
  /** `joinedAt`: the earliest time at which the peer's process can have joined. */
  onHello(from: Peer, joinedAt: number): void
  /** A link of a peer has opened, failed, or brought its topics. */
  onOutcome(): void
}

export class Peer implements LinkOwner {
  /** What an opener asks for: the ID of a process of a share, or else `SOLE_PROCESS`. */
  readonly receiverId: number
  readonly outbox: Outbox
  readonly skipped = new SkippedTopics()
  hasGap = false
  owesGoodbye = false
  /** `unlisted`: the shared member lacks this process, which may return. `gone`: it has not returned. */
  presence: 'listed' | 'unlisted' | 'gone' = 'listed'
  /** As the last open link has reported them. */
  topics: ReadonlySet<string> | undefined
  /** The ID of the process that the last open link has reached. 0 for a process of 0.4 without `share`. */
  processId: number
  readonly #context: LinkContext
  readonly #group: PeerGroup
  readonly #dialer: Dialer
  readonly #silence: SilenceCheck
  #state: PeerState = { name: 'idle' }
  #link: OutboundLink | undefined
  /** Links that only wait for responses. */
  #retired: OutboundLink[] = []
  /** Broadcasts go only to subscribers, and requests to a process of a share that subscribes. */
  #needsTopics: boolean
  /** The processes in a greeting that the handshake has yet to authenticate. */
  #greeted: readonly number[] = []
  /** IDs that a link has shown not to be the member's process. */
  #formerProcesses: Set<number> | undefined
  #dialledAt = 0
  #directRetryAt = 0
  #retryAt = 0
  #retries = 0

  constructor(context: LinkContext, dialer: Dialer, group: PeerGroup, receiverId: number) {
    this.#context = context
    this.#dialer = dialer
    this.#group = group
    this.receiverId = this.processId = receiverId
    this.#needsTopics = receiverId !== SOLE_PROCESS
    this.outbox = new Outbox(context.memory)
    this.#silence = new SilenceCheck(context, {
      dial: (link) => {
        const { member } = group
        if (member !== undefined)
          dialer.dial({ link, member, process: receiverId, onGreeting: () => undefined })
      },
      finished: (link) => dialer.finished(link),
    })
  }

  get state(): PeerState['name'] {
    return this.#state.name
  }

  get hasLink(): boolean {
    return this.#link !== undefined || this.#retired.some(({ isClosed }) => !isClosed)
  }

  /** Whether frames wait for a receiver that can be reached. */
  get isSending(): boolean {
    return this.state !== 'unreachable' && this.outbox.bytes > 0
  }

  /** Whether the receiver has read everything, or cannot be reached. */
  get isFlushed(): boolean {
    return this.state === 'unreachable' || (this.outbox.bytes === 0 && this.#link?.isDelivered !== false)
  }

  /** Whether messages, or the report of their loss, have yet to be sent. */
  get hasUnsentMessages(): boolean {
    return this.hasGap || [...this.outbox].some((item) => !(item instanceof Request))
  }

  /** Queues a message if the peer subscribes to its topic, or might. Returns a promise if the queue is long. */
  publish(message: Outgoing, isFiltered = message.isBroadcast): Promise<void> | undefined {
    const link = this.#link
    if (isFiltered && !this.#group.isLocal) {
      this.#needsTopics = true
      link?.watchTopics()
    }
    if (isFiltered && link?.state === 'open' && link.hasTopics && this.#skips(message)) return undefined
    if (message.process !== ANY_PROCESS && !this.#mayBe(message.process)) return undefined
    if (this.presence === 'gone') this.hasGap = true
    else if (this.outbox.hasRoomFor(message.topic)) this.outbox.push(message)
    else {
      this.#context.counters.add('links.messages.dropped')
      if (!this.outbox.pushGap(message)) this.hasGap = true
    }
    this.advance()
    return this.outbox.room(message.topic)
  }

  request(request: Request): void {
    if (request.process !== ANY_PROCESS && !this.#mayBe(request.process)) return request.fail('not-alive')
    if (!this.outbox.hasRoomFor(request.topic)) return request.fail('full')
    request.outbox = this.outbox
    this.outbox.push(request)
    this.#retryAt = 0
    this.advance()
    if (this.#link?.state === 'connecting') this.#dialer.expedite(this.#link)
  }

  /** The application relies on the topics. */
  watchTopics(): void {
    this.#link?.watchTopics()
    this.#silence.onRelied()
    this.advance()
  }

  /** Sends what is queued, and dials if that needs a link. */
  advance(): void {
    if (this.#link !== undefined) {
      if (this.#link.state === 'open' && (this.outbox.bytes > 0 || this.hasGap)) this.#link.flushSoon()
      return
    }
    if (this.#group.isStaging(this)) return
    const { member, isHolding } = this.#group
    if (this.presence === 'gone' || (member === undefined && !isHolding)) return this.#discard()
    if (member === undefined || !this.#needsLink()) return
    if (this.#context.environment.now() >= this.#retryAt) this.#dial(member)
    else this.#context.wakeAt(this.#retryAt)
  }

  sync(): void {
    this.#link?.sync()
  }

  /** Writes what the window allows, and tells the receiver whether messages remain. */
  sayGoodbye(): void {
    this.#link?.flush()
    this.#link?.sayGoodbye(this.hasUnsentMessages)
  }

  retire(): void {
    this.#link?.retire()
  }

  /** Closes all links, and forgets what they have reported. */
  disconnect(reason: string): void {
    for (const link of [...this.#retired, this.#link]) link?.close(reason)
    this.#state = { name: 'idle' }
    this.topics = undefined
    this.#retryAt = this.#retries = 0
  }

  /** `processId` is the member's new process, if that is known. */
  onRestart(processId: number | undefined): void {
    const isOld = this.receiverId === SOLE_PROCESS && processId !== undefined && this.processId !== processId
    const link = this.#link
    // A link that has been connecting for a while has probably reached the old process, or nothing.
    if (link?.state === 'connecting' && link.ticks > 0) link.retire()
    else if (isOld && link?.state !== 'connecting') this.disconnect('the member has restarted')
    // A restarted host resets a connection as soon as it is used.
    else link?.ping()
    this.retryNow()
  }

  retryNow(): void {
    this.#retryAt = 0
    this.advance()
  }

  tick(): void {
    const link = this.#link
    this.outbox.tick(link?.rttMs)
    link?.tick()
    for (const retired of this.#retired) retired.tick()
    if (this.#retired.length > 0) this.#retired = this.#retired.filter(({ isClosed }) => !isClosed)
    if (link?.state === 'connecting' && ++link.ticks > HANDSHAKE_TIMEOUT_TICKS)
      link.close('the handshake timed out')
    else link?.sync()
    if (link === undefined || link !== this.#link || link.state === 'connecting') return
    const verdict = this.#silence.tick(link)
    if (verdict === 'dead') link.close('the connection has died')
    else if (verdict === 'unproven') link.checkTopics()
  }

  /** Queues the messages of another process of the member, since this one was not known in time. */
  inherit(from: Peer): void {
    this.hasGap ||= from.hasGap
    for (const item of from.outbox)
      if (!(item instanceof Request) && item.process === ANY_PROCESS) this.publish(item)
  }

  onAuthenticated({ hello }: OutboundLink): void {
    this.#group.onProcesses(this, this.#greeted)
    this.#greeted = []
    if (hello.process !== ANY_PROCESS) this.#group.onHello(this, this.#dialledAt - hello.joinedForMs)
  }

  onOpen(link: OutboundLink): void {
    this.#state = { name: 'open' }
    this.#retries = 0
    if (this.receiverId === SOLE_PROCESS) this.#onProcess(link)
    this.#dialer.finished(link)
    this.#group.onOutcome()
  }

  onTopics(topics: ReadonlySet<string>): void {
    this.topics = topics
    this.onOverdue(topics)
    this.outbox.remove((item) => item.isBroadcast && this.#skips(item))
    if (this.#link?.state === 'open') this.#group.onOutcome()
  }

  onOverdue(topics: ReadonlySet<string> | undefined): void {
    if (topics === undefined ? this.skipped.isEmpty : !this.skipped.includesAny(topics)) return
    // One report covers all that was skipped until now.
    this.skipped.clear()
    this.hasGap = true
    this.advance()
  }

  onProcesses(ids: readonly number[]): void {
    this.#group.onProcesses(this, ids)
    if (this.presence !== 'unlisted') return
    // The process reports that it has left the member. It still responds to what is sent now.
    this.presence = 'gone'
    this.#link?.flush()
    this.retire()
  }

  onOffer(link: OutboundLink, port: number, token: Uint8Array): void {
    const { member } = this.#group
    const onFailed = (): void => {
      this.#directRetryAt = this.#context.environment.now() + DIRECT_RETRY_MS
    }
    if (member !== undefined)
      this.#dialer.directPort.dial(link, member.address, port, token, onFailed).catch(onFailed)
  }

  onRetired(): void {
    if (this.#link !== undefined) this.#retired.push(this.#link)
    this.#startGrace()
    this.#unlink()
    this.advance()
  }

  onClosed(reason: string): void {
    const { environment, counters } = this.#context
    const now = environment.now()
    const isInGrace = this.#state.name === 'reconnecting' && now < this.#state.graceEndsAt
    this.#unlink()
    if (this.#group.member === undefined || this.#group.isStaging(this)) {
      this.#state = { name: 'idle' }
      return this.advance()
    }
    this.#retryAt =
      now + backoffDelay(this.#retries++, MIN_RETRY_MS, isInGrace ? MAX_GRACE_RETRY_MS : MAX_RETRY_MS)
    this.#context.wakeAt(this.#retryAt)
    if (isInGrace) return
    counters.add('links.broken')
    if (this.state !== 'unreachable') environment.probe(this.#group.name)
    this.#state = { name: 'unreachable', error: reason }
    if (this.presence === 'unlisted') this.presence = 'gone'
    for (const request of removeRequests(this.outbox)) request.fail('unreachable', reason)
    this.#group.onOutcome()
  }

  describe(): LinkInfo[] {
    const error = this.#state.name === 'unreachable' ? this.#state.error : undefined
    const info = (link: OutboundLink | undefined, state: LinkInfo['state']): LinkInfo => ({
      member: this.#group.name,
      direction: 'outbound',
      process: this.receiverId,
      state,
      path: link?.path ?? 'relayed',
      encrypted: link?.isEncrypted ?? false,
      topics: link?.topicCount ?? 0,
      queuedBytes: link === this.#link ? this.outbox.bytes : 0,
      pending: link?.requests.size ?? 0,
      sentBytes: link?.sentBytes ?? 0,
      receivedBytes: link?.receivedBytes ?? 0,
      error: state === 'retrying' ? error : undefined,
    })
    const infos = this.#retired.filter(({ isClosed }) => !isClosed).map((link) => info(link, 'closing'))
    const link = this.#link
    if (error !== undefined && this.presence !== 'gone' && this.#group.member !== undefined)
      infos.push(info(link, 'retrying'))
    else if (link?.state === 'connecting' || link?.state === 'open') infos.push(info(link, link.state))
    else if (link !== undefined) infos.push(info(link, 'closing'))
    return infos
  }

  /** A sender to a shared member stays linked to learn of its processes. */
  #needsLink(): boolean {
    if (this.outbox.bytes > 0 || this.hasGap || this.owesGoodbye || !this.skipped.isEmpty) return true
    return this.#group.isWatched || this.receiverId !== SOLE_PROCESS
  }

  /** Whether a frame for a process may be queued. Only a new link can show that the member has restarted. */
  #mayBe(processId: number): boolean {
    if (this.receiverId !== SOLE_PROCESS) return this.presence !== 'gone'
    if (this.#formerProcesses?.has(processId)) return false
    if (this.#link?.state === 'open' && processId !== this.processId) this.#link.retire()
    return true
  }

  #onProcess({ hello: { process: processId }, hasTopics }: OutboundLink): void {
    const others = this.outbox.remove((item) => item.process !== ANY_PROCESS && item.process !== processId)
    for (const item of others) {
      this.#formerProcesses ??= new BoundedSet(MAX_FORMER_PROCESSES)
      this.#formerProcesses.add(item.process)
      if (item instanceof Request) item.fail('not-alive')
    }
    this.#formerProcesses?.delete(processId)
    if (processId !== this.processId && !hasTopics) this.topics = undefined
    this.processId = processId
  }

  #skips({ topic }: Outgoing): boolean {
    if (this.#group.isLocal || this.topics?.has(topic)) return false
    this.skipped.add(topic)
    this.#silence.onRelied()
    return true
  }

  #dial(member: Member): void {
    const { hasDirectPort, now } = this.#context.environment
    const takesOffer = hasDirectPort && !this.#group.isLocal && now() >= this.#directRetryAt
    const link = new OutboundLink(this.#context, this, takesOffer)
    const state = this.#state
    this.#link = link
    this.#greeted = []
    this.#dialledAt = now()
    const isGraceOver = state.name === 'reconnecting' && this.#dialledAt >= state.graceEndsAt
    if (state.name === 'idle' || (isGraceOver && this.#retries === 0)) this.#state = { name: 'connecting' }
    if (this.#needsTopics || this.#group.isWatched || !this.skipped.isEmpty) link.watchTopics()
    if (!this.skipped.isEmpty) this.#silence.onRelied()
    this.#dialer.dial({
      link,
      member,
      process: this.receiverId,
      onGreeting: ({ isAccepted, processes }, isEncrypted) => {
        if (!isAccepted && this.state === 'connecting') this.#startGrace()
        // No handshake follows a refusal, so its list is only a hint: see `Processes.onListed()`.
        if (isAccepted && isEncrypted) this.#greeted = processes
        else this.#group.onProcesses(this, processes)
      },
    })
  }

  #startGrace(): void {
    this.#state = { name: 'reconnecting', graceEndsAt: this.#context.environment.now() + RECONNECT_GRACE_MS }
  }

  #unlink(): void {
    if (this.#link !== undefined) this.#dialer.finished(this.#link)
    this.#link = undefined
    this.#silence.reset()
    this.outbox.rewind()
  }

  #discard(): void {
    if (this.outbox.bytes === 0) return
    for (const item of this.outbox.remove(() => true)) {
      if (item instanceof Request) item.fail(this.#group.member === undefined ? 'not-alive' : 'unreachable')
      else {
        this.#context.counters.add('links.messages.dropped')
        this.hasGap = true
      }
    }
  }
}
