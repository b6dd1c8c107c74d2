/**
 * Tells the peer of one link which topics this process subscribes to. Frames are made when the window
 * has room for them, so a peer that does not read costs neither a copy of all topics nor their history.
 */
import type { Batch } from '../connection/outbox.ts'
import { FRAME } from '../frames/protocol.ts'
import { serialOnWire } from '../frames/serial-numbers.ts'

export class TopicAnnouncer {
  /** The topics that were not sent yet. The iterator of a Map also visits those that are added later. */
  #unsent: Iterator<string> | undefined
  /** Whether each changed topic is subscribed to. A change that is undone before it is sent disappears. */
  readonly #changes = new Map<string, boolean>()
  #version: number | undefined
  #isOverdue = false
  #overdueFrames = 0
  /** The peer may never see a topic that became ready: it predates the link, or has been undone. */
  #hidesTopic = true
  #check = 0

  constructor(topics: ReadonlyMap<string, unknown>, version: number) {
    this.#unsent = topics.keys()
    this.#version = version
  }

  get pendingChanges(): number {
    return this.#changes.size
  }

  change(topic: string, isSubscribed: boolean): void {
    if (this.#changes.delete(topic)) {
      this.#hidesTopic = true
      return
    }
    if (!isSubscribed || this.#unsent === undefined) this.#changes.set(topic, isSubscribed)
  }

  /** Asks the peer to confirm the subscriptions up to this version. */
  askToConfirm(version: number): void {
    this.#version = version
  }

  check(number: number): void {
    this.#check = number
  }

  reportOverdue(): void {
    this.#isOverdue = true
  }

  /** Whether a peer that has read so many `overdue` frames has yet to read one. */
  hasOverdueAfter(readFrames: number): boolean {
    return this.#isOverdue || readFrames < this.#overdueFrames
  }

  fill(batch: Batch): void {
    for (const [topic, isSubscribed] of this.#changes) {
      if (batch.isFull) return
      this.#changes.delete(topic)
      batch.addControl(isSubscribed ? FRAME.subscribe : FRAME.unsubscribe, 0, topic)
    }
    while (this.#unsent !== undefined) {
      if (batch.isFull) return
      const next = this.#unsent.next()
      if (next.done) this.#unsent = undefined
      else batch.addControl(FRAME.subscribe, 0, next.value)
    }
    // These frames refer to all subscriptions before them.
    if (this.#version !== undefined) batch.addControl(FRAME.topics, serialOnWire(this.#version))
    if (this.#isOverdue) batch.addControl(FRAME.overdue, this.#hidesTopic ? 0 : 1)
    if (this.#check > 0) batch.addControl(FRAME.checked, this.#check)
    if (this.#isOverdue) this.#overdueFrames += 1
    this.#version = undefined
    this.#isOverdue = this.#hidesTopic = false
    this.#check = 0
  }
}
