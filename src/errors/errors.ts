/**
 * The errors that an application can catch. Each has a stable `code`. They cross threads as plain
 * objects and are rebuilt from their name, since structured clone keeps neither class nor code.
 * Each class declares that name, because a minifier renames it differently in each thread's bundle.
 */

import { inspect } from 'node:util'
import { printableLine } from '../util/printable.ts'

const BRAND = Symbol.for('folkmoot.error')

/**
 * The base of all errors of this package. `isFolkmootError` and `instanceof` also recognise errors
 * from another copy of the package, since an application and its libraries can depend on two
 * copies.
 */
export class FolkmootError extends Error {
  static override readonly name: string = 'FolkmootError'
  readonly code: string

  constructor(code: string, message: string, options?: ErrorOptions) {
    super(message, options)
    this.code = code
    this.name = new.target.name
  }

  get [BRAND](): true {
    return true
  }

  static override [Symbol.hasInstance](error: unknown): boolean {
    // biome-ignore-start lint/complexity/noThisInStatic: `this` is the class that was asked about, which may be any below this one
    if (Function.prototype[Symbol.hasInstance].call(this, error)) return true
    // Names only count across copies: a minifier can give two subclasses of an application the same name.
    if (Function.prototype[Symbol.hasInstance].call(FolkmootError, error)) return false
    return isFolkmootError(error) && (this === FolkmootError || this.name === error.name)
    // biome-ignore-end lint/complexity/noThisInStatic: as above
  }
}

/** Whether an error comes from this package, or from another copy of it. */
export function isFolkmootError(error: unknown): error is FolkmootError {
  return typeof error === 'object' && error !== null && BRAND in error
}

/** An option has an invalid value. Nothing was started. */
export class InvalidOption extends FolkmootError {
  static override readonly name: string = 'InvalidOption'
  readonly option: string
  readonly value: unknown
  /** The values that are valid. */
  readonly bound: string

  constructor(option: string, value: unknown, bound: string) {
    super('ERR_INVALID_OPTION', `option ${option} is ${shown(value)}, but must be ${bound}`)
    this.option = option
    this.value = value
    this.bound = bound
  }
}

/** An argument of a call is invalid, or a payload cannot be sent as JSON. The call did nothing. */
export class InvalidArgument extends FolkmootError {
  static override readonly name: string = 'InvalidArgument'

  constructor(message: string) {
    super('ERR_INVALID_ARGUMENT', message)
  }
}

/** The address is in use, or does not belong to this host. Nothing was started and nothing is left open. */
export class BindFailed extends FolkmootError {
  static override readonly name: string = 'BindFailed'
  readonly address: string

  constructor(address: string, cause: unknown) {
    super('ERR_BIND_FAILED', `cannot bind ${address}: ${cause instanceof Error ? cause.message : cause}`, {
      cause,
    })
    this.address = address
  }
}

/** The files that a bundle lacks when a thread cannot start. */
function hintOf(cause: unknown): string {
  if (!(cause instanceof Error)) return ''
  const code = 'code' in cause ? cause.code : ''
  if (code === 'MODULE_NOT_FOUND' || code === 'ERR_MODULE_NOT_FOUND')
    return 'a bundle must include the worker files, or name them in the workers option'
  // Without a regular expression: the detector's thread loads this file.
  const isUnbuilt = ['import statement', "'import'", "'export'"].some((part) => cause.message.includes(part))
  if (cause.name === 'SyntaxError' && isUnbuilt)
    return "a bundler copied the thread's file without building it: leave folkmoot out of the bundle, in Next.js by serverExternalPackages: ['folkmoot']"
  return ''
}

/** An actor crashed during the call, which may or may not have taken effect. */
export class ActorExited extends FolkmootError {
  static override readonly name: string = 'ActorExited'
  readonly actor: ActorName

  /** `hint`: the likely cause, where the cause itself does not name it. */
  constructor(actor: ActorName, cause?: unknown, hint = hintOf(cause)) {
    const reason = cause instanceof Error ? `: ${cause.message}` : ''
    super('ERR_ACTOR_EXITED', `the ${actor} actor ended${reason}${hint === '' ? '' : `; ${hint}`}`, { cause })
    this.actor = actor
  }
}

/**
 * The cluster was shut down. A call made afterwards did nothing. A call that was in progress may or
 * may not have taken effect.
 */
export class ClusterClosed extends FolkmootError {
  static override readonly name: string = 'ClusterClosed'

