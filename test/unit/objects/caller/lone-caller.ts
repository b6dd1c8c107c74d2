/** The calling end of a kind in virtual time. The test responds to its requests. */
import assert from 'node:assert/strict'
import { INTERNALS } from '../../../../src/cluster/internals.ts'
import { type RemoteError, RequestFailed, type RequestFailure } from '../../../../src/errors/links.ts'
import type { RetriedCallHooks } from '../../../../src/links/sending/request.ts'
import type { SendOptions } from '../../../../src/links/sending/sender.ts'
import type { Subscriber } from '../../../../src/links/types.ts'
import { CallFailures } from '../../../../src/objects/caller/call-failures.ts'
import { Caller } from '../../../../src/objects/caller/caller.ts'
import { Stubs } from '../../../../src/objects/caller/stubs.ts'
import { Watches } from '../../../../src/objects/caller/watches.ts'
import { View } from '../../../../src/objects/directory/view.ts'
import { type RefusalReason, refusal, topicsOf, type WatchUpdate } from '../../../../src/objects/protocol.ts'
import { encode } from '../../../../src/objects/values/encoding.ts'
import { onAbort } from '../../../../src/util/abort-signals.ts'
import { deferred } from '../../../../src/util/deferred.ts'

export const KEY = '방'

interface SentRequest {
  readonly to: string | undefined
  readonly options: SendOptions
  /** With the encoded result of a method. */
  respond(result: unknown): void
  fail(reason: RequestFailure, mayHaveRun: boolean, cause?: RemoteError): void
  /** Links report a refusal like any other error of a handler. */
  refuse(reason: RefusalReason, detail?: string): void
}

export class LoneCaller {
  readonly caller: Caller
  readonly stubs: Stubs
  readonly watches: Watches
  /** Those that the test has not taken. */
  readonly requests: SentRequest[] = []
  readonly pendingCalls = { count: 0, max: Number.POSITIVE_INFINITY }
  readonly closing = new AbortController()
  /** The size of each frame, without its memory. */
  frameBytes = 0
  view = new View(['1 a'], ['1 a'])
  state = 'alive'
  /** Of each other member. */
  status = 'alive'
  now = 0
  readonly #timers = new Set<{ at: number; run(): void }>()
  #onUpdate: ((message: object) => string) | undefined

  constructor() {
    const timer = (milliseconds: number, run: () => void) => {
      const entry = { at: this.now + milliseconds, run }
      this.#timers.add(entry)
      return () => void this.#timers.delete(entry)
    }
    const sender = { request: this.#request.bind(this), countFailure() {} }
    const objectHooks = {
      clock: { now: () => this.now, timer, idleTimer: timer, defer: (run: () => void) => timer(0, run) },
      sleep: (milliseconds: number) => new Promise<void>((resolve) => timer(milliseconds, resolve)),
      retryContext: { sender, lifecycle: this },
      pendingCalls: this.pendingCalls,
      inContext: (run: () => unknown) => run(),
      subscribe: (_: string, handler: (message: object) => string) => (this.#onUpdate = handler),
    }
    const internals = { objectHooks, closed: this.closing.signal }
    // It also stands for the cluster, for its lifecycle and for the watch of its view.
    const cluster = Object(
      Object.assign(this, { [INTERNALS]: internals, member: () => this, retries: new Set() }),
    )
    const [topics, reports] = [topicsOf('kind'), Object({ count() {} })]
    this.caller = new Caller(
      cluster,
      topics,
      cluster,
      reports,
      new CallFailures(objectHooks.clock, undefined),
    )
    this.stubs = new Stubs('kind', this.caller, topics)
    this.watches = new Watches({ cluster, name: 'kind', topics, caller: this.caller, reports })
  }

  /** Calls a method. A failure is not reported as unhandled before the test looks at it. */
  call(options: SendOptions & { key?: string; isIdempotent?: boolean } = {}): Promise<unknown> {
    const { key = KEY, isIdempotent, ...rest } = options
    this.stubs.idempotent = new Set(isIdempotent ? ['add'] : [])
    const result = Object(this.stubs.get(key, rest)).add()
    result.catch(() => undefined)
    return result
  }

  /** Lets time pass until the next request is sent, and takes it. */
  async next(): Promise<SentRequest> {
    await this.advance(60_000, () => this.requests.length > 0)
    return this.requests.shift() ?? assert.fail('no request was sent')
  }

  async advance(milliseconds: number, isDone = () => false): Promise<void> {
    const until = this.now + milliseconds
    for (;;) {
      await new Promise(setImmediate)
      if (isDone()) return
      const [due] = [...this.#timers].filter(({ at }) => at <= until).sort((a, b) => a.at - b.at)
      this.now = Math.max(this.now, due?.at ?? until)
      if (due === undefined) return
      this.#timers.delete(due)
      due.run()
    }
  }

  /** A message of a holder. Returns the IDs of the reads that are no longer wanted. */
  update(...updates: WatchUpdate[]): string | undefined {
    return this.#onUpdate?.({ json: () => updates })
  }

  #request(
    to: Subscriber | undefined,
    topic: string,
    _: unknown,
    options: SendOptions,
    retriedCall: RetriedCallHooks,
  ) {
    const { promise, resolve, reject } = deferred<unknown>()
    const fail: SentRequest['fail'] = (reason, mayHaveRun, cause) =>
      reject(new RequestFailed({ member: to?.name, topic }, reason, mayHaveRun, cause))
    retriedCall.keepFrame(Object({ length: this.frameBytes, subarray() {} }))
    if (options.signal !== undefined) onAbort(options.signal, () => reject(options.signal?.reason))
    if (to === undefined) fail('not-alive', false)
    else
      this.requests.push({
        to: to.name,
        options: { ...options },
        respond: (result) => resolve({ from: to.name, text: () => encode('result', result) }),
        fail,
        refuse: (reason, detail = 'a detail') => fail('threw', true, refusal(reason, detail)),
      })
    return promise
  }
}
