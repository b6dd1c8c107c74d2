/** The handlers of this process, and what the publishers know of them. */

import { InvalidArgument } from '../../errors/errors.ts'
import { BORROWS_PAYLOADS } from '../../mail/payload.ts'
import { assertKnownOptions, assertSignal } from '../../options/validation.ts'
import { onAbort } from '../../util/abort-signals.ts'
import { BoundedSet } from '../../util/bounded-map.ts'
import type { LinkContext, NewTopic } from '../context.ts'
import {
  encodeName,
  FRAME,
  type Frame,
  MAX_PEER_TOPICS,
  MAX_TOPICS,
  validateTopic,
} from '../frames/protocol.ts'
import { echoedSerial, FIRST_SERIAL } from '../frames/serial-numbers.ts'
import type { MessageHandler, SubjectFilter, SubscribeOptions, Subscription } from '../types.ts'
import type { MessageSink, Subscriber } from './call.ts'
import type { InboundLink } from './inbound-link.ts'
import type { HandlerTable } from './inbox.ts'
import { TopicAnnouncer } from './topic-announcer.ts'
import { type Entry, type Selection, TopicSubscribers } from './topic-subscribers.ts'

const READY_TIMEOUT_MS = 1_000
const MAX_OVERDUE_SENDERS = 4_096

/**
 * Marks a subscription of `handle()`, whose handler has its own queue for calls. Its calls normally
 * wait in the inbox instead, where their deadlines are known. They go to that queue only if they
 * would hold up messages for another subscription of the topic.
 */
export const OWN_QUEUE = Symbol('ownQueue')

/**
 * Marks a subscription whose handler passes each call on to one of many handlers of the application, which
 * it traces by itself. More of its calls may run at once, and an error with `REFUSAL_CODE` is no failure.
 */
export const DISPATCHER = Symbol('dispatcher')

class Topic extends TopicSubscribers {
  /** Shared by all subscriptions of the topic, since publishers learn only of topics. */
  ready = Promise.resolve()
  /** The value last announced. */
  isForMessagesOnly = false
  /** Whether it has only ever had one subscription, with `BORROWS_PAYLOADS`. */
  borrows = false
  hasWarnedOfResponders = false
}

interface Settings extends Selection {
  readonly concurrency: number
  readonly hasOwnQueue: boolean
  readonly isDispatcher?: boolean
  readonly borrows?: boolean
}

export class Subscriptions implements HandlerTable {
  readonly newTopics = new NewTopics()
  readonly #context: LinkContext
  readonly #onUnsubscribed: (topic: string, subscriber: Subscriber) => void
  readonly #topics = new Map<string, Topic>()
  /** The links whose senders skip the messages of topics that they have not been told of. */
  readonly #watchers = new Map<InboundLink, TopicAnnouncer>()
  /** The version of the subscriptions, and the `ready` promises that wait for a version. */
  #version = FIRST_SERIAL
  #nextReady: Promise<void> | undefined
  readonly #readies = new Map<number, () => void>()
  /**
   * With `share`: senders that have links to other processes of this member, and are expected to
   * dial this one. `ready` waits for them.
   */
  #expected = new Set<number>()
  /** Senders that may have missed a subscription. Their next links are told. */
  readonly #overdue = new BoundedSet<number>(MAX_OVERDUE_SENDERS)
  /**
   * Links that have let a `ready` promise time out, and have confirmed nothing since. Later
   * promises do not wait for them. Instead, each new topic comes with an `overdue` frame, which
   * makes the sender report what it has skipped.
   */
  readonly #silentLinks = new WeakSet<InboundLink>()
  /** The senders of those links. Their next links start as silent. */
  readonly #silentSenders = new BoundedSet<number>(MAX_OVERDUE_SENDERS)
  /** Removes the listeners of the subscriptions that have a signal. */
  readonly #ignoreSignals = new Set<() => void>()
  /** Whether any subscription has ever borrowed payloads. If not, each message saves a lookup. */
  #hasBorrowed = false
  #lastOrder = 0
  #isEnding = false