  constructor(call: string) {
    super('ERR_CLUSTER_CLOSED', `${call}: the cluster was shut down`)
  }
}

/** This member has left the cluster or is leaving it. The call did nothing. */
export class ClusterLeft extends FolkmootError {
  static override readonly name: string = 'ClusterLeft'

  constructor(call: string) {
    super('ERR_CLUSTER_LEFT', `${call}: this member has left the cluster`)
  }
}

/**
 * The limit that an event exceeds: for name and payload, for the encoded event, or for a packet
 * with its label, encryption and checksum.
 */
export type SizeLimit = 'before encoding' | 'after encoding' | 'in a packet'

const PACKET_HINT = ', which follows from udpBufferSize'

/** The base of the errors about a size limit. */
export abstract class TooLarge extends FolkmootError {
  static override readonly name: string = 'TooLarge'
  /** The size in bytes, or in UTF-16 units for a string that was rejected before it was encoded. */
  readonly bytes: number
  /** The limit in bytes. */
  readonly limit: number

  constructor(code: string, message: string, bytes: number, limit: number) {
    super(code, message)
    this.bytes = bytes
    this.limit = limit
  }
}

/** A user event is too long for its limit or for a packet. It was not sent. */
export class EventTooLarge extends TooLarge {
  static override readonly name: string = 'EventTooLarge'
  readonly where: SizeLimit

  constructor(bytes: number, limit: number, where: SizeLimit = 'before encoding') {
    const hint = where === 'in a packet' ? PACKET_HINT : ''
    super(
      'ERR_EVENT_TOO_LARGE',
      `user event of ${bytes} bytes exceeds the limit of ${limit} bytes ${where}${hint}`,
      bytes,
      limit,
    )
    this.where = where
  }
}

/** Too many calls of `userEvent()`, or of another method such as `setTags()`, are queued. This call did nothing. */
export class EventQueueFull extends FolkmootError {
  static override readonly name: string = 'EventQueueFull'
  /** The calls that wait, and the bytes that they count toward the memory budget. */
  readonly calls: number
  readonly bytes: number

  constructor(calls: number, bytes: number, call = 'userEvent') {
    super(
      'ERR_EVENT_QUEUE_FULL',
      `${call}: ${calls} calls are already queued, and the memory for them is used up: await each call`,
    )
    this.calls = calls
    this.bytes = bytes
  }
}

/** An encoded query is too long for its limit or for a packet. It was not sent. */
export class QueryTooLarge extends TooLarge {
  static override readonly name: string = 'QueryTooLarge'

  constructor(bytes: number, limit: number, where: SizeLimit = 'after encoding') {
    const hint = where === 'in a packet' ? ` ${where}${PACKET_HINT}` : ''
    super(
      'ERR_QUERY_TOO_LARGE',
      `query of ${bytes} bytes when encoded exceeds the limit of ${limit} bytes${hint}`,
      bytes,
      limit,
    )
  }
}

/**
 * A direct message does not fit in a packet, and was not sent. A packet above `udpBufferSize` would
 * be fragmented, and lost with any fragment. `limit` excludes label, encryption and checksum.
 */
export class PacketTooLarge extends TooLarge {
  static override readonly name: string = 'PacketTooLarge'

  constructor(bytes: number, limit: number) {
    super(
      'ERR_PACKET_TOO_LARGE',
      `message of ${bytes} bytes exceeds the ${limit} bytes that a packet holds${PACKET_HINT}`,
      bytes,
      limit,
    )
  }
}

/** An encoded query response exceeds its limit, and was not sent. You can send a smaller one. */
export class ResponseTooLarge extends TooLarge {
  static override readonly name: string = 'ResponseTooLarge'

  constructor(bytes: number, limit: number) {
    super(
      'ERR_RESPONSE_TOO_LARGE',
      `response of ${bytes} bytes when encoded exceeds the limit of ${limit} bytes`,
      bytes,
      limit,
    )
  }
}

/** A query response was sent directly, but is too large to relay. */
export class RelayTooLarge extends TooLarge {
  static override readonly name: string = 'RelayTooLarge'

  constructor(bytes: number, limit: number) {
    super(
      'ERR_RELAY_TOO_LARGE',
      `relayed response of ${bytes} bytes exceeds the limit of ${limit} bytes`,
      bytes,
      limit,
    )
  }
}

/** A response to this query was already sent. */
export class QueryAnswered extends FolkmootError {
  static override readonly name: string = 'QueryAnswered'

