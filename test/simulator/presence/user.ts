/** A process that uses presence, and checks the guarantees that it can observe by itself. */
import type { Cluster } from 'folkmoot'
import { type Presence, type PresenceEntry, type PresenceHandle, presence } from 'folkmoot/presence'
import type { SeededRandom } from '../../../src/util/random.ts'

export interface Value {
  readonly id: number
  readonly version: number
}

export const RULES = {
  own: 'a process reads its own changes at once, and only it makes them',
  converge: 'processes that reach each other converge on the same entries in the same order',
  prompt: 'without faults, a change arrives within 100 ms',
  vanish: 'entries vanish with their process or member',
  stay: 'the entries of a responding process stay visible',
  hidden: 'the entries of a silent process are hidden after about 30 s',
  forwards: 'a value never goes backwards',
  events: 'a copy kept from events equals get()',
  order: 'an entry sorts after every entry that its process had seen',
} as const

export class Broken extends Error {
  readonly rule: string

  constructor(rule: keyof typeof RULES, detail: string) {
    super(`${RULES[rule]}: ${detail}`)
    this.rule = RULES[rule]
  }
}

export interface Observer {
  readonly random: SeededRandom
  newId(owner: User): number
  onAdded(reader: User, entry: PresenceEntry<Value>): void
  onRemoved(reader: User, entry: PresenceEntry<Value>): void
}

export class User {
  readonly cluster: Cluster
  readonly name: string
  readonly own = new Map<number, { key: string; value: Value; handle?: PresenceHandle<Value> }>()
  /** Kept from the events. */
  readonly copy = new Set<PresenceEntry<Value>>()
  online: Presence<Value> | undefined
  readonly #observer: Observer
  readonly #versions = new Map<number, number>()
  /** A second name makes the processes use heartbeats. */
  idle: Presence | undefined

  constructor(cluster: Cluster, observer: Observer) {
    this.cluster = cluster
    this.name = cluster.localMember().name
    this.#observer = observer
  }

  get entries(): PresenceEntry<Value>[] {
    const { online } = this
    return online === undefined ? [] : [...online.keys()].sort().flatMap((key) => online.get(key))
  }

  async open(entries: number): Promise<void> {
    const online = await presence<Value>(this.cluster, 'test')
    this.online = online
    for (const entry of this.entries) this.#onAdded(entry)
    online.on('change', ({ added, removed }) => {
      for (const entry of removed) {
        if (!this.copy.delete(entry)) throw new Broken('events', `${this.name} removes an unknown entry`)
        if (!added.some(({ value }) => value.id === entry.value.id)) this.#observer.onRemoved(this, entry)
      }
      for (const entry of added) this.#onAdded(entry)
    })
    for (let i = 0; i < entries; i++) this.#add(online)
  }

  async openIdle(): Promise<void> {
    this.idle = await presence(this.cluster, 'idle')
    this.idle.add('key', null)
  }

  close(): void {
    this.online?.close()
    this.online = undefined
    this.own.clear()
    this.copy.clear()
    this.#versions.clear()
  }

  change(): void {
    const { online } = this
    const { random } = this.#observer
    if (online === undefined) return
    const own = [...this.own.values()].at(-1 - random.below(30))
    const kind = random.below(3)
    if (kind === 0 || own === undefined) return this.#add(online)
    if (kind === 1) {
      own.value = { id: own.value.id, version: own.value.version + 1 }
      own.handle?.update(own.value)
    } else {
      this.own.delete(own.value.id)
      own.handle?.remove()
    }
    const version = online.get(own.key).find(({ value }) => value.id === own.value.id)?.value.version
    if (version !== (kind === 1 ? own.value.version : undefined)) throw new Broken('own', this.name)
  }

  checkCopy(): void {
    const { entries, copy, online } = this
    const isEqual = entries.length === copy.size && entries.every((entry) => copy.has(entry))
    if (!isEqual || (online?.size ?? 0) !== copy.size) throw new Broken('events', this.name)
  }

  #add(online: Presence<Value>): void {
    const [key, id] = [`key ${this.#observer.random.below(60)}`, this.#observer.newId(this)]
    const value = { id, version: 0 }
    this.own.set(id, { key, value, handle: online.add(key, value) })
    const last = online.get(key).at(-1)
    if (last?.value.id !== id) throw new Broken('order', this.name)
  }

  #onAdded(entry: PresenceEntry<Value>): void {
    const { id, version } = entry.value
    if (version < (this.#versions.get(id) ?? 0)) throw new Broken('forwards', this.name)
    this.#versions.set(id, version)
    this.copy.add(entry)
    this.#observer.onAdded(this, entry)
  }
}
