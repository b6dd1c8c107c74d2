/**
 * Another process, as this one sends to it: its queue, its topics, and the link to it. The opposite
 * direction has a separate link, so two processes that dial each other at once do not conflict.
 */
import type { Member } from '../mail/member.ts'
import { backoffDelay } from '../util/backoff.ts'
import { SOLE_PROCESS } from '../wire/messages/link-opener.ts'
import type { LinkContext } from './context.ts'
import type { Dialer } from './dialer.ts'
import { type LinkOwner, OutboundLink } from './outbound-link.ts'
import { Outbox, type Outgoing } from './outbox.ts'
import { HANDSHAKE_TIMEOUT_TICKS } from './protocol.ts'
import { Request, removeRequests } from './request.ts'
import { SILENT_TICKS, SilenceCheck } from './silence-check.ts'
import type { LinkInfo } from './types.ts'

const MIN_RETRY_MS = 50
const MAX_GRACE_RETRY_MS = 200
const MAX_RETRY_MS = 5_000
/** After a receiver has asked for a new link, failed dials do not fail requests for this long. */
const RECONNECT_GRACE_MS = 2_000

/** The member that a peer belongs to. */
export interface PeerGroup {
  readonly name: string
  /** Undefined unless the member is alive and supports links. */
  readonly member: Member | undefined
  /** Whether it is this process. Its messages need no filter, since its topics are never outdated. */
  readonly isLocal: boolean
  /** Whether frames may wait for a member that is not alive. */
  readonly isHolding: boolean
  /** `from` has learned which processes the member has. */
  onProcesses(from: Peer, ids: readonly number[]): void
  /** A link of a peer has opened or failed. */
  onOutcome(): void
}

export class Peer implements LinkOwner {
  readonly processId: number
  readonly outbox: Outbox
  hasGap = false
  /** A message was withheld because of the topics, so a late subscription may have missed it. */
  hasSkipped = false
  /**
   * `unlisted`: the shared member lacks this process, which may return. `gone`: it has not returned.
   * `staging`: the member has turned out to be shared, and the queue waits for its processes.
   */
  presence: 'listed' | 'unlisted' | 'gone' | 'staging' = 'listed'
  /** Why the last link has failed. Undefined once a link is open. */
  error: string | undefined
  /** As the last open link has reported them. */
  topics: ReadonlySet<string> | undefined
  readonly #context: LinkContext
  readonly #group: PeerGroup
  readonly #dialer: Dialer
  readonly #silence: SilenceCheck
  /** Ticks since a message was skipped for which the link has not been pinged. */
  #ticksSinceSkip: number | undefined
  #link: OutboundLink | undefined
  /** Links that only wait for responses. */
  #retired: OutboundLink[] = []
  /** Broadcasts go only to subscribers, and requests to a process of a share that subscribes. */
  #needsTopics: boolean
  /** The processes in a greeting that the handshake has yet to authenticate. */
  #greeted: readonly number[] = []
  #retryAt = 0
  #graceEndsAt = 0
  #retries = 0

