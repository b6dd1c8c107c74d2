/** The types that applications see of `folkmoot/objects`. */
import type { Message, MessageHeaders, Reply, ReplyStream, StreamOption } from '../links/types.ts'
import type { Sendable } from '../mail/sendable.ts'

/**
 * `idle`: the object had no call for `idleTimeout`, or its place is needed. `moving`: it opens in another
 * process next. `shutdown`: this process ends, and no other can take the object now. `duplicate`: the key
 * was opened elsewhere while this process was cut off, so this copy is stale and must not be saved.
 */
export type CloseReason = 'idle' | 'moving' | 'shutdown' | 'duplicate'

/** The argument of `open`. */
export interface OpenContext<State = unknown> {
  readonly key: string
  /** What `keep` has returned when the key was last closed, in any process. */
  readonly state: State | undefined
  /** Aborts when a drain wants the object closed, when it is a duplicate, and after `close`. */
  readonly signal: AbortSignal
  /** Keeps the object open and in this process until the promise settles. A rejection is reported. */
  readonly waitUntil: (work: PromiseLike<unknown>) => void
}

/** The options of a process that only calls the objects of a kind. */
export interface CallerOptions {
  /**
   * Looks for holders only among the members with these tags, which saves the links to all others.
   * All holders of a kind must pass the same tags, and have them.
   */
  tags?: Readonly<Record<string, string>> | undefined
}

export interface ObjectsOptions<Value = unknown, State = unknown> extends CallerOptions {
  /** Returns the object of a key. If it throws, the calls that wait for it fail. */
  open(context: OpenContext<State>): Value | PromiseLike<Value>
  /** Handles a call. Its result is the response, as in `subscribe()`, and can be a stream. */
  handle(object: Value, message: Message): unknown
  /**
   * Saves and releases an object. The key opens nowhere else before it has finished. If it throws, the
   * object stays open, and it is called again each second.
   */
  close?: ((object: Value, reason: CloseReason) => unknown) | undefined
  /**
   * Runs after `close`, except for a duplicate. Its result stays in memory, moves with the key, and is the
   * `state` of the next `open`. It must be a `Sendable`, or undefined to forget the key. It is kept as
   * bytes or JSON, so a Date returns as a string, and an instance of a class as a plain object.
   */
  keep?: ((object: Value) => State | undefined | PromiseLike<State | undefined>) | undefined
  /**
   * The most calls of `handle` whose promises are pending, for one object. An open stream does not count.
   * @default 1
   */
  concurrency?: number | undefined
  /**
   * The milliseconds without a call, a stream or `waitUntil()` after which an object closes. Can be Infinity.
   * @default 60,000
   */
  idleTimeout?: number | undefined
  /**
   * The most open objects and kept states in this process. At this limit, a new key takes the place of an
   * idle object, or its call fails with `full`.
   * @default 100,000
   */
  maxObjects?: number | undefined
}

export interface CallOptions {
  /**
   * The time limit in milliseconds, including the wait for an object that opens or moves. Without this
   * option, a stream has the default for its first part, and may then last any time.
   * @default 15,000
   */
  timeout?: number | undefined
  /** Cancels the call, which then rejects with the signal's reason. */
  signal?: AbortSignal | undefined
  /** Up to 8 KiB as JSON. Undefined values are left out. */
  headers?: MessageHeaders | undefined
}

/** The objects of one kind, in all processes. */
export interface Objects {
  /**
   * Calls the object of a key, which has 1 to 255 bytes in UTF-8. The call runs at most once.
   * Rejects like `cluster.request()`.
   */
  request<Stream extends boolean | undefined = false>(
    key: string,
    payload: Sendable | undefined,
    options: CallOptions & StreamOption<Stream>,
  ): Promise<Stream extends true ? ReplyStream : Reply>
  request<_Stream extends boolean | undefined = false>(
    key: string,
    payload?: Sendable,
    options?: CallOptions,
  ): Promise<Reply>
}
