/**
 * Consul as a state machine, as far as `lead()` uses it: sessions, locks with their delay,
 * transactions and blocking queries.
 */
import { type StoreAnswer, type StoreRequest, textAt, valueAt } from '../../../src/stores/lead/requests.ts'
import type { StoreModel } from './store-model.ts'

interface Entry {
  readonly value: string
  readonly flags: number
  readonly session: string
  readonly index: number
}

interface Session {
  readonly ttl: number
  readonly delay: number
  endsAt: number
}

/** The longest lock delay (`MaxLockDelay` in `agent/structs/structs.go` of Consul). */
const MAX_LOCK_DELAY_MS = 60_000

export class ConsulModel implements StoreModel {
  #entries = new Map<string, Entry>()
  readonly #sessions = new Map<string, Session>()
  readonly #delays = new Map<string, number>()
  readonly #random: () => number
  #index = 1
  #lastSession = 0

  constructor(random: () => number) {
    this.#random = random
  }

  answer({ method, path, body }: StoreRequest, now: number): StoreAnswer | undefined {
    if (method === 'GET') return this.#read(new URL(path, 'http://consul'))
    const id = path.split('/').at(-1) ?? ''
    if (path === '/v1/session/create') {
      this.#lastSession += 1
      const [ttl, delay] = ['TTL', 'LockDelay'].map((name) => Number(textAt(body, name).replace('ms', '')))
      this.#sessions.set(`s${this.#lastSession}`, {
        ttl,
        delay: Math.min(delay, MAX_LOCK_DELAY_MS),
        endsAt: now + this.#life(ttl),
      })
      return ok({ ID: `s${this.#lastSession}` })
    }
    if (path.startsWith('/v1/session/renew/')) {
      const session = this.#sessions.get(id)
      if (session === undefined) return { status: 404, body: `Session id '${id}' not found`, index: 0 }
      session.endsAt = now + this.#life(session.ttl)
      return ok([{ ID: id }])
    }
    if (path.startsWith('/v1/session/destroy/')) {
      this.#end(id, now)
      return ok(true)
    }
    return this.#transact(body, now)
  }

  pass(now: number): void {
    for (const [id, { endsAt }] of this.#sessions) if (endsAt <= now) this.#end(id, now)
  }

  takes(body: unknown): boolean {
    return operationsOf(body)
      .filter((operation) => textAt(operation, 'Verb') === 'check-session')
      .every(
        (operation) => this.#entries.get(textAt(operation, 'Key'))?.session === textAt(operation, 'Session'),
      )
  }

  /** The node of a session fails its health check, and the session ends at once. */
  disturb(now: number): void {
    const ids = [...this.#sessions.keys()]
    this.#end(ids[Math.floor(this.#random() * ids.length)] ?? '', now)
  }

  /** Consul ends a session up to one time to live late. */
  #life(ttl: number): number {
    return ttl * (1 + this.#random())
  }

  #read({ pathname, searchParams }: URL): StoreAnswer | undefined {
    const Key = decodeURIComponent(pathname.replace('/v1/kv/', ''))
    const entry = this.#entries.get(Key)
    if (entry === undefined) return { status: 404, body: '', index: this.#index }
    const { value, flags, session, index } = entry
    if (index === Number(searchParams.get('index'))) return undefined
    const shown = {
      Key,
      Value: value,
      Flags: flags,
      ModifyIndex: index,
      ...(session !== '' && { Session: session }),
    }
    return { status: 200, body: [shown], index }
  }

  #transact(body: unknown, now: number): StoreAnswer {
    const before = new Map(this.#entries)
    this.#index += 1
    const Results: object[] = []
    const Errors: object[] = []
    for (const [i, operation] of operationsOf(body).entries()) {
      const problem = this.#operate(operation, now)
      if (problem === '') {
        const entry = this.#entries.get(textAt(operation, 'Key'))
        if (entry !== undefined)
          Results.push({ KV: { Key: textAt(operation, 'Key'), ModifyIndex: entry.index } })
      } else Errors.push({ OpIndex: i, What: problem })
    }
    if (Errors.length === 0) return ok({ Results })
    this.#entries = before
    return { status: 409, body: { Errors }, index: 0 }
  }

  #operate(operation: unknown, now: number): string {
    const [verb, key, value, session] = ['Verb', 'Key', 'Value', 'Session'].map((name) =>
      textAt(operation, name),
    )
    const entry = this.#entries.get(key)
    const flags = Number(valueAt(operation, 'Flags') ?? 0)
    switch (verb) {
      case 'lock':
        if (!this.#sessions.has(session)) return 'invalid session'
        if ((this.#delays.get(key) ?? 0) > now) return 'failed to lock due to lock delay'
        if (entry !== undefined && entry.session !== '' && entry.session !== session)
          return 'lock is already held'
        this.#set(key, { value, flags, session })
        return ''
      case 'unlock':
        if (entry?.session !== session) return 'lock is not held'
        this.#set(key, { value, flags, session: '' })
        return ''
      case 'check-session':
        return entry?.session === session ? '' : 'failed session check'
      case 'cas':
        if ((entry?.index ?? 0) !== Number(valueAt(operation, 'Index'))) return 'index is stale'
        this.#set(key, { value, flags, session: entry?.session ?? '' })
        return ''
      case 'set':
        this.#set(key, { value, flags, session: entry?.session ?? '' })
        return ''
      case 'delete':
        this.#entries.delete(key)
        return ''
      default:
        throw new Error(`the model does not know ${verb}`)
    }
  }

  /** An entry that stays as it is keeps its index. */
  #set(key: string, wanted: Omit<Entry, 'index'>): void {
    const entry = this.#entries.get(key)
    const isSame =
      entry?.value === wanted.value && entry.flags === wanted.flags && entry.session === wanted.session
    if (!isSame) this.#entries.set(key, { ...wanted, index: this.#index })
  }

  #end(id: string, now: number): void {
    const session = this.#sessions.get(id)
    if (session === undefined) return
    this.#sessions.delete(id)
    this.#index += 1
    for (const [key, entry] of this.#entries) {
      if (entry.session !== id) continue
      this.#entries.set(key, { ...entry, session: '', index: this.#index })
      this.#delays.set(key, now + session.delay)
    }
  }
}

function operationsOf(body: unknown): unknown[] {
  return Array.isArray(body) ? body.map((operation) => valueAt(operation, 'KV')) : []
}

function ok(body: unknown): StoreAnswer {
  return { status: 200, body, index: 0 }
}