  constructor(context: LinkContext, dialer: Dialer, group: PeerGroup, processId: number) {
    this.#context = context
    this.#dialer = dialer
    this.#group = group
    this.processId = processId
    this.#needsTopics = processId !== SOLE_PROCESS
    this.outbox = new Outbox(context.memory)
    this.#silence = new SilenceCheck(context, {
      dial: (link) => {
        const { member } = group
        if (member !== undefined)
          dialer.dial({ link, member, process: processId, onGreeting: () => undefined })
      },
      finished: (link) => dialer.finished(link),
    })
  }

  /** Whether it has skipped messages, and has no link that could have told it of a new subscription. */
  get mayHideGap(): boolean {
    return this.hasSkipped && this.#link?.state !== 'open'
  }

  /** Whether frames wait for a receiver that can be reached. */
  get isSending(): boolean {
    return this.error === undefined && this.outbox.bytes > 0
  }

  get hasLink(): boolean {
    return this.#link !== undefined || this.#retired.some(({ isClosed }) => !isClosed)
  }

  /** Whether the receiver has read everything, or cannot be reached. */
  get isFlushed(): boolean {
    return this.error !== undefined || (this.outbox.bytes === 0 && this.#link?.isDelivered !== false)
  }

  /** Queues a message if the peer subscribes to its topic, or might. Returns a promise if the queue is long. */
  publish(message: Outgoing, isFiltered = message.isBroadcast): Promise<void> | undefined {
    const link = this.#link
    if (isFiltered && !this.#group.isLocal) {
      this.#needsTopics = true
      link?.watchTopics()
    }
    if (isFiltered && link?.state === 'open' && link.hasTopics && this.#skips(message)) return undefined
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
    if (!this.outbox.hasRoomFor(request.topic)) return request.fail('full')
    request.outbox = this.outbox
    this.outbox.push(request)
    this.#retryAt = 0
    this.advance()
    if (this.#link?.state === 'connecting') this.#dialer.expedite(this.#link)
  }

  /** Sends what is queued, and dials if that needs a link. */
  advance(): void {
    if (this.#link !== undefined) {
      if (this.#link.state === 'open' && (this.outbox.bytes > 0 || this.hasGap)) this.#link.flushSoon()
      return
    }
    if (this.presence === 'staging') return
    const { member, isHolding } = this.#group
    if (this.presence === 'gone' || (member === undefined && !isHolding)) return this.#discard()
    // A publisher stays linked to learn of new topics, and so does any sender to a shared member.
    const needsLink =
      this.outbox.bytes > 0 || this.hasGap || this.hasSkipped || this.processId !== SOLE_PROCESS
    if (member === undefined || !needsLink) return
    if (this.#context.environment.now() >= this.#retryAt) this.#dial(member)
    else this.#context.wakeAt(this.#retryAt)
  }

  sync(): void {
    this.#link?.sync()
  }

  flush(): void {
    this.#link?.flush()
  }

  /** Writes what the window allows, and tells the receiver if messages remain. */
  flushLast(): void {
    this.flush()
    if (this.hasGap || [...this.outbox].some((item) => !(item instanceof Request))) this.#link?.reportLoss()
  }

  retire(): void {
    this.#link?.retire()
  }

  /** Closes all links. */
  disconnect(reason: string): void {
    for (const link of [...this.#retired, this.#link]) link?.close(reason)
    this.error = undefined
    this.#retryAt = this.#retries = 0
  }

  tick(): void {
    const link = this.#link
    this.outbox.tick()
    link?.tick()
    for (const retired of this.#retired) retired.tick()
    if (this.#retired.length > 0) this.#retired = this.#retired.filter(({ isClosed }) => !isClosed)
    if (link?.state === 'connecting' && ++link.ticks > HANDSHAKE_TIMEOUT_TICKS)
      link.close('the handshake timed out')
    else link?.sync()
    if (link !== undefined && link === this.#link && link.state !== 'connecting') this.#checkSilence(link)
  }

  /** Queues the messages of another process of the member, since this one was not known in time. */
  inherit(from: Peer): void {
    this.hasGap ||= from.hasGap
    for (const item of from.outbox) if (!(item instanceof Request)) this.publish(item)
  }

  onAuthenticated(): void {
    this.#group.onProcesses(this, this.#greeted)
    this.#greeted = []
  }

  onOpen(): void {
    this.error = undefined
    this.#graceEndsAt = this.#retries = 0
    if (this.#link !== undefined) this.#dialer.finished(this.#link)
    this.#group.onOutcome()
  }

  onTopics(topics: ReadonlySet<string>): void {
    const before = this.topics
    if (before !== undefined && [...topics].some((topic) => !before.has(topic))) this.onOverdue()
    this.topics = topics
    this.outbox.remove((item) => item.isBroadcast && this.#skips(item))
  }

  onOverdue(): void {
    this.hasGap ||= this.hasSkipped
    this.advance()
  }

  onProcesses(ids: readonly number[]): void {
    this.#group.onProcesses(this, ids)
    if (this.presence !== 'unlisted') return
    // The process reports that it has left the member. It still responds to what is sent now.
    this.presence = 'gone'
    this.flush()
    this.retire()
  }

  onRetired(): void {
    if (this.#link !== undefined) this.#retired.push(this.#link)
    this.#graceEndsAt = this.#context.environment.now() + RECONNECT_GRACE_MS
    this.#unlink()
    this.advance()
  }

  onClosed(reason: string): void {
    const { environment, counters } = this.#context
    const now = environment.now()
    const isInGrace = now < this.#graceEndsAt
    this.#unlink()
    if (this.#group.member === undefined || this.presence === 'staging') return this.advance()
    this.#retryAt =
      now + backoffDelay(this.#retries++, MIN_RETRY_MS, isInGrace ? MAX_GRACE_RETRY_MS : MAX_RETRY_MS)
    this.#context.wakeAt(this.#retryAt)
    if (isInGrace) return
    counters.add('links.broken')
    if (this.error === undefined) environment.probe(this.#group.name)
    this.error = reason
    if (this.presence === 'unlisted') this.presence = 'gone'
    for (const request of removeRequests(this.outbox)) request.fail('unreachable', reason)
    this.#group.onOutcome()
  }

  describe(): LinkInfo[] {
    const info = (link: OutboundLink | undefined, state: LinkInfo['state']): LinkInfo => ({
      member: this.#group.name,
      direction: 'outbound',
      process: this.processId,
      state,
      encrypted: link?.isEncrypted ?? false,
      topics: link?.topicCount ?? 0,
      queuedBytes: link === this.#link ? this.outbox.bytes : 0,
      pending: link?.requests.size ?? 0,
      sentBytes: link?.sentBytes ?? 0,
      receivedBytes: link?.receivedBytes ?? 0,
      error: state === 'retrying' ? this.error : undefined,
    })
    const infos = this.#retired.filter(({ isClosed }) => !isClosed).map((link) => info(link, 'closing'))
    const link = this.#link
    const isRetrying =
      this.error !== undefined && this.presence !== 'gone' && this.#group.member !== undefined
    if (isRetrying) infos.push(info(link, 'retrying'))
    else if (link?.state === 'connecting' || link?.state === 'open') infos.push(info(link, link.state))
    else if (link !== undefined) infos.push(info(link, 'closing'))
    return infos
  }

  #checkSilence(link: OutboundLink): void {
    if (this.#silence.tick(link)) return link.close('the connection has died')
    // Skipping a message relies on the link too, since a dead one reports no new topics.
    if (this.#ticksSinceSkip === undefined || ++this.#ticksSinceSkip < SILENT_TICKS) return
    this.#ticksSinceSkip = undefined
    link.ping()
  }

  #skips({ topic }: Outgoing): boolean {
    if (this.#group.isLocal || this.topics?.has(topic)) return false
    this.hasSkipped = true
    this.#ticksSinceSkip ??= 0
    return true
  }

  #dial(member: Member): void {
    const link = new OutboundLink(this.#context, this)
    this.#link = link
    this.#greeted = []
    if (this.#needsTopics || this.hasSkipped) link.watchTopics()
    this.#dialer.dial({
      link,
      member,
      process: this.processId,
      onGreeting: ({ isAccepted, processes }, isEncrypted) => {
        if (!isAccepted && this.#graceEndsAt === 0 && this.error === undefined)
          this.#graceEndsAt = this.#context.environment.now() + RECONNECT_GRACE_MS
        // No handshake follows a refusal, so its list is only a hint: see `Destination.onProcesses()`.
        if (isAccepted && isEncrypted) this.#greeted = processes
        else this.#group.onProcesses(this, processes)
      },
    })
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
