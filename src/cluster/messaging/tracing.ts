/** What requests, published messages and handlers publish on their tracing channels. */
import { InvalidArgument } from '../../errors/errors.ts'
import { MessageTooLarge, RequestFailed } from '../../errors/links.ts'
import { Parts, type StreamEnd } from '../../links/sending/stream-readers.ts'
import type { Message, MessageHandler, MessageHeaders, RequestTarget } from '../../links/types.ts'
import { BoundSource } from '../../util/bound-source.ts'
import { isPlainObject } from '../../util/plain-object.ts'
import { isThenable } from '../../util/thenable.ts'
import type { TracingChannel } from '../environment.ts'

/** All events of one call get the same object. `Owner` is the `Cluster`, which imports this file. */
interface Trace<Result, Owner = unknown> {
  readonly cluster: Owner
  readonly topic: string
  /** For a method of an object: its kind, a slash and its name. */
  readonly method?: string | undefined
  /** Set before `end` if the call has returned no promise, and otherwise before `asyncStart`. A stream has none, nor has an attempt that is repeated. */
  result?: Result
  /** Set before `error`. */
  error?: unknown
}

export interface SendTrace<Result, Owner = unknown> extends Trace<Result, Owner> {
  /** The name of the receiver. Undefined for a message to all subscribers, and for `requestAny()` until its worker has responded. */
  readonly member: string | undefined
  /** Of a published message that has one. */
  readonly subject?: string | undefined
  readonly payload: unknown
  /** A copy of the caller's headers. A subscriber of `start` can add to it. */
  readonly headers: Record<string, string | undefined>
}

export interface CallTrace<Owner = unknown> extends Trace<unknown, Owner> {
  readonly message: Message
  /** Calls the handler. A subscriber of `start` can replace it with a function that calls it. */
  run: () => unknown
}

interface SendOptions {
  readonly headers?: MessageHeaders | undefined
  readonly signal?: AbortSignal | undefined
}

interface SendCall {
  readonly cluster: object
  readonly to: RequestTarget | string | undefined
  readonly topic: string
  readonly subject?: string | undefined
  readonly method?: string | undefined
  readonly payload: unknown
}

/** Calls `send` with the headers that the subscribers have added. */
export function traceSend<Options extends SendOptions, Result>(
  channel: TracingChannel,
  { cluster, to, topic, subject, method, payload }: SendCall,
  options: Options | undefined,
  send: (options: Options | Pick<SendOptions, 'headers'> | undefined) => Promise<Result>,
): Promise<Result> {
  // Invalid options must cause the same error as without tracing.
  const isValid =
    options === undefined ||
    (isPlainObject(options) && (options.headers === undefined || isPlainObject(options.headers)))
  const headers: Record<string, string | undefined> = Object.create(null)
  if (isValid) Object.assign(headers, options?.headers)
  const member = typeof to === 'object' ? to?.name : to
  const trace: SendTrace<Result> = {
    cluster,
    topic,
    member,
    payload,
    headers,
    ...(subject !== undefined && { subject }),
    ...(method !== undefined && { method }),
  }
  // The frames of tracing would push the caller out of the stack of an error that is thrown at once.
  const restack = (error: unknown): never => {
    const isOwn = [InvalidArgument, MessageTooLarge, RequestFailed].some((type) => error instanceof type)
    if (!isOwn || error === options?.signal?.reason) throw error
    if (error instanceof RequestFailed) setWorker(trace, error.member)
    Error.captureStackTrace(Object(error), restack)
    throw error
  }
  const onResult = (result: Result): Result => {
    setWorker(trace, Object(result).from)
    return result
  }
  try {
    const result = traceCall(channel, trace, () => send(isValid ? { ...options, headers } : options))
    return traceSettlement(channel, trace, result.then(onResult, restack))
  } catch (error) {
    return restack(error)
  }
}

/** The worker of a job is known only from its outcome. */
function setWorker(trace: { member: string | undefined }, name: string | undefined): void {
  trace.member ??= name
}

export function handlerCaller(channel: TracingChannel, cluster: object) {
  return (handler: MessageHandler, message: Message): unknown =>
    channel.hasSubscribers ? traceHandler(channel, cluster, handler, message) : handler(message)
}

/** If the handler resolves with a `BoundSource`, the call lasts until that has ended. */
export function traceHandler(
  channel: TracingChannel,
  cluster: object,
  handler: MessageHandler,
  message: Message,
  method?: string,
): unknown {
  const run = (): unknown => {
    const value = handler(message)
    // The `then()` of a query builder starts its work, so it belongs into the handler's context.
    return isThenable(value) ? Promise.resolve(value) : value
  }
  const trace: CallTrace = {
    cluster,
    topic: message.topic,
    message,
    run,
    ...(method !== undefined && { method }),
  }
  const result = traceCall(channel, trace, () => trace.run())
  return isThenable(result) ? traceSettlement(channel, trace, Promise.resolve(result)) : result
}

/** Node's `tracePromise()` is not used, since some versions turn a synchronous result into a promise. */
function traceCall<Result>(channel: TracingChannel, trace: Trace<unknown>, call: () => Result): Result {
  return channel.start.runStores(trace, () => {
    try {
      const result = call()
      if (!isThenable(result)) trace.result = result
      return result
    } catch (error) {
      trace.error = error
      channel.error.publish(trace)
      throw error
    } finally {
      channel.end.publish(trace)
    }
  })
}

function traceSettlement<Result>(
  channel: TracingChannel,
  trace: Trace<Result>,
  promise: Promise<Result>,
): Promise<Result> {
  const finish = (end: StreamEnd): void => {
    if ('error' in end) {
      trace.error = end.error
      channel.error.publish(trace)
    }
    channel.asyncStart.publish(trace)
    channel.asyncEnd.publish(trace)
  }
  return promise.then(
    (result) => {
      if (result instanceof Parts && 'headers' in trace) Parts.whenEnded(result, finish)
      else if (result instanceof BoundSource) result.onEnd = finish
      else {
        trace.result = result
        finish({})
      }
      return result
    },
    (error: unknown) => {
      finish({ error })
      throw error
    },
  )
}
