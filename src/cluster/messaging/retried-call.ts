/**
 * A call whose request is repeated while it has not run: `requestOwner()`, and the call of an object. A subclass
 * chooses the receiver and the pause. Only the failure of the whole call is counted.
 */
import { ClusterClosed } from '../../errors/errors.ts'
import { RequestFailed } from '../../errors/links.ts'
import { payloadStart } from '../../links/frames/protocol.ts'
import type { Request, RetriedCallHooks } from '../../links/sending/request.ts'
import type { Sender, SendOptions } from '../../links/sending/sender.ts'
import type { Reply, ReplyStream, RequestTarget } from '../../links/types.ts'
import { type Deferred, deferred } from '../../util/deferred.ts'
import type { Lifecycle } from '../lifecycle/lifecycle.ts'

export interface RetryContext {
  readonly sender: Sender
  readonly lifecycle: Pick<Lifecycle, 'retries' | 'state'>
}

export type CallResult = Reply | ReplyStream

export abstract class RetriedCall implements RetriedCallHooks {
  abstract readonly method: string
  abstract readonly order: number
  abstract readonly topic: string
  abstract readonly hasTimeout: boolean
  /** Whether a drain may end before this call. */
  abstract readonly isBackground: boolean
  protected abstract readonly context: RetryContext
  protected abstract readonly options: SendOptions
  /** The frame of the latest attempt. It has the bytes of the payload, which the application may change. */
  protected frame: Buffer | undefined
  /** Defined from the first pause until the end of the call. */
  #retries: Deferred<void> | undefined

  abstract canMove(request: Request): boolean
  abstract onRecalled(): void
  /** Sends one request, and passes its failure to `onFailed()`. */
  protected abstract attempt(): Promise<CallResult | undefined>
  /**
   * Resolves when the next attempt is due, and sets its timeout. Throws the error of the whole call at once
   * where it can, since a burst of calls would otherwise all wait for their refusal together.
   */
  protected abstract pauseAfter(error: RequestFailed): Promise<void>

  /** The call has failed, or a further attempt has ended it. This can be called twice. */
  protected onEnded(): void {}

  /** The error with which the whole call fails. */
  protected onGivenUp(_error: RequestFailed): void {}

  get isRetrying(): boolean {
    return this.#retries !== undefined
  }

  keepFrame(frame: Buffer): void {
    this.frame = frame
  }

  /** Only the first attempt encodes `payload`. */
  protected send(
    to: RequestTarget | undefined,
    options?: SendOptions,
    payload?: unknown,
  ): Promise<CallResult> {
    const sent = this.frame?.subarray(payloadStart(this.frame)) ?? payload
    return this.context.sender.request(to, this.topic, sent, options, this, this.isBackground)
  }

  /** Settles like the first request, or like the attempts that follow its failure. */
  protected repeatIfFailed(
    first: Promise<CallResult>,
    onResponse?: (response: CallResult) => CallResult,
  ): Promise<CallResult> {
    return first.then(onResponse, (error: unknown) => this.onFailed(error).then(() => this.repeat()))
  }

  /** Resolves when the next attempt is due. Throws or rejects with the error of the whole call. */
  protected onFailed(error: unknown): Promise<undefined> {
    try {
      if (!this.#isFailure(error)) throw error
      const pause = this.pauseAfter(error)
      this.#beginRetries()
      return pause.then(
        () => undefined,
        (last: unknown) => this.#fail(last),
      )
    } catch (last) {
      return this.#fail(last)
    }
  }

  /** Makes the further attempts, once the pause after the first one has ended. */
  protected async repeat(): Promise<CallResult> {
    try {
      for (;;) {
        // A shutdown can begin in the microtasks after the pause, and would not abort a new request.
        if (this.context.lifecycle.state === 'shutdown') throw new ClusterClosed(this.method)
        const response = await this.attempt()
        if (response !== undefined) return response
      }
    } finally {
      this.#endRetries()
    }
  }

  /** Between two attempts, no queue shows this call to a drain. */
  #beginRetries(): void {
    if (this.#retries !== undefined) return
    this.#retries = deferred()
    if (this.isBackground) return
    this.context.lifecycle.retries.add({ name: this.topic, ended: this.#retries.promise, isCaller: isNever })
  }

  #endRetries(): void {
    this.#retries?.resolve()
    this.#retries = undefined
    this.onEnded()
  }

  #fail(error: unknown): never {
    this.#endRetries()
    if (!this.#isFailure(error)) throw error
    this.context.sender.countFailure(error.reason)
    this.onGivenUp(error)
    throw error
  }

  #isFailure(error: unknown): error is RequestFailed {
    return error instanceof RequestFailed && error !== this.options.signal?.reason
  }
}

function isNever(): boolean {
  return false
}