  constructor(context: LinkContext, onUnsubscribed: (topic: string, subscriber: Subscriber) => void) {
    this.#context = context
    this.#onUnsubscribed = onUnsubscribed
  }

  get size(): number {
    return this.#topics.size
  }

  has(topic: string): boolean {
    return this.#topics.has(topic)
  }

  countOf(topic: string): number {
    return this.#topics.get(topic)?.size ?? 0
  }

  takesRequests(topic: string): boolean {
    return this.#topics.get(topic)?.takesRequests ?? false
  }

  subscribersOf({ type, topic: name, subject }: Frame): readonly Subscriber[] | undefined {
    const topic = this.#topics.get(name)
    if (type !== FRAME.request) return topic?.forMessage(subject)
    // Only a request shows the mistake, since a published message goes to all handlers.
    if (topic?.hasSeveralResponders && !topic.hasWarnedOfResponders) {
      topic.hasWarnedOfResponders = true
      this.#context.environment.handlersCompete(name)
    }
    return topic?.forRequest
  }

  hasDispatcher(topic: string): boolean {
    return this.#topics.get(topic)?.forRequest?.[0].isDispatcher ?? false
  }

  borrows(topic: string): boolean {
    return this.#hasBorrowed && this.#topics.get(topic)?.borrows === true
  }

