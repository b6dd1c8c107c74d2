/**
 * `requestOwner()`: a request to the owner of a key, which is repeated while ownership moves.
 * Each attempt is an ordinary request with its own span.
 */
import { InvalidArgument } from '../../errors/errors.ts'
import { RequestFailed } from '../../errors/links.ts'
import type { Request } from '../../links/sending/request.ts'
import { DEFAULT_TIMEOUT_MS, type Sender, type SendOptions } from '../../links/sending/sender.ts'
import type { Reply, ReplyStream, RequestOptions } from '../../links/types.ts'
import type { Member } from '../../mail/member.ts'
import { assertKnownOptions } from '../../options/validation.ts'
import type { MainThread } from '../environment.ts'
import type { ServiceFilter } from '../event-types.ts'
import type { Lifecycle } from '../lifecycle/lifecycle.ts'
import {
  DRAINING_WITHOUT_OPTION,
  drainingMembers,
  type MemberLister,
  validateAllowDraining,
} from '../members/draining-members.ts'
import { assertSelectsService, validateFilter } from '../members/member-selection.ts'
import { ownerOf } from '../members/owner.ts'
import { type CallResult, RetriedCall } from './retried-call.ts'
import { traceSend } from './tracing.ts'

/** The filter of `owner()`, and the options of `request()`. */
export interface RequestOwnerOptions extends ServiceFilter, RequestOptions {
  /**
   * The time limit in milliseconds, for all attempts and pauses together.
   * @default 5,000
   */
  timeout?: number | undefined
  /**
   * If the owner has the option `share`: requests with the same key go to the same process.
   * @default the key whose owner is called
   */
  key?: string | undefined
  /**
   * If this process drains and no ready member matches, selects the owner among the draining members,
   * including this one. Omit it for a call that hands state over to the next owner.
   * @default false
   */
  allowDraining?: boolean | undefined
}

const OPTIONS = [
  'name',
  'status',
  'tags',
  'ready',
  'timeout',
  'signal',
  'key',
  'headers',
  'allowDraining',
  'stream',
]
const MAX_ATTEMPTS = 5
/** The pause after attempt n takes n to 2n times as long. All four outlast the detection of a crash. */
const PAUSE_STEP_MS = 100

export interface OwnerRequestContext {
  readonly cluster: MemberLister & {
    member(name: string): Member | undefined
    owner(key: string, filter: ServiceFilter): Member | undefined
  }
  readonly sender: Sender
  readonly lifecycle: Pick<Lifecycle, 'sleep' | 'retries' | 'isDraining' | 'state'>
  readonly mainThread: Pick<MainThread, 'now' | 'randomKey' | 'tracing'>
}

export function requestOwner(
  context: OwnerRequestContext,
  key: string,
  topic: string,
  payload: unknown,
  options: RequestOwnerOptions & SendOptions,
): Promise<Reply | ReplyStream> {
  try {
    if (typeof key !== 'string') throw new InvalidArgument('requestOwner: the key must be a string')
    assertSelectsService('requestOwner', options)
    assertKnownOptions('requestOwner', options, OPTIONS)
    validateAllowDraining('requestOwner', options.allowDraining)
    return new OwnerRequest(context, key, topic, payload, options).start()
  } catch (error) {
    return Promise.reject(error)
  }
}

class OwnerRequest extends RetriedCall {
  static #count = 0
  readonly method = 'requestOwner'
  readonly order = OwnerRequest.#count++
  readonly topic: string
  readonly hasTimeout: boolean
  readonly isBackground = false
  protected readonly context: OwnerRequestContext
  protected readonly options: SendOptions
  readonly #key: string
  /** As the caller has passed it. Only the first attempt encodes it. */
  readonly #payload: unknown
  readonly #filter: ServiceFilter
  readonly #startedAt: number
  readonly #timeout: number
  readonly #allowsDraining: boolean
  #isRecalled = false
  #attempts = 1

