/**
 * `watch()`: a method that is called again whenever its result may have changed. Usually its holder does that
 * (`holder/watch-updates.ts`). This process reads again when the holder asks for it, after the loss of that holder,
 * and at the latest after 30 s.
 */
import type { Cluster } from '../../cluster/cluster.ts'
import { type ClusterInternals, INTERNALS } from '../../cluster/internals.ts'
import { InvalidArgument } from '../../errors/errors.ts'
import { RequestFailed } from '../../errors/links.ts'
import type { Message, Subscription } from '../../links/types.ts'
import { assertKnownOptions } from '../../options/validation.ts'
import { onAbort } from '../../util/abort-signals.ts'
import type { View } from '../directory/view.ts'
import { isPushed, READ_HEADER, type Topics, type WatchUpdate } from '../protocol.ts'
import type { Reports } from '../reports.ts'
import type { WatchOptions } from '../types.ts'
import type { Caller } from './caller.ts'
import { SharedRead } from './shared-read.ts'
import { encodeCall, stubOf, withMethod } from './stubs.ts'
import { WatchLoop } from './watch-loop.ts'

/** For one kind in one process. A further loop fails with `full`. */
export const MAX_WATCH_LOOPS = 100_000

interface WatchesContext {
  readonly cluster: Cluster
  readonly name: string
  readonly topics: Topics
  readonly caller: Caller
  readonly reports: Reports
}

export class Watches {
  readonly #context: WatchesContext
  readonly #internals: ClusterInternals
  /** By key, and by the encoded call. */
  readonly #reads = new Map<string, Map<string, SharedRead>>()
  #updates: Subscription | undefined
  #size = 0

  constructor(context: WatchesContext) {
    this.#context = context
    this.#internals = context.cluster[INTERNALS]
  }

  /** The loops that have begun, and have not ended. */
  get size(): number {
    return this.#size
  }

  watch(key: string, options: WatchOptions = {}): object {
    assertKnownOptions('watch', options, ['signal'])
    const { signal } = options
    if (signal !== undefined && typeof signal?.addEventListener !== 'function')
      throw new InvalidArgument('watch: signal must be an AbortSignal')
    return stubOf((method, args) => {
      const call = encodeCall(method, args)
      return new WatchLoop((loop) => this.#join(loop, key, method, call, signal))
    })
  }

  /** Others may serve the keys of a silent holder, which then sends no update either. */
  onView(before: View, view: View): void {
    for (const [id, { name }] of before.holders) {
      const isSilent = before.hears(id) && view.silent.includes(id)
      if (!isSilent && view.holders.has(id)) continue
      for (const reads of this.#reads.values())
        for (const read of reads.values()) read.onHolderLost(name, isSilent)
    }
  }

  #join(
    loop: WatchLoop,
    key: string,
    method: string,
    call: string,
    signal: AbortSignal | undefined,
  ): () => void {
    const { closed, objectHooks: hooks } = this.#internals
    const { topics } = this.#context
    if (signal?.aborted || closed.aborted) {
      loop.end()
      return () => undefined
    }
    if (this.#size >= MAX_WATCH_LOOPS) {
      const detail = `this process has ${MAX_WATCH_LOOPS} watches of the kind`
      throw new RequestFailed({ member: undefined, topic: topics.watches }, 'full', false, detail)
    }
    this.#updates ??= hooks.subscribe(topics.updates, (update) => this.#onUpdate(update))
    const reads = this.#reads.get(key) ?? new Map<string, SharedRead>()
    const read = reads.get(call) ?? this.#createRead(key, method, call)
    const listeners = [closed, ...(signal ? [signal] : [])].map((one) => onAbort(one, () => loop.end()))
    this.#reads.set(key, reads.set(call, read))
    this.#size += 1
    read.add(loop)
    return () => {
      for (const remove of listeners) remove()
      this.#size -= 1
      read.delete(loop)
      if (read.hasEnded && reads.delete(call) && reads.size === 0) this.#reads.delete(key)
    }
  }

  /** A shared read belongs to the trace of none of its loops. */
  #createRead(key: string, method: string, call: string): SharedRead {
    const { name, topics, caller, reports } = this.#context
    const { clock, inContext } = this.#internals.objectHooks
    const details = { method: `${name}/${method}`, isBackground: true }
    return new SharedRead(clock, (signal, id, last = '') => {
      const headers = isPushed(call, last) ? { [READ_HEADER]: id } : undefined
      reports.count('watch-reads')
      return inContext(() => caller.call(topics.watches, key, call, { signal, headers }, details)).catch(
        (failure) => {
          throw withMethod(failure, details.method)
        },
      )
    })
  }

  #onUpdate(message: Message): string {
    const unwanted: string[] = []
    for (const update of message.json<WatchUpdate[]>()) {
      if (typeof update === 'string') {
        for (const read of this.#reads.get(update)?.values() ?? []) read.refresh()
        continue
      }
      const [key, call, id, result] = update
      if (this.#reads.get(key)?.get(call)?.onPushed(id, result)) this.#context.reports.count('watch-reads')
      else unwanted.push(id)
    }
    return unwanted.join(',')
  }
}