  *subscribers(): Iterable<Subscriber> {
    for (const topic of this.#topics.values()) yield* topic
  }

  /** The subscription that handles the requests of each topic. */
  *responders(): Iterable<readonly [string, Subscriber]> {
    for (const [name, { forRequest }] of this.#topics) if (forRequest) yield [name, forRequest[0]]
  }

  add(name: string, handler: MessageHandler, options: SubscribeOptions = {}): Subscription {
    validateTopic('subscribe', name)
    if (typeof handler !== 'function') throw new InvalidArgument('subscribe: the handler must be a function')
    assertKnownOptions('subscribe', options, ['signal', 'concurrency', 'subject', 'prefix'])
    const { signal, concurrency = Number.POSITIVE_INFINITY } = options
    if (concurrency !== Number.POSITIVE_INFINITY && !(Number.isInteger(concurrency) && concurrency >= 1))
      throw new InvalidArgument('subscribe: concurrency must be an integer of at least 1, or Infinity')
    assertSignal('subscribe', signal)
    const { subject, prefix } = validateFilter('subscribe', options)
    if (signal?.aborted) return subscriptionOf(Promise.resolve(), () => undefined)
    const settings = {
      subject,
      prefix,
      concurrency,
      hasOwnQueue: OWN_QUEUE in options,
      isDispatcher: DISPATCHER in options,
      borrows: BORROWS_PAYLOADS in options,
    }
    const subscription = this.#add('subscribe', name, handler, settings)
    if (signal === undefined) return subscription
    const close = (): void => {
      ignoreSignal()
      this.#ignoreSignals.delete(ignoreSignal)
      subscription.close()
    }
    const ignoreSignal = onAbort(signal, close)
    this.#ignoreSignals.add(ignoreSignal)
    return subscriptionOf(subscription.ready, close)
  }

  /** Subscribes an iterator, which gets no requests. */
  addIterator(name: string, sink: MessageSink, filter: SubjectFilter): Subscription {
    validateTopic('messages', name)
    const settings = { concurrency: Number.POSITIVE_INFINITY, hasOwnQueue: false }
    return this.#add('messages', name, sink, { ...validateFilter('messages', filter), ...settings })
  }

  /** The topics after an `order` that the sender of these links has asked for, but has not confirmed. */
  unconfirmedBy(links: Iterable<InboundLink>, after: number): readonly NewTopic[] {
    let known = Number.POSITIVE_INFINITY
    for (const { announcer, confirmedVersion } of links)
      if (announcer !== undefined) known = Math.min(known, confirmedVersion ?? announcer.firstVersion)
    return this.newTopics.after(after, known)
  }

  /** These senders will dial this new process of a share. `isFirst`: no link has been accepted yet. */
  expect(senders: readonly number[], isFirst: boolean): void {
    // If this process subscribed before the list arrived, `ready` has not waited for these senders,
    // so they are overdue.
    const isLate = this.#topics.size > 0 && isFirst
    const isAwaited = (sender: number) => !this.#silentSenders.has(sender)
    for (const sender of senders) if (!isAwaited(sender)) this.#overdue.add(sender)
    if (isLate) for (const sender of senders) this.#overdue.add(sender)
    else this.#expected = new Set(senders.filter(isAwaited))
  }

  onWatch(link: InboundLink): void {
    if (link.announcer !== undefined) return
    link.announcer = new TopicAnnouncer(this.#topics, this.#version)
    this.#watchers.set(link, link.announcer)
    this.#expected.delete(link.origin.id)
    if (this.#silentSenders.has(link.origin.id)) this.#silentLinks.add(link)
    link.isOverdue = this.#overdue.delete(link.origin.id)
    if (link.isOverdue) link.announcer.reportOverdue()
    link.flushSoon()
  }

  onConfirmed(link: InboundLink, echo: number): void {
    const version = echoedSerial(echo, this.#version)
    if (version === undefined) return link.onViolation('the peer has confirmed an unknown version')
    link.confirmedVersion = version
    this.#silentLinks.delete(link)
    this.#silentSenders.delete(link.origin.id)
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
    for (const ignoreSignal of this.#ignoreSignals) ignoreSignal()
    for (const resolve of this.#readies.values()) resolve()
  }

  #add(call: string, name: string, handler: Subscriber['handler'], settings: Settings): Subscription {
    const known = this.#topics.get(name)
    if (known === undefined && this.#topics.size >= MAX_TOPICS)
      throw new InvalidArgument(`${call}: a process can have at most ${MAX_TOPICS} topics`)
    const topic = known ?? new Topic()
    const { concurrency, hasOwnQueue, isDispatcher = false, subject, prefix } = settings
    const order = ++this.#lastOrder
    // A spread would put the later fields into a second object.
    const entry: Entry = {
      handler,
      load: undefined,
      concurrency,
      hasOwnQueue,
      isDispatcher,
      isClosed: false,
      order,
      subject,
      prefix,
    }
    topic.set(entry, true)
    topic.borrows = known === undefined && settings.borrows === true
    this.#hasBorrowed ||= topic.borrows
    this.#topics.set(name, topic)
    this.#onChanged(name, topic, known === undefined)
    // The list of expected senders may have arrived since the topic's first subscription, so wait
    // for them now.
    if (this.#expected.size > 0) topic.ready = this.#confirmSoon()
    return subscriptionOf(topic.ready, () => {
      if (entry.isClosed) return
      entry.isClosed = true
      topic.set(entry, false)
      this.#onUnsubscribed(name, entry)
      if (topic.size > 0) return this.#onChanged(name, topic, false)
      this.#topics.delete(name)
      this.newTopics.delete(name)
      this.#announce(name, false)
    })
  }

  #onChanged(name: string, topic: Topic, isNew: boolean): void {
    const isForMessagesOnly = !topic.takesRequests
    if (!isNew && isForMessagesOnly === topic.isForMessagesOnly) return
    topic.isForMessagesOnly = isForMessagesOnly
    topic.ready = this.#confirmSoon()
    // Without a pending version, no link watches the topics. Later links get this one in their initial list.
    if (this.#nextReady !== undefined) this.newTopics.add(name, this.#version + 1, isForMessagesOnly)
    if (isNew) return this.#announce(name, true)
    for (const [link, announcer] of this.#watchers) {
      announcer.update(name)
      link.flushSoon()
    }
  }

  #announce(topic: string, isSubscribed: boolean): void {
    this.#context.topicsChanged(topic)
    for (const [link, announcer] of this.#watchers) {
      announcer.change(topic, isSubscribed)
      if (isSubscribed && link.confirmedVersion === undefined) link.isOverdue = true
      // Sent together with the topic, so that the sender reports its gap before the topic's next message.
      if (isSubscribed && this.#silentLinks.has(link)) announcer.reportOverdue()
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
      if (!this.#readies.has(version)) return
      this.#reportOverdue(version)
      finish()
      this.#resolveConfirmed()
    }
    const cancel = environment.timer(READY_TIMEOUT_MS, () => environment.defer(expire))
    this.#readies.set(version, finish)
  }

  /** The publishers that have not confirmed may still skip messages of the new topics. They report a gap. */
  #reportOverdue(version: number): void {
    for (const [link, announcer] of this.#watchers) {
      if (!this.#awaits(link, version)) continue
      this.#silentLinks.add(link)
      this.#silentSenders.add(link.origin.id)
      announcer.reportOverdue()
      link.flushSoon()
    }
    for (const sender of this.#expected) {
      this.#overdue.add(sender)
      this.#silentSenders.add(sender)
    }
    this.#expected.clear()
  }

  #resolveConfirmed(): void {
    for (const [version, resolve] of this.#readies) {
      if (!this.#isConfirmed(version)) return
      resolve()
    }
  }

  #isConfirmed(version: number): boolean {
    for (const link of this.#watchers.keys()) if (this.#awaits(link, version)) return false
    return this.#expected.size === 0
  }

  #awaits(link: InboundLink, version: number): boolean {
    return !hasConfirmed(link, version) && !this.#silentLinks.has(link)
  }
}

function validateFilter(call: string, { subject, prefix }: SubjectFilter): Selection {
  if (subject !== undefined && prefix !== undefined)
    throw new InvalidArgument(`${call}: give a subject or a prefix, not both`)
  if (subject !== undefined) encodeName(call, 'subject', subject)
  if (prefix !== undefined) encodeName(call, 'prefix', prefix)
  return { subject, prefix }
}

function subscriptionOf(ready: Promise<void>, close: () => void): Subscription {
  return { ready, close, [Symbol.dispose]: close }
}

function hasConfirmed({ confirmedVersion = -1 }: InboundLink, version: number): boolean {
  return confirmedVersion >= version
}

const NONE: readonly NewTopic[] = []

/** The topics of this process in the order of their subscription, to find those that a peer may not know yet. */
class NewTopics {
  /** The `order` of the last one that was added. */
  newest = 0
  readonly #current = new Map<string, NewTopic>()
  /** Oldest first. Removed and replaced entries stay in the array until they are the majority. */
  #all: NewTopic[] = []

  add(name: string, version: number, isForMessagesOnly: boolean): void {
    const topic = { name, order: ++this.newest, version, isForMessagesOnly }
    this.#current.set(name, topic)
    if (this.#all.push(topic) > 2 * this.#current.size) this.#compact()
  }

  delete(name: string): void {
    if (this.#current.delete(name) && this.#all.length > 2 * this.#current.size) this.#compact()
  }

  /** The topics that are newer than both `order` and `version`, oldest first. */
  after(order: number, version: number): readonly NewTopic[] {
    let first = this.#all.length
    while (first > 0 && this.#all[first - 1].order > order && this.#all[first - 1].version > version) first--
    return first === this.#all.length ? NONE : this.#all.slice(first).filter(this.#isCurrent)
  }

  #compact(): void {
    this.#all = this.#all.filter(this.#isCurrent)
  }

  readonly #isCurrent = (topic: NewTopic): boolean => this.#current.get(topic.name) === topic
}
