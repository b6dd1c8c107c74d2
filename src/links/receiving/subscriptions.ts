/** The handlers of this process, and what the publishers know of them. */

import { InvalidArgument } from '../../errors/errors.ts'
import { assertKnownOptions, assertSignal } from '../../options/checks.ts'
import { onAbort } from '../../util/abort-signals.ts'
import { BoundedSet } from '../../util/bounded-map.ts'
import type { LinkContext } from '../context.ts'
import { checkTopic, MAX_PEER_TOPICS, MAX_TOPICS } from '../frames/protocol.ts'
import type { MessageHandler, SubscribeOptions, Subscription } from '../types.ts'
import type { InboundLink } from './inbound-link.ts'
import type { HandlerTable } from './inbox.ts'
import { TopicAnnouncer } from './topic-announcer.ts'

const READY_TIMEOUT_MS = 1_000
const MAX_OVERDUE_SENDERS = 4_096

interface Topic {
  /** An object for each subscription, since one function can subscribe twice. */
  readonly entries: Set<{ readonly handler: MessageHandler; readonly ignoreSignal: (() => void) | undefined }>
  /** Made when a message needs it, so that a change does not copy all handlers. */
  handlers: readonly MessageHandler[] | undefined
}

export class Subscriptions implements HandlerTable {
  readonly #context: LinkContext
  readonly #topics = new Map<string, Topic>()
  /** The links whose senders skip the messages of topics that they have not been told of. */
  readonly #watchers = new Map<InboundLink, TopicAnnouncer>()
  /** The version of the subscriptions, and the `ready` promises that wait for a version. */
  #version = 0
  #nextReady: Promise<void> | undefined
  readonly #readies = new Map<number, () => void>()
  /** With `share`: senders that have links to other processes of the member, but not yet to this one. */
  #expected = new Set<number>()
  /** Senders that may have missed a subscription. Their next links are told. */
  readonly #overdue = new BoundedSet<number>(MAX_OVERDUE_SENDERS)
  #isEnding = false

  constructor(context: LinkContext) {
    this.#context = context
  }

  get size(): number {
    return this.#topics.size
  }

  has(topic: string): boolean {
    return this.#topics.has(topic)
  }

  handlersOf(name: string): readonly MessageHandler[] | undefined {
    const topic = this.#topics.get(name)
    if (topic !== undefined) topic.handlers ??= Array.from(topic.entries, ({ handler }) => handler)
    return topic?.handlers
  }

