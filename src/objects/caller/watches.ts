/**
 * `watch()`: a method that is called again whenever its result may have changed. That is after a notice of
 * its holder (`holder/watch-updates.ts`), after the loss of that holder, and at the latest after 30 s.
 */
import type { Cluster } from '../../cluster/cluster.ts'
import { type ClusterInternals, INTERNALS } from '../../cluster/internals.ts'
import { InvalidArgument } from '../../errors/errors.ts'
import { RequestFailed } from '../../errors/links.ts'
import type { Message, Subscription } from '../../links/types.ts'
import { assertKnownOptions } from '../../options/validation.ts'
import { onAbort } from '../../util/abort-signals.ts'
import type { View } from '../directory/view.ts'
import type { Topics } from '../protocol.ts'
import type { Reports } from '../reports.ts'
import type { WatchOptions } from '../types.ts'
import type { Caller } from './caller.ts'
import { LiveQuery } from './shared-read.ts'
import { encodeCall, stubOf } from './stubs.ts'
import { Watcher } from './watch-loop.ts'

/** For one kind in one process. A further loop fails with `full`. */
export const MAX_WATCHERS = 100_000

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
  readonly #queries = new Map<string, Map<string, LiveQuery>>()
  #notices: Subscription | undefined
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
      return new Watcher((watcher) => this.#join(watcher, key, method, call, signal))
    })
  }

  /** Others may serve the keys of a silent holder, which then sends no notice either. */
  onView(before: View, view: View): void {
    for (const [id, { name }] of before.holders) {
      const isSilent = before.hears(id) && view.silent.includes(id)
      if (!isSilent && view.holders.has(id)) continue
      for (const queries of this.#queries.values())
        for (const query of queries.values()) query.onHolderLost(name, isSilent)
    }
  }

  #join(
    watcher: Watcher,
    key: string,
    method: string,
    call: string,
    signal: AbortSignal | undefined,
  ): () => void {
    const { closed, objectHooks: hooks } = this.#internals
    const { topics } = this.#context
    if (signal?.aborted || closed.aborted) {
      watcher.end()
      return () => undefined
    }
    if (this.#size >= MAX_WATCHERS) {
      const detail = `this process has ${MAX_WATCHERS} watches of the kind`
      throw new RequestFailed({ member: undefined, topic: topics.watches }, 'full', false, detail)
    }
    this.#notices ??= hooks.subscribe(topics.notices, (notice) => this.#onNotice(notice))
    const queries = this.#queries.get(key) ?? new Map<string, LiveQuery>()
    const query = queries.get(call) ?? this.#createQuery(key, method, call)
    const listeners = [closed, ...(signal ? [signal] : [])].map((one) => onAbort(one, () => watcher.end()))
    this.#queries.set(key, queries.set(call, query))
    this.#size += 1
    query.add(watcher)
    return () => {
      for (const remove of listeners) remove()
      this.#size -= 1
      query.delete(watcher)
      if (query.hasEnded && queries.delete(call) && queries.size === 0) this.#queries.delete(key)
    }
  }

  /** A shared read belongs to the trace of none of its watchers. */
  #createQuery(key: string, method: string, call: string): LiveQuery {
    const { name, topics, caller, reports } = this.#context
    const { clock, inContext } = this.#internals.objectHooks
    const details = { method: `${name}/${method}`, isBackground: true }
    return new LiveQuery(clock, (signal) => {
      reports.count('watch-reads')
      return inContext(() => caller.call(topics.watches, key, call, { signal }, details))
    })
  }

  #onNotice(notice: Message): void {
    for (const key of notice.json<string[]>())
      for (const query of this.#queries.get(key)?.values() ?? []) query.refresh()
  }
}
