/** One presence of a process: its API, its events and its lifetime. */
import { EventEmitter } from 'node:events'
import type { Cluster } from '../cluster/cluster.ts'
import type { MemberFilter } from '../cluster/event-types.ts'
import { INTERNALS } from '../cluster/internals.ts'
import { ClusterClosed, InvalidArgument } from '../errors/errors.ts'
import type { StandardSchema } from '../typed/standard-schema.ts'
import { Counters } from '../util/counters.ts'
import { PRESENCE_TOPIC_PREFIX } from '../util/presence-topic.ts'
import type { PresenceContext } from './context.ts'
import { EntryTable } from './entries.ts'
import { Owner } from './owner.ts'
import { Peers } from './peers.ts'
import { register } from './registry.ts'
import type { InvalidEntry, Presence, PresenceEntry, PresenceEvents, PresenceHandle } from './types.ts'

export class OpenPresence extends EventEmitter<PresenceEvents> implements Presence {
  readonly #context: PresenceContext & { isClosed: boolean }
  readonly #entries = new EntryTable(() => this.listenerCount('change') > 0)
  readonly #owner: Owner
  readonly #peers: Peers
  readonly #cleanups: (() => void)[]
  readonly #announced: Promise<void>
  /** The events of a listener's own changes wait here, so that all listeners get one order. */
  readonly #emits: (() => void)[] = []
  #lastTurn = Promise.resolve()

  constructor(cluster: Cluster, name: string, filter: MemberFilter, schema: StandardSchema | undefined) {
    super()
    const topic = PRESENCE_TOPIC_PREFIX + name
    const counters = new Counters()
    const label = `presence=${name}`
    this.#context = {
      cluster,
      topic,
      schema,
      entries: this.#entries,
      isClosed: false,
      emit: (invalid = []) => this.#emit(invalid),
      count: (what) => counters.add(`presence.${what}{${label}}`),
      dropped: (reason) => counters.add(`presence.dropped{${label},reason=${reason}}`),
      turn: () => {
        this.#lastTurn = this.#lastTurn.then(() => new Promise((resolve) => setImmediate(resolve)))
        return this.#lastTurn
      },
    }
    this.#owner = new Owner(this.#context)
    this.#peers = new Peers(this.#context, this.#owner, filter)
    const report = () =>
      counters.report({
        [`presence.entries{${label}}`]: this.size,
        [`presence.entries.own{${label}}`]: this.#owner.size,
        [`presence.peers{${label}}`]: this.#peers.size,
        [`presence.unreachable{${label}}`]: this.unreachable.length,
      })
    const components = { owner: this.#owner, peers: this.#peers, close: () => this.close() }
    const { ready, unregister } = register(cluster, topic, components)
    this.#announced = ready
    const internals = cluster[INTERNALS]
    internals.presences ??= new Map()
    internals.presences.set(name, this)
    this.#cleanups = [unregister, internals.addMetrics(report), () => internals.presences?.delete(name)]
  }

  get size(): number {
    return this.#entries.size
  }

  get unreachable(): string[] {
    return this.#peers.unreachable
  }

  /** Resolves at once when the presence is closed. */
  load(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#cleanups.push(resolve)
      this.#peers.load(this.#announced).then(resolve, reject)
    })
  }

  add(key: string, value: unknown): PresenceHandle {
    if (this.#context.cluster.state === 'shutdown') throw new ClusterClosed('add')
    if (this.#context.isClosed) throw new InvalidArgument('add: the presence is closed')
    return this.#owner.add(key, value)
  }

  get(key: string): PresenceEntry[] {
    return this.#entries.get(key)
  }

  count(key: string): number {
    return this.#entries.count(key)
  }

  keys(): IterableIterator<string> {
    return this.#entries.keys()
  }

  close(): void {
    this.#context.isClosed = true
    for (const cleanup of this.#cleanups.splice(0)) cleanup()
    this.#peers.close()
    this.#owner.close()
    this.#entries.clear()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  #emit(invalid: readonly InvalidEntry[]): void {
    const emits = this.#emits
    const isEmitting = emits.length > 0
    for (const change of this.#entries.takeChanges()) emits.push(() => this.emit('change', change))
    for (const entry of invalid) emits.push(() => this.emit('invalid', entry))
    if (isEmitting || emits.length === 0) return
    this.#context.cluster[INTERNALS].inContext(() => {
      for (const emit of emits) if (!this.#context.isClosed) callOrRaise(emit)
    })
    emits.length = 0
  }
}

/** A listener's error becomes an uncaught exception, and does not interrupt the change. */
function callOrRaise(run: () => void): void {
  try {
    run()
  } catch (error) {
    setImmediate(() => {
      throw error
    })
  }
}