  add(name: string, handler: MessageHandler, options: SubscribeOptions = {}): Subscription {
    checkTopic('subscribe', name)
    if (typeof handler !== 'function') throw new InvalidArgument('subscribe: the handler must be a function')
    assertKnownOptions('subscribe', options, ['signal'])
    const { signal } = options
    assertSignal('subscribe', signal)
    if (signal?.aborted) return subscriptionOf(Promise.resolve(), () => undefined)
    const topic = this.#topics.get(name) ?? { entries: new Set(), handlers: undefined }
    if (topic.entries.size === 0 && this.#topics.size >= MAX_TOPICS)
      throw new InvalidArgument(`subscribe: a process can have at most ${MAX_TOPICS} topics`)
    const ready = this.#confirmSoon()
    const entry = { handler, ignoreSignal: signal && onAbort(signal, () => close()) }
    topic.entries.add(entry)
    topic.handlers = undefined
    this.#topics.set(name, topic)
    if (topic.entries.size === 1) this.#announce(name, true)
    const close = (): void => {
      if (!topic.entries.delete(entry)) return
      entry.ignoreSignal?.()
      topic.handlers = undefined
      if (topic.entries.size > 0) return
      this.#topics.delete(name)
      this.#announce(name, false)
    }
    return subscriptionOf(ready, close)
  }

  /** These senders will dial this new process of a share. `isFirst`: no link has been accepted yet. */
  expect(senders: readonly number[], isFirst: boolean): void {
    // A new process can subscribe before this list arrives. Then `ready` has not waited for them.
    const isLate = this.#topics.size > 0 && isFirst
    if (isLate) for (const sender of senders) this.#overdue.add(sender)
    else this.#expected = new Set(senders)
  }

  onWatch(link: InboundLink): void {
    if (link.announcer !== undefined) return
    link.announcer = new TopicAnnouncer(this.#topics, this.#version)
    this.#watchers.set(link, link.announcer)
    this.#expected.delete(link.origin.id)
    link.isOverdue = this.#overdue.delete(link.origin.id)
    if (link.isOverdue) link.announcer.reportOverdue()
    link.flushSoon()
  }

  onConfirmed(link: InboundLink, version: number): void {
    if (version > this.#version) return link.onViolation('the peer has confirmed an unknown version')
    link.confirmedVersion = version
    this.#resolveConfirmed()
  }

  onClosed(link: InboundLink): void {
    if (!this.#watchers.delete(link)) return
    const isBehind = this.#nextReady !== undefined || !hasConfirmed(link, this.#version)
    if (link.confirmedVersion === undefined ? link.isOverdue : isBehind) this.#overdue.add(link.origin.id)
    this.#resolveConfirmed()
  }

  /** The process accepts no more links, so later subscriptions do not wait for publishers. */
  stopWaiting(): void {
    this.#isEnding = true
  }

  close(): void {
    this.stopWaiting()
    for (const { entries } of this.#topics.values()) for (const entry of entries) entry.ignoreSignal?.()
    for (const resolve of this.#readies.values()) resolve()
  }

  #announce(topic: string, isSubscribed: boolean): void {
    this.#context.topicsChanged(topic)
    for (const [link, announcer] of this.#watchers) {
      announcer.change(topic, isSubscribed)
      if (isSubscribed && link.confirmedVersion === undefined) link.isOverdue = true
      if (announcer.pendingChanges > MAX_PEER_TOPICS) link.close('the peer does not read')
      else link.flushSoon()
    }
  }

  /** All subscriptions of one turn are confirmed together. */
  #confirmSoon(): Promise<void> {
    if (this.#watchers.size === 0 && this.#expected.size === 0) return Promise.resolve()
    this.#nextReady ??= new Promise((resolve) =>
      this.#context.environment.defer(() => this.#confirm(resolve)),
    )
    return this.#nextReady
  }

  #confirm(resolve: () => void): void {
    const { environment } = this.#context
    const version = ++this.#version
    this.#nextReady = undefined
    for (const [link, announcer] of this.#watchers) {
      announcer.askToConfirm(version)
      link.flushSoon()
    }
    if (this.#isEnding || this.#isConfirmed(version)) return resolve()
    const finish = (): void => {
      cancel()
      this.#readies.delete(version)
      resolve()
    }
    const expire = (): void => {
      this.#reportOverdue(version)
      finish()
    }
    const cancel = environment.timer(READY_TIMEOUT_MS, () => environment.defer(expire))
    this.#readies.set(version, finish)
  }

  /** The publishers that have not confirmed may still skip messages of the new topics. They report a gap. */
  #reportOverdue(version: number): void {
    for (const [link, announcer] of this.#watchers) {
      if (hasConfirmed(link, version)) continue
      announcer.reportOverdue()
      link.flushSoon()
    }
    for (const sender of this.#expected) this.#overdue.add(sender)
    this.#expected.clear()
  }

  #resolveConfirmed(): void {
    for (const [version, resolve] of this.#readies) {
      if (!this.#isConfirmed(version)) return
      resolve()
    }
  }

  #isConfirmed(version: number): boolean {
    for (const link of this.#watchers.keys()) if (!hasConfirmed(link, version)) return false
    return this.#expected.size === 0
  }
}

function subscriptionOf(ready: Promise<void>, close: () => void): Subscription {
  return { ready, close, [Symbol.dispose]: close }
}

function hasConfirmed({ confirmedVersion = -1 }: InboundLink, version: number): boolean {
  return confirmedVersion >= version
}