  constructor() {
    super('ERR_QUERY_ANSWERED', 'respond: a response was already sent')
  }
}

/** The query's deadline has passed. The response was not sent. */
export class QueryExpired extends FolkmootError {
  static override readonly name: string = 'QueryExpired'

  constructor() {
    super('ERR_QUERY_EXPIRED', 'respond: the deadline of the query has passed')
  }
}

/** The query does not name its sender, and `requireNodeNames` is set. No response was sent. */
export class OriginUnnamed extends FolkmootError {
  static override readonly name: string = 'OriginUnnamed'

  constructor() {
    super('ERR_ORIGIN_UNNAMED', 'respond: the query does not name its sender, and requireNodeNames is set')
  }
}

/** 1,024 queries are already in flight. This one was not sent. */
export class TooManyQueries extends FolkmootError {
  static override readonly name: string = 'TooManyQueries'
  readonly limit: number

  constructor(limit: number) {
    super('ERR_TOO_MANY_QUERIES', `query: ${limit} queries are already in flight`)
    this.limit = limit
  }
}

/**
 * A query needs `protocolVersion` 4 or higher, or a client has called `subscribe()`, `publish()` or
 * `request()`. The call did nothing.
 */
export class FeatureNotSupported extends FolkmootError {
  static override readonly name: string = 'FeatureNotSupported'

  constructor(message: string) {
    super('ERR_FEATURE_NOT_SUPPORTED', message)
  }
}

/** The encoded tags are too long. The old tags stay. */
export class TagsTooLarge extends TooLarge {
  static override readonly name: string = 'TagsTooLarge'

  constructor(bytes: number, limit: number) {
    super(
      'ERR_TAGS_TOO_LARGE',
      `tags of ${bytes} bytes when encoded exceed the limit of ${limit} bytes`,
      bytes,
      limit,
    )
  }
}

/** There is no member of this name, in any status. Nothing was sent. */
export class UnknownMember extends FolkmootError {
  static override readonly name: string = 'UnknownMember'
  readonly member: string

  constructor(member: string) {
    super('ERR_UNKNOWN_MEMBER', `there is no member named ${JSON.stringify(member)}`)
    this.member = member
  }
}

/** 4,096 prunes are already queued. This one was not sent. */
export class TooManyPrunes extends FolkmootError {
  static override readonly name: string = 'TooManyPrunes'
  readonly limit: number

  constructor(limit: number) {
    super('ERR_TOO_MANY_PRUNES', `${limit} prunes are already queued; one is sent per second`)
    this.limit = limit
  }
}

/** A broadcast timed out. The change has taken effect locally, and is still propagating. */
export class BroadcastTimeout extends FolkmootError {
  static override readonly name: string = 'BroadcastTimeout'

  constructor(what: string) {
    super('ERR_BROADCAST_TIMEOUT', `the broadcast of ${what} timed out`)
  }
}

/** A ping timed out. This does not make the member a suspect. */
export class NoResponse extends FolkmootError {
  static override readonly name: string = 'NoResponse'
  readonly member: string

  constructor(member: string, reason: string) {
    super('ERR_NO_RESPONSE', `no response from ${member}: ${reason}`)
    this.member = member
  }
}

/** The `coordinates` option is false. */
export class CoordinatesDisabled extends FolkmootError {
  static override readonly name: string = 'CoordinatesDisabled'

  constructor(call: string) {
    super('ERR_COORDINATES_DISABLED', `${call}: coordinates are disabled`)
  }
}

/** The files that a member keeps. */
export type KeptFile = 'snapshot' | 'tags' | 'keyring'

/**
 * A file of this member cannot be read or has invalid content. Nothing was started. The
 * file is unchanged.
 */
export class FileUnreadable extends FolkmootError {
  static override readonly name: string = 'FileUnreadable'
  readonly file: KeptFile
  readonly path: string

  constructor(file: KeptFile, path: string, reason: string) {
    super('ERR_FILE_UNREADABLE', `the ${file} file ${path} cannot be used: ${reason}`)
    this.file = file
    this.path = path
  }
}

/**
 * A file of this member could not be written. The file is unchanged, and so is the state
 * that it keeps.
 */
export class FileUnwritable extends FolkmootError {
  static override readonly name: string = 'FileUnwritable'
  readonly file: KeptFile
  readonly path: string

