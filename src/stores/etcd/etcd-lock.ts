/**
 * The leader lock in etcd: a key that is created under a lease and expires with it. See etcd's
 * `concurrency` package, whose elections use such keys.
 *
 *     create_revision of the key    the term's fencing token; no later key has the same one
 *     version of the key            1, plus one for each write of the term
 *
 * Each write checks both, so etcd rejects writes of former terms, and a delayed write that was
 * overtaken.
 */
import type { Changes, Holding, Lock } from '../lead/lock.ts'
import {
  type AskStore,
  integerAt,
  listAt,
  type StoreAnswer,
  textAt,
  toBase64,
  valueAt,
} from '../lead/requests.ts'
import { isOfEtcd, isOfLease } from './answers.ts'

/**
 * The duration of a watch, after which the key is read again: a connection can die silently, and
 * many proxies close those that are idle for 30 s.
 */
const MAX_WATCH_MS = 25_000

export interface EtcdLockOptions {
  readonly name: string
  /** Shown to operators as the holder. */
  readonly holder: string
  /** Time to live of the lease, in milliseconds. */
  readonly ttl: number
}

export class EtcdLock implements Lock {
  readonly name: string
  readonly ttl: number
  readonly #ask: AskStore
  readonly #key: string
  readonly #holder: string

  constructor(ask: AskStore, { name, holder, ttl }: EtcdLockOptions) {
    this.name = name
    this.#ask = ask
    this.#key = toBase64(`/folkmoot/lead/${name}`)
    this.#holder = toBase64(holder)
    this.ttl = ttl
  }

  async open(): Promise<string> {
    // Leases last whole seconds. A longer one is harmless, since this process ends its term by its
    // own clock.
    const request = { TTL: Math.ceil(this.ttl / 1_000) }
    const { body } = await this.#call('lease/grant', request, ({ body }) => textAt(body, 'ID') !== '')
    return textAt(body, 'ID')
  }

  async renew(session: string): Promise<'renewed' | 'ended'> {
    const { body } = await this.#call('lease/keepalive', { ID: session }, isOfLease(session))
    return integerAt(body, 'result', 'TTL') > 0n ? 'renewed' : 'ended'
  }

  async take(session: string): Promise<Holding | 'held'> {
    const key = this.#key
    const { status, body } = await this.#call('kv/txn', {
      compare: [{ key, target: 'CREATE', createRevision: '0' }],
      success: [{ requestPut: { key, value: this.#holder, lease: session } }],
      failure: [{ requestRange: { key } }],
    })
    // The lease may have expired in the meantime.
    if (status !== 200) return 'held'
    if (valueAt(body, 'succeeded') === true)
      return { session, token: integerAt(body, 'header', 'revision'), version: 1n }
    // The key exists, possibly from an earlier attempt whose response was lost.
    const entry = entryIn(body)
    if (textAt(entry, 'lease') !== session) return 'held'
    return { session, token: integerAt(entry, 'create_revision'), version: integerAt(entry, 'version') }
  }

  async write(holding: Holding, changes: Changes): Promise<Holding | 'over'> {
    const key = this.#key
    const { session, token, version } = holding
    const { status, body } = await this.#call('kv/txn', {
      compare: [
        { key, target: 'CREATE', createRevision: String(token) },
        { key, target: 'VERSION', version: String(version) },
      ],
      success: [
        { requestPut: { key, value: this.#holder, lease: session } },
        ...Object.entries(changes).map(([name, value]) =>
          value === null
            ? { requestDeleteRange: { key: toBase64(name) } }
            : { requestPut: { key: toBase64(name), value: toBase64(value) } },
        ),
      ],
      failure: [{ requestRange: { key } }],
    })
    // The lease has expired, and the key with it.
    if (status !== 200) return 'over'
    const written = { session, token, version: version + 1n }
    if (valueAt(body, 'succeeded') === true) return written
    // An earlier attempt may have succeeded, with its response lost.
    const entry = entryIn(body)
    const isWritten =
      integerAt(entry, 'create_revision') === token && integerAt(entry, 'version') === written.version
    return isWritten ? written : 'over'
  }

  async close(session: string): Promise<void> {
    await this.#call('lease/revoke', { ID: session })
  }

  async whenFree(signal: AbortSignal): Promise<void> {
    const key = this.#key
    const { body } = await this.#call('kv/range', { key })
    if (listAt(body, 'kvs').length === 0) return
    const after = integerAt(body, 'header', 'revision') + 1n
    await this.#ask({
      path: '/v3/watch',
      body: { create_request: { key, start_revision: String(after), filters: ['NOPUT'] } },
      timeout: MAX_WATCH_MS,
      signal,
      waits: true,
      isAnswer: isOfEtcd,
      // An event, or the end of the watch, such as for a revision that etcd has compacted.
      until: (value) =>
        listAt(value, 'result', 'events').length > 0 || valueAt(value, 'result', 'canceled') === true,
    })
  }

  #call(
    path: string,
    body: unknown,
    isAnswer: (answer: StoreAnswer) => boolean = isOfEtcd,
  ): Promise<StoreAnswer> {
    return this.#ask({ path: `/v3/${path}`, body, timeout: this.ttl / 3, isAnswer })
  }
}

/** The entry of the key, which a transaction reads when it changes nothing. */
function entryIn(body: unknown): unknown {
  return valueAt(body, 'responses', 0, 'response_range', 'kvs', 0)
}
