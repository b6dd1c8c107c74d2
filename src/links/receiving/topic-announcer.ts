/**
 * Tells the peer of one link which topics this process subscribes to. Frames are made when the window
 * has room for them, so a peer that does not read costs neither a copy of all topics nor their history.
 */
import type { Batch } from '../connection/outbox.ts'
import { FRAME, MESSAGES_ONLY } from '../frames/protocol.ts'
import { isSerialReached, serialOnWire } from '../frames/serial-numbers.ts'

type Topics = ReadonlyMap<string, { readonly isForMessagesOnly: boolean }>

export class TopicAnnouncer {
  /** The version that the first list of topics includes. */
  readonly firstVersion: number
  readonly #topics: Topics
  /** The topics that were not sent yet. The iterator of a Map also visits those that are added later. */
  #unsent: Iterator<string> | undefined
  /** Whether each changed topic is subscribed to. A change that is undone before it is sent disappears. */
  readonly #changes = new Map<string, boolean>()
  /** Topics that the peer knows, but whose `isForMessagesOnly` may have changed. */
  readonly #updates = new Set<string>()
  #version: number | undefined
  #isOverdue = false
  #overdueFrames = 0
  /**
   * Whether an overdue subscription may be missing from the peer's list of topics, because it
   * predates this link or was removed before it was sent.
   */
  #hidesTopic = true
  #sync = 0

  constructor(topics: Topics, version: number) {
    this.#topics = topics
    this.firstVersion = version
    this.#unsent = topics.keys()
    this.#version = version
  }

  get pendingChanges(): number {
    return this.#changes.size
  }

  change(topic: string, isSubscribed: boolean): void {
    this.#updates.delete(topic)
    if (this.#changes.delete(topic)) {
      if (isSubscribed) this.update(topic)
      this.#hidesTopic = true
      return
    }
    if (!isSubscribed || this.#unsent === undefined) this.#changes.set(topic, isSubscribed)
  }

  update(topic: string): void {
    this.#updates.add(topic)
  }

  /** Asks the peer to confirm the subscriptions up to this version. */
  askToConfirm(version: number): void {
    this.#version = version
  }

  onSync(number: number): void {
    this.#sync = number
  }

  reportOverdue(): void {
    this.#isOverdue = true
  }

  /** Whether a peer that has read so many `overdue` frames has yet to read one. */
  hasOverdueAfter(readFrames: number): boolean {
    return this.#isOverdue || !isSerialReached(this.#overdueFrames, readFrames)
  }

  fill(batch: Batch): void {
    const hasTopics = this.#changes.size + this.#updates.size > 0 || this.#unsent !== undefined
    if (hasTopics && !this.#addTopics(batch)) return
    // These frames come last, since they refer to all subscriptions that were sent before them.
    if (this.#version !== undefined) batch.addControl(FRAME.topics, serialOnWire(this.#version))
    if (this.#isOverdue) batch.addControl(FRAME.overdue, this.#hidesTopic ? 0 : 1)
    if (this.#sync > 0) batch.addControl(FRAME.checked, this.#sync)
    if (this.#isOverdue) this.#overdueFrames += 1
    this.#version = undefined
    this.#isOverdue = this.#hidesTopic = false
    this.#sync = 0
  }

  /** Returns whether all of them have fitted. */
  #addTopics(batch: Batch): boolean {
    for (const [topic, isSubscribed] of this.#changes) {
      if (batch.isFull) return false
      this.#changes.delete(topic)
      if (isSubscribed) this.#add(topic, batch)
      else batch.addControl(FRAME.unsubscribe, 0, topic)
    }
    for (const topic of this.#updates) {
      if (batch.isFull) return false
      this.#add(topic, batch)
    }
    while (this.#unsent !== undefined) {
      if (batch.isFull) return false
      const next = this.#unsent.next()
      if (next.done) this.#unsent = undefined
      else this.#add(next.value, batch)
    }
    return true
  }

  #add(topic: string, batch: Batch): void {
    this.#updates.delete(topic)
    batch.addControl(FRAME.subscribe, this.#topics.get(topic)?.isForMessagesOnly ? MESSAGES_ONLY : 0, topic)
  }
}
