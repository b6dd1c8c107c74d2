/** Tells a drain whether the loops over `messages()` and `events()` still have work, and which have lost some. */
import type { MessageReader } from '../../util/async-queue.ts'

/** A drain stops waiting for an iterator without a `for await` loop that has yielded nothing for this long. */
const READER_TIMEOUT_MS = 2_000
/** No more of a turn counts toward that time, since a loop cannot read while the event loop is blocked. */
const MAX_COUNTED_TURN_MS = 250
/** Loops may delay the leave by this share of the deadline. Until the leave, publishers add work for all handlers. */
const BEFORE_LEAVE_SHARE = 1 / 4

interface Progress {
  /** Whether it has yielded anything during the drain. */
  hasRead: boolean
  yielded: number
  stillMs: number
  /** What `yielded` will be when it has read all that was unread at the first poll. */
  due?: number
}

export class ReaderWatch {
  readonly #list: () => Iterable<MessageReader>
  readonly #now: () => number
  /** It keeps an iterator that has ended, whose loop may still be handling the last message. */
  readonly #readers = new Map<MessageReader, Progress>()
  readonly #leavesAt: number
  #polledAt: number | undefined

  /** Create it when the drain begins. */
  constructor(list: () => Iterable<MessageReader>, now: () => number, deadlineMs: number) {
    this.#list = list
    this.#now = now
    this.#leavesAt = now() + BEFORE_LEAVE_SHARE * deadlineMs
    for (const reader of list())
      this.#readers.set(reader, { hasRead: false, yielded: reader.yielded, stillMs: 0 })
  }

  /**
   * Returns whether a loop is worth waiting for. Call it repeatedly: the timeout runs from the first call.
   * `present` is for the time before the leave, and ignores the messages that arrive after that call.
   */
  poll(messages: 'present' | 'all'): boolean {
    const now = this.#now()
    const elapsedMs = Math.min(MAX_COUNTED_TURN_MS, now - (this.#polledAt ?? now))
    this.#polledAt = now
    this.#addNewReaders()
    let isBusy = false
    for (const [reader, progress] of this.#readers) {
      const hasMoved = reader.yielded > progress.yielded
      progress.hasRead ||= hasMoved
      progress.yielded = reader.yielded
      const hasWork = reader.unread > 0 || (reader.isHandling && progress.hasRead)
      progress.stillMs = hasMoved || !hasWork || reader.hasLoop ? 0 : progress.stillMs + elapsedMs
      progress.due ??= reader.yielded + reader.unread
      const isAwaited = messages === 'all' || (reader.yielded <= progress.due && now < this.#leavesAt)
      isBusy ||= hasWork && isAwaited && progress.stillMs < READER_TIMEOUT_MS
    }
    return isBusy
  }

  /** The iterators that have unread messages, or whose loop is handling one. */
  get busy(): MessageReader[] {
    this.#addNewReaders()
    return this.#select(
      (reader, { hasRead, yielded }) =>
        reader.unread > 0 || (reader.isHandling && (hasRead || reader.yielded > yielded)),
    )
  }

  /**
   * The iterators whose `for await` loop is in its body. A drain does not wait for a last iteration that has begun
   * before it, since that iteration may be awaiting the drain.
   */
  get running(): MessageReader[] {
    return this.#select(({ hasLoop, isHandling }) => hasLoop && isHandling)
  }

  /** The iterators that have stopped with unread messages, or whose loop was left before it had read them. */
  get unfinished(): MessageReader[] {
    return this.#select(
      (reader, { stillMs }) => reader.hasDiscarded || (reader.unread > 0 && stillMs >= READER_TIMEOUT_MS),
    )
  }

  #addNewReaders(): void {
    for (const reader of this.#list())
      if (!this.#readers.has(reader)) this.#readers.set(reader, { hasRead: false, yielded: 0, stillMs: 0 })
  }

  #select(matches: (reader: MessageReader, progress: Progress) => boolean): MessageReader[] {
    return [...this.#readers].filter((entry) => matches(...entry)).map(([reader]) => reader)
  }
}
