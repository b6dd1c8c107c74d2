/**
 * etcd as a state machine, as far as Folkmoot uses it: keys with revisions, leases, transactions,
 * watches, and tokens that are old when users change.
 */
import {
  integerAt,
  listAt,
  type StoreAnswer,
  type StoreRequest,
  textAt,
  valueAt,
} from '../../../src/stores/lead/requests.ts'
import type { StoreModel } from './store-model.ts'

interface Entry {
  readonly value: string
  readonly create: bigint
  readonly version: bigint
  readonly lease: string
}

interface Lease {
  readonly ttl: number
  endsAt: number
}

export class EtcdModel implements StoreModel {
  readonly #entries = new Map<string, Entry>()
  readonly #deletedAt = new Map<string, bigint>()
  readonly #leases = new Map<string, Lease>()
  #revision = 1n
  #lastLease = 0
  /** Counts the changes of users. */
  #users = 1

  answer({ path, body, authorization }: StoreRequest, now: number): StoreAnswer | undefined {
    const lease = textAt(body, 'ID')
    const header = { revision: String(this.#revision) }
    const token = `a token of ${this.#users}`
    if (path === '/v3/auth/authenticate') return ok({ header, token })
    if (authorization?.authorization !== token)
      return unmet(400, 3, 'etcdserver: revision of auth store is old')
    switch (path) {
      case '/v3/lease/grant': {
        this.#lastLease += 1
        const ttl = Number(valueAt(body, 'TTL')) * 1_000
        this.#leases.set(String(this.#lastLease), { ttl, endsAt: now + ttl })
        return ok({ header, ID: String(this.#lastLease), TTL: String(ttl / 1_000) })
      }
      case '/v3/lease/keepalive': {
        const found = this.#leases.get(lease)
        if (found !== undefined) found.endsAt = now + found.ttl
        const TTL = found && String(found.ttl / 1_000)
        return ok({ result: { header, ID: lease, ...(TTL !== undefined && { TTL }) } })
      }
      case '/v3/lease/revoke':
        if (!this.#leases.has(lease)) return NO_LEASE
        this.#end(lease)
        return ok({ header })
      case '/v3/kv/put':
        this.#put(textAt(body, 'key'), textAt(body, 'value'), textAt(body, 'lease'))
        return ok({ header })
      case '/v3/kv/range':
        return ok({ header, kvs: this.#keysIn(body).flatMap((key) => this.#shown(key)) })
      case '/v3/watch': {
        const after = integerAt(body, 'create_request', 'start_revision')
        const deletedAt = this.#deletedAt.get(textAt(body, 'create_request', 'key')) ?? 0n
        return deletedAt >= after ? ok({ result: { header, events: [{ type: 'DELETE' }] } }) : undefined
      }
      default:
        return this.#transact(body)
    }
  }

  pass(now: number): void {
    for (const [id, { endsAt }] of this.#leases) if (endsAt <= now) this.#end(id)
  }

  takes(body: unknown): boolean {
    return listAt(body, 'compare')
      .filter((compare) => textAt(compare, 'target') === 'CREATE')
      .every((compare) => this.#holds(compare))
  }

  disturb(): void {
    this.#users += 1
  }

  #transact(body: unknown): StoreAnswer {
    const isDone = listAt(body, 'compare').every((compare) => this.#holds(compare))
    const requests = listAt(body, isDone ? 'success' : 'failure')
    const lease = requests.map((request) => textAt(request, 'requestPut', 'lease')).find((id) => id !== '')
    if (lease !== undefined && !this.#leases.has(lease)) return NO_LEASE
    if (isDone) this.#revision += 1n
    const responses = requests.map((request) => {
      const put = valueAt(request, 'requestPut')
      if (put !== undefined) this.#put(textAt(put, 'key'), textAt(put, 'value'), textAt(put, 'lease'))
      return { response_range: { kvs: this.#shown(textAt(request, 'requestRange', 'key')) } }
    })
    const header = { revision: String(this.#revision) }
    return ok({ header, responses, ...(isDone && { succeeded: true }) })
  }

  #holds(compare: unknown): boolean {
    const entry = this.#entries.get(textAt(compare, 'key'))
    return textAt(compare, 'target') === 'CREATE'
      ? (entry?.create ?? 0n) === integerAt(compare, 'createRevision')
      : (entry?.version ?? 0n) === integerAt(compare, 'version')
  }

  #put(key: string, value: string, lease: string): void {
    const before = this.#entries.get(key)
    const create = before?.create ?? this.#revision
    this.#entries.set(key, { value, create, version: (before?.version ?? 0n) + 1n, lease })
  }

  #end(lease: string): void {
    this.#leases.delete(lease)
    for (const [key, entry] of this.#entries) {
      if (entry.lease !== lease) continue
      this.#revision += 1n
      this.#entries.delete(key)
      this.#deletedAt.set(key, this.#revision)
    }
  }

  #keysIn(range: unknown): string[] {
    const [first, end] = [textAt(range, 'key'), textAt(range, 'range_end')]
    if (end === '') return [first]
    return [...this.#entries.keys()].filter((key) => atob(key) >= atob(first) && atob(key) < atob(end))
  }

  #shown(key: string): object[] {
    const entry = this.#entries.get(key)
    if (entry === undefined) return []
    const { create, version, lease, value } = entry
    return [{ create_revision: String(create), version: String(version), lease, value }]
  }
}

function unmet(status: number, code: number, message: string): StoreAnswer {
  return { status, body: { code, message }, index: 0 }
}

const NO_LEASE = unmet(404, 5, 'etcdserver: requested lease not found')

function ok(body: unknown): StoreAnswer {
  return { status: 200, body, index: 0 }
}