  constructor(file: KeptFile, path: string, reason: string) {
    super('ERR_FILE_UNWRITABLE', `the ${file} file ${path} could not be written: ${reason}`)
    this.file = file
    this.path = path
  }
}

/** Shows a value on one line. Some values throw when they are converted to a string. */
function shown(value: unknown): string {
  return typeof value === 'string'
    ? JSON.stringify(value)
    : inspect(value, { depth: 0, breakLength: Infinity, maxStringLength: 64 })
}

export type ActorName = 'detector' | 'gossip' | 'dispatch'

/**
 * An iterator of messages, or a lossless one of events, was read too slowly, or the main thread was blocked. The iterator
 * has ended. The member continues.
 */
export class SubscriptionOverflow extends FolkmootError {
  static override readonly name: string = 'SubscriptionOverflow'
  /** Events or messages lost since the last one that was read. */
  readonly count: number

  constructor(count: number, call: 'events' | 'messages' = 'events') {
    super(
      'ERR_SUBSCRIPTION_OVERFLOW',
      `${call}: ${count} ${call} overflowed the buffer, so the ${call === 'events' ? 'lossless ' : ''}iterator has ended`,
    )
    this.count = count
  }
}

/** A handler timed out, and its thread was terminated. Its side effects so far remain. */
export class HandlerTimeout extends FolkmootError {
  static override readonly name: string = 'HandlerTimeout'
  /** The timeout in milliseconds. */
  readonly timeout: number

  constructor(timeout: number) {
    super('ERR_HANDLER_TIMEOUT', `the handler did not finish within ${timeout} ms`)
    this.timeout = timeout
  }
}

/** Too many calls of a handler are waiting. This one was not made. */
export class HandlerQueueFull extends FolkmootError {
  static override readonly name: string = 'HandlerQueueFull'
  readonly limit: number

  constructor(limit: number) {
    super('ERR_HANDLER_QUEUE_FULL', `${limit} calls of the handler are already queued`)
    this.limit = limit
  }
}

/** The member stopped gracefully before the handler finished or was called. */
export class HandlerCut extends FolkmootError {
  static override readonly name: string = 'HandlerCut'

  constructor() {
    super('ERR_HANDLER_CUT', 'the member stopped before the handler finished')
  }
}

/**
 * The package `piscina`, which runs handlers in threads, is not installed. Bundles do not include
 * it. No handler was added.
 */
export class HandlersUnavailable extends FolkmootError {
  static override readonly name: string = 'HandlersUnavailable'

  constructor(cause: unknown) {
    super('ERR_HANDLERS_UNAVAILABLE', 'handle: the piscina package is not installed', {
      cause,
    })
  }
}

/** A value does not match its schema, or the codec cannot encode it or would change it. It was not sent. */
export class InvalidPayload extends FolkmootError {
  static override readonly name: string = 'InvalidPayload'
  readonly issues: readonly SchemaIssue[]

  constructor(
    what: string,
    issues: readonly SchemaIssue[],
    reason: string,
    fault = 'does not match its schema',
  ) {
    super('ERR_INVALID_PAYLOAD', printableLine(`${what} ${fault}: ${reason}`))
    this.issues = issues
  }
}

/** `text()` or `json()` cannot decode the payload. */
export class PayloadUnreadable extends FolkmootError {
  static override readonly name: string = 'PayloadUnreadable'

  constructor(what: string, form: string, reason = '') {
    super(
      'ERR_PAYLOAD_UNREADABLE',
      printableLine(`the payload of ${what} is not ${form}${reason && `: ${reason}`}`),
    )
  }
}

/** An error in a value, and its position. */
export interface SchemaIssue {
  readonly message: string
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

/** The condition was not met within the limit of virtual time. The simulation can continue. */
export class SimulationTimeout extends FolkmootError {
  static override readonly name: string = 'SimulationTimeout'

  constructor(message: string) {
    super('ERR_SIMULATION_TIMEOUT', message)
  }
}

/**
 * A rule of the protocol was broken, for example that the incarnation of a member never falls. This
 * is a bug of this package, and the seed repeats it.
 */
export class SimulationBroken extends FolkmootError {
  static override readonly name: string = 'SimulationBroken'
  readonly seed: number

  constructor(seed: number, now: number, cause: Error) {
    const where = `seed ${seed}, after ${now.toFixed(1)} ms of virtual time`
    super('ERR_SIMULATION_BROKEN', `${cause.message} (${where})`, { cause })
    this.seed = seed
  }
}
