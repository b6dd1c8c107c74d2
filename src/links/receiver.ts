/** The receiving half of links: subscriptions, and the links that other processes have dialled. */
import type { FromRelay } from '../actors/mail.ts'
import { InvalidArgument } from '../errors/errors.ts'
import { BoundedSet } from '../util/bounded-map.ts'
import { writeProcesses } from '../wire/messages/link-opener.ts'
import type { LinkContext } from './context.ts'
import { type InboundEvents, InboundLink } from './inbound-link.ts'
import { Inbox, Origin } from './inbox.ts'
import type { Link, Wire } from './link.ts'
import { checkTopic, FRAME, HANDSHAKE_TIMEOUT_TICKS, MAX_TOPICS } from './protocol.ts'
import type { LinkInfo, MessageHandler, Subscription } from './types.ts'

const READY_TIMEOUT_MS = 1_000
/** Links whose handshake is incomplete, per member and in all. The oldest one is closed for a new one. */
const MAX_HANDSHAKES = { member: 256, process: 2_048 } as const

const MAX_OVERDUE_SENDERS = 4_096

type Mail<Type> = Extract<FromRelay, { type: Type }>

export class Receiver implements InboundEvents {
  readonly inbox: Inbox
  readonly links = new Set<InboundLink>()
  readonly #context: LinkContext
  readonly #handlers = new Map<string, readonly MessageHandler[]>()
  /** The links that gossip relays, by stream. */
  readonly #relayed = new Map<number, InboundLink>()
  readonly #handshakes = new Set<InboundLink>()
  readonly #origins = new Map<string, Origin>()
  #lastSerial = 0
  #isRefusing = false
  /** The version of the subscriptions, and the `ready` promises that wait for a version. */
  #version = 0
  #nextReady: Promise<void> | undefined
  readonly #readies = new Map<number, () => void>()
  /** With `share`: senders that have links to other processes of the member, but not yet to this one. */
  #expected = new Set<number>()
  /** Senders that may have missed a subscription. Their next links are told. */
  readonly #overdue = new BoundedSet<number>(MAX_OVERDUE_SENDERS)