  constructor(
    context: OwnerRequestContext,
    key: string,
    topic: string,
    payload: unknown,
    options: RequestOwnerOptions & SendOptions,
  ) {
    super()
    const { name, status, tags, timeout, signal, headers } = options
    this.context = context
    this.#key = key
    this.topic = topic
    this.#payload = payload
    // Each property costs time in the validation, so the usual call has no others.
    this.#filter = name === undefined && status === undefined ? { tags } : { name, status, tags }
    // As in `owner()`, an explicit `undefined` selects members whether they are ready or not.
    if ('ready' in options) this.#filter.ready = options.ready
    this.options = { key: options.key === undefined ? key : options.key }
    if (timeout !== undefined || signal !== undefined || headers !== undefined)
      this.options = { key: this.options.key, timeout, signal, headers }
    if (options.stream !== undefined) this.options.stream = options.stream
    this.hasTimeout = timeout !== undefined
    this.#timeout = timeout ?? DEFAULT_TIMEOUT_MS
    this.#allowsDraining = options.allowDraining === true
    this.#startedAt = context.mainThread.now()
  }

  get noMemberReason(): string | undefined {
    return this.context.lifecycle.isDraining && !this.#allowsDraining ? DRAINING_WITHOUT_OPTION : undefined
  }

  start(): Promise<CallResult> {
    const result = this.context.mainThread.tracing.request.hasSubscribers
      ? this.attempt().then((response) => response ?? this.repeat())
      : this.repeatIfFailed(this.send(this.#receiver(), this.options, this.#payload))
    // The caller may change its objects from now on. The first attempt has validated them.
    this.#filter.tags = { ...this.#filter.tags }
    this.options.headers &&= { ...this.options.headers }
    return result
  }

  protected attempt(): Promise<CallResult | undefined> {
    const { cluster, mainThread } = this.context
    const to = this.#receiver()
    const channel = mainThread.tracing.request
    // The span includes the pause, since the call can still fail there.
    const send = (options: SendOptions | undefined) =>
      this.send(to, options, this.#payload).catch((error: unknown) => this.onFailed(error))
    if (!channel.hasSubscribers) return send(this.options)
    return traceSend(channel, { cluster, to, topic: this.topic, payload: this.#payload }, this.options, send)
  }

  protected pauseAfter(error: RequestFailed): Promise<void> {
    if (!this.#isWorthRetry(error)) throw error
    return this.#pause(error)
  }

  async #pause(error: RequestFailed): Promise<void> {
    const { lifecycle, mainThread } = this.context
    const deadline = this.#startedAt + this.#timeout
    // A recall uses up no attempt, and a random pause would change the order of the recalled calls.
    if (!this.#isRecalled) {
      if (this.#attempts === MAX_ATTEMPTS) throw error
      const pauseMs = Math.round(PAUSE_STEP_MS * this.#attempts++ * (1 + mainThread.randomKey()[0] / 256))
      if (mainThread.now() + pauseMs >= deadline) throw error
      await lifecycle.sleep('requestOwner', pauseMs, this.options.signal)
    } else if (lifecycle.state === 'shutdown') throw error
    this.options.timeout = deadline - mainThread.now()
    // A recall is no failure of its own: the call has used up its time in a queue.
    if (this.options.timeout <= 0) throw this.#isRecalled ? new RequestFailed(error, 'timeout', false) : error
    this.#isRecalled = false
  }

  #receiver(): Member | undefined {
    return this.#owner() ?? this.#drainingOwner()
  }

  #owner(): Member | undefined {
    try {
      return this.context.cluster.owner(this.#key, this.#filter)
    } catch (error) {
      // The error should name this method, without a second validation of each valid filter.
      validateFilter(this.#filter, this.method)
      throw error
    }
  }

  #drainingOwner(): Member | undefined {
    const { cluster, lifecycle } = this.context
    if (!this.#allowsDraining || !lifecycle.isDraining) return undefined
    return ownerOf(this.#key, drainingMembers(cluster, this.#filter))
  }

  canMove(request: Request): boolean {
    const next = this.#owner()
    return next !== undefined && this.context.sender.destination(next.name).canTakeOver(request)
  }

  onRecalled(): void {
    this.#isRecalled = true
  }

  /** A retry after `full` or `timeout` would add to an overload. A member that has left also refuses with `full`. */
  #isWorthRetry(error: RequestFailed): boolean {
    if (error.mayHaveRun || error.reason === 'timeout') return false
    return error.reason !== 'full' || this.context.cluster.member(error.member ?? '')?.status !== 'alive'
  }
}
