/** The types that applications see of links. */
import type { Payload } from '../mail/payload.ts'

export type MessageHeaders = Readonly<Record<string, string | undefined>>

/** A process of a member. `request()` and `publish()` accept it as their target. */
export interface Subscriber {
  readonly name: string
  /** Its `processId`. */
  readonly process: number
}

/** Sorted by name. The subscribers of members that cannot be reached come last. */
export interface Subscribers extends Array<Subscriber> {
  /** The live members whose subscriptions are unknown or may be outdated. If empty, the list is complete. */
  readonly unreachable: readonly string[]
}

/**
 * A member, or one of its processes.
 *
 * To call back the process that sent you a message, pass `{ name: message.source, process: message.process
 * }`. If that process has exited, the request fails with `not-alive`, even if the member has restarted.
 */
export interface RequestTarget {
  readonly name: string
  /** Without it, or with 0, any process of the member. */
  readonly process?: number | undefined
}

/**
 * A published message or a request, as its handler receives it.
 *
 * Prefer `text()` and `json()` to `payload`, since text of up to 4 KiB then needs no buffer of its own.
 * `text()` keeps a leading byte order mark, and `json()` ignores it.
 */
export interface Message extends Payload {
  readonly topic: string
  /** What its publisher has set. A request has none. */
  readonly subject?: string | undefined
  /** The name of the member that sent it. */
  readonly source: string
  /** The `processId` of the process that sent it. */
  readonly process: number
  /** Frozen, and without a prototype, so every name is data. Empty if the sender has set none. */
  readonly headers: MessageHeaders
  /** Whether the sender waits for the return value of the handler. */
  readonly isRequest: boolean
  /**
   * Aborts when the caller of a request times out, aborts or fails, or when the link closes. It
   * never aborts for a published message.
   */
  readonly signal: AbortSignal
}

/**
 * The return value is the response to a request: a `Sendable` or nothing, or a promise of
 * these. For a caller with `stream: true`, it can be an async iterable of them.
 * A `Reply` or a `ReplyStream` that the handler has received is passed on.
 * For a published message, a returned promise only counts for backpressure and `drain()`.
 */
export type MessageHandler = (message: Message) => unknown

export interface Subscription {
  /**
   * Resolves when the members that publish to this one have learned of the subscription, or after
   * a second. Messages published after that are delivered, or reported by `messages-lost`.
   */
  readonly ready: Promise<void>
  /**
   * Removes the handler. Running calls continue. Messages that have not reached it are dropped, even if
   * their `publish()` was awaited. `messages-lost` reports that only if the handler had fallen behind.
   */
  close(): void
  /** Calls `close()` at the end of a `using` block. */
  [Symbol.dispose](): void
}

/** Selects published messages within a topic. With either option, a subscription gets no requests. */
export interface SubjectFilter {
  /** Only the messages with this subject. */
  subject?: string | undefined
  /** Only the messages whose subject starts with this. There are no wildcards. */
  prefix?: string | undefined
}

export interface MessagesOptions extends SubjectFilter {
  /** Ends the iteration. */
  signal?: AbortSignal | undefined
  /**
   * With more unread messages, the iterator yields these and then throws SubscriptionOverflow.
   * @default 4,096
   */
  buffer?: number | undefined
}

/** The published messages of a topic, from the call of `messages()` on. */
export interface Messages<Item = Message> extends AsyncIterableIterator<Item> {
  /** As `ready` of a subscription. */
  readonly ready: Promise<void>
  /** Unsubscribes, discards the unread messages, and ends a pending `next()`. */
  return(): Promise<IteratorResult<Item>>
  /** Calls `return()` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>
}

export interface SubscribeOptions extends SubjectFilter {
  /** Closes the subscription when it aborts, or at once if it already has. */
  signal?: AbortSignal | undefined
  /**
   * The most calls of the handler whose promises are pending, for all senders together. Further
   * messages and requests of the topic wait. With 1, each call ends before the next one starts.
   */
  concurrency?: number | undefined
}

export interface RequestOptions {
  /**
   * The time limit in milliseconds. A receiver that cannot respond in time refuses with `full`.
   * @default 5,000
   */
  timeout?: number | undefined
  /** Cancels the request, which then rejects with the signal's reason. */
  signal?: AbortSignal | undefined
  /**
   * For a member with the option `share`: requests with the same key go to the same process.
   * Default: round-robin.
   */
  key?: string | undefined
  /** Up to 8 KiB as JSON. Undefined values are left out. */
  headers?: MessageHeaders | undefined
}

/** The response to a request. If the handler returned null, the payload is empty and `json()` returns null. */
export interface Reply extends Payload {
  /** The name of the member that responded. */
  readonly from: string
}

/** The option of `request()`, `requestOwner()` and `requestAny()` for a response in parts. */
export interface StreamOption<Stream = true> {
  /**
   * The call resolves with a `ReplyStream` at the first part. An explicit `timeout` covers the whole
   * stream. Without one, the first part must arrive within 5 s, and the stream may then last any time.
   */
  stream: Stream
}

/**
 * The items of the async iterable that a handler has returned, once and in order. A loop ends normally only
 * if the stream is complete. After a failure, it yields what has arrived, and throws RequestFailed. After an
 * abort, the next read throws the signal's reason. A character that is cut between parts belongs to the
 * `text()` of the part in which it ends.
 *
 * If the handler's result is not an async iterable, the stream has that result as its only part, or no
 * part if the result is empty. A `timeout` no longer applies once the last part has arrived. The stream is
 * cancelled if this iterator is garbage-collected, or if reading does not begin within 60 s or a longer
 * `timeout`.
 *
 * If the stream never completes a UTF-8 character, `text()` or a later read throws PayloadUnreadable. To
 * preview a part that may not be UTF-8, use `Buffer.from(part.payload).toString()`.
 */
export interface ReplyStream<Part = Reply> extends AsyncIterableIterator<Part> {
  /** The name of the member that responds. */
  readonly from: string
  /** Cancels the request, discards the unread parts, and ends a pending `next()`. */
  return(): Promise<IteratorResult<Part>>
  /**
   * Cancels the request at the end of an `await using` block. Pending and later reads throw
   * InvalidArgument, unless a loop or `return()` has already ended the stream.
   */
  [Symbol.asyncDispose](): Promise<void>
}

/** A link between this process and a process of another member. */
export interface LinkInfo {
  readonly member: string
  /** An outbound link carries the messages and requests of this process, and their responses. */
  readonly direction: 'outbound' | 'inbound'
  /** On an outbound link to a shared member: the ID of the receiving process. Otherwise 0. */
  readonly process: number
  readonly state: 'connecting' | 'open' | 'closing' | 'retrying'
  /** A busy link moves from the receiver's gossip thread to a `direct` connection with its main thread. */
  readonly path: 'relayed' | 'direct'
  readonly encrypted: boolean
  /** The number of topics that the receiving end subscribes to. */
  readonly topics: number
  readonly queuedBytes: number
  /** Requests that were sent on the link and have no response yet. */
  readonly pending: number
  readonly sentBytes: number
  readonly receivedBytes: number
  /** In the state `retrying`: why the last link was closed, or could not be opened. */
  readonly error: string | undefined
}