  constructor(context: LinkContext) {
    this.#context = context
    this.inbox = new Inbox(context, this.#handlers)
  }

  get isActive(): boolean {
    return this.#origins.size > 0
  }

  get relayedLinks(): number {
    return this.#relayed.size
  }

  isSubscribed(topic: string): boolean {
    return this.#handlers.has(topic)
  }

  subscribe(topic: string, handler: MessageHandler): Subscription {
    checkTopic('subscribe', topic)
    if (typeof handler !== 'function') throw new InvalidArgument('subscribe: the handler must be a function')
    const others = this.#handlers.get(topic) ?? []
    if (others.length === 0 && this.#handlers.size >= MAX_TOPICS)
      throw new InvalidArgument(`subscribe: a process can have at most ${MAX_TOPICS} topics`)
    const ready = this.#confirmSoon()
    for (const link of this.#handshakes) link.isOverdue = true
    this.#handlers.set(topic, [...others, handler])
    if (others.length === 0) this.#broadcast(FRAME.subscribe, 0, topic)
    let isClosed = false
    const close = (): void => {
      if (!isClosed) this.#unsubscribe(topic, handler)
      isClosed = true
    }
    return { ready, close }
  }

  receive(mail: Exclude<FromRelay, { type: 'link-retire' }>): void {
    if (mail.type === 'link-data') this.#relayed.get(mail.stream)?.read(mail.bytes)
    else if (mail.type === 'link-closed') this.#relayed.get(mail.stream)?.close('the link was closed')
    else if (mail.type === 'link-accepted') this.#acceptRelayed(mail)
    else this.#onProcesses(mail)
  }

  /** Connects a link of this process to itself, without a socket. */
  acceptLocal(outbound: Link): void {
    const inbound = this.#newLink(this.#context.environment.nodeName, 0)
    outbound.wire = wireTo(inbound)
    inbound.wire = wireTo(outbound)
    outbound.start('initiator')
    inbound.start('responder')
  }

  /** The actors have ended with their sockets. The next ones number their streams from the start. */
  closeRelayed(): void {
    for (const link of this.#relayed.values()) {
      link.wire = undefined
      link.close('the threads of the member were restarted')
    }
    this.#relayed.clear()
  }

  /** Retires the links of other processes, and closes new ones. */
  stopAccepting(): void {
    this.#isRefusing = true
    for (const link of this.#relayed.values()) link.retire()
  }

  membersChanged(): void {
    for (const link of this.links) this.#checkSender(link)
  }

  tick(): void {
    for (const link of this.#handshakes)
      if (++link.ticks > HANDSHAKE_TIMEOUT_TICKS) link.close('the handshake timed out')
    this.inbox.tick()
    const linked = new Set([...this.links].map(({ origin }) => origin))
    for (const [key, origin] of this.#origins)
      if (origin.lanes.size === 0 && !linked.has(origin)) this.#origins.delete(key)
  }

  close(): void {
    this.#isRefusing = true
    this.inbox.close()
    for (const link of this.links) {
      // Without the credit, the peer would take its last messages for lost.
      link.sendCredit()
      link.flush()
      link.close('the cluster was shut down')
    }
    for (const resolve of this.#readies.values()) resolve()
  }

  describe(): LinkInfo[] {
    return [...this.#relayed.values()].map((link) => ({
      member: link.origin.name,
      direction: 'inbound',
      process: 0,
      state: link.isRetiring ? 'closing' : link.confirmedVersion === undefined ? 'connecting' : 'open',
      encrypted: link.isEncrypted,
      topics: this.#handlers.size,
      queuedBytes: link.responses.bytes,
      pending: link.requests.size,
      sentBytes: link.sentBytes,
      receivedBytes: link.receivedBytes,
      error: undefined,
    }))
  }

  onConfirmed(link: InboundLink): void {
    this.#handshakes.delete(link)
    for (const [version, resolve] of this.#readies) if (this.#isConfirmed(version)) resolve()
  }

  onClosed(link: InboundLink): void {
    this.links.delete(link)
    const isBehind = this.#nextReady !== undefined || !hasConfirmed(link, this.#version)
    if (link.confirmedVersion === undefined ? link.isOverdue : isBehind) this.#overdue.add(link.origin.id)
    this.onConfirmed(link)
  }

  #unsubscribe(topic: string, handler: MessageHandler): void {
    const handlers = [...(this.#handlers.get(topic) ?? [])]
    handlers.splice(handlers.lastIndexOf(handler), 1)
    if (handlers.length > 0) this.#handlers.set(topic, handlers)
    else if (this.#handlers.delete(topic)) this.#broadcast(FRAME.unsubscribe, 0, topic)
  }

  /** All subscriptions of one turn are confirmed together. */
  #confirmSoon(): Promise<void> {
    if (this.links.size === 0 && this.#expected.size === 0) return Promise.resolve()
    this.#nextReady ??= new Promise((resolve) =>
      this.#context.environment.defer(() => this.#confirm(resolve)),
    )
    return this.#nextReady
  }

  #confirm(resolve: () => void): void {
    const { environment } = this.#context
    const version = ++this.#version
    this.#nextReady = undefined
    this.#broadcast(FRAME.topics, version)
    if (this.#isRefusing || this.#isConfirmed(version)) return resolve()
    const finish = (): void => {
      cancel()
      this.#readies.delete(version)
      resolve()
    }
    const expire = (): void => {
      // These publishers may still skip messages of the new topics. They report that as a gap.
      for (const link of this.links) if (!hasConfirmed(link, version)) link.send(FRAME.overdue)
      for (const sender of this.#expected) this.#overdue.add(sender)
      this.#expected.clear()
      finish()
    }
    const cancel = environment.timer(READY_TIMEOUT_MS, () => environment.defer(expire))
    this.#readies.set(version, finish)
  }

  #isConfirmed(version: number): boolean {
    for (const link of this.links) if (!hasConfirmed(link, version)) return false
    return this.#expected.size === 0
  }

  #broadcast(type: number, number: number, topic?: string, payload?: Uint8Array): void {
    for (const link of this.links) link.send(type, number, topic, payload)
  }

  #onProcesses({ processes, senders }: Mail<'link-processes'>): void {
    this.#broadcast(FRAME.processes, 0, '', writeProcesses(processes))
    if (senders === undefined) return
    // A new process can subscribe before this list arrives. Then `ready` has not waited for them.
    const isLate = this.#handlers.size > 0 && this.#lastSerial === 0
    if (isLate) for (const sender of senders) this.#overdue.add(sender)
    else this.#expected = new Set(senders)
  }

  #acceptRelayed({ stream, source, sender, secret, greeting }: Mail<'link-accepted'>): void {
    const { relay, nodeName } = this.#context.environment
    if (this.#isRefusing) return relay({ type: 'link-close', stream })
    this.#limitHandshakes(source)
    const link = this.#newLink(source, sender)
    this.#relayed.set(stream, link)
    link.wire = {
      write: (pieces, length) => {
        relay({ type: 'link-write', stream, bytes: Buffer.concat(pieces, length), read: link.receivedBytes })
        return true
      },
      destroy: () => {
        this.#relayed.delete(stream)
        relay({ type: 'link-close', stream })
      },
    }
    link.start('responder', secret && { secret, greeting, dialer: source, acceptor: nodeName })
    this.#expected.delete(sender)
    link.isOverdue = this.#overdue.delete(sender)
    if (link.isOverdue) link.send(FRAME.overdue)
  }

  #limitHandshakes(source: string): void {
    if (this.#handshakes.size < MAX_HANDSHAKES.member) return
    const all = [...this.#handshakes]
    const own = all.filter(({ origin }) => origin.name === source)
    if (own.length >= MAX_HANDSHAKES.member) own[0].close('too many handshakes')
    else if (all.length >= MAX_HANDSHAKES.process) all[0].close('too many handshakes')
  }

  #newLink(source: string, sender: number): InboundLink {
    const key = `${sender} ${source}`
    const origin = this.#origins.get(key) ?? new Origin(source, sender)
    const link = new InboundLink(this.#context, this.inbox, this, origin, ++this.#lastSerial)
    this.#origins.set(key, origin)
    this.links.add(link)
    this.#handshakes.add(link)
    this.#checkSender(link)
    this.#context.keepTicking()
    for (const topic of this.#handlers.keys()) link.send(FRAME.subscribe, 0, topic)
    link.send(FRAME.topics, this.#version)
    return link
  }

  /** A member that is listed as failed may dial again before this one has learned of its return. */
  #checkSender(link: InboundLink): void {
    const status = this.#context.environment.member(link.origin.name)?.status ?? 'failed'
    if (status === 'alive') link.wasAlive = true
    else if (status === 'failed' && link.wasAlive) link.close('the caller has failed')
  }
}

function wireTo(link: Link): Wire {
  return {
    write: (pieces, length) => {
      link.read(Buffer.concat(pieces, length))
      return true
    },
    destroy: () => link.close('the link was closed'),
  }
}

function hasConfirmed({ confirmedVersion = -1 }: InboundLink, version: number): boolean {
  return confirmedVersion >= version
}
