/**
 * The lock of a leader in Consul: a key that is locked by a session. See "Application leader
 * elections" in Consul's documentation.
 *
 *     folkmoot/lead/NAME           the lock. The index at which it was taken is the token of the term; no later term has the same one
 *     folkmoot/lead-writes/NAME    changes with each write of the term
 *
 * Each write of a term checks that its session has the lock, and that the second key is as the
 * write before has left it. So Consul refuses writes of former terms, and a write that was delayed
 * and overtaken. The second key is there because all candidates wait for changes of the first one.
 */
import { InvalidArgument } from '../../errors/errors.ts'
import { StoreUnavailable } from '../../errors/stores.ts'
import type { Changes, Holding, Lock } from '../lead/lock.ts'
import {
  type AskStore,
  fromBase64,
  integerAt,
  listAt,
  type StoreAnswer,
  type StoreRequest,
  textAt,
  toBase64,
  valueAt,
} from '../lead/requests.ts'

/**
 * Longest wait for a change of the key, after which it is read again. Consul answers up to a
 * sixteenth later. Many proxies, and Consul 1.22.4, cut what lasts 30 s.
 */
const MAX_WAIT_MS = 25_000
const WAIT_SLACK_MS = 5_000
/** The longest lock delay that Consul allows (`MaxLockDelay`). */
const MAX_LOCK_DELAY_MS = 60_000

export interface ConsulLockOptions {
  readonly name: string
  /** Shown to operators as the holder. */
  readonly holder: string
  /** Time to live of the session, in milliseconds. */
  readonly ttl: number
  /**
   * The node of this process in the catalog. The session ends when it fails. Undefined if
   * the process is no node.
   */
  readonly node: string | undefined
}

export class ConsulLock implements Lock {
  readonly name: string
  /**
   * Consul ends a session early when its node fails or is taken out of the catalog. Then it holds
   * the lock back, but no longer than the lock delay. So a leader must renew its session within
   * that time, also where the session itself lives longer.
   */
  readonly ttl: number
  readonly #ask: AskStore
  readonly #options: ConsulLockOptions
  readonly #key: string
  readonly #writesKey: string
  readonly #holder: string

  /** Throws InvalidArgument for a name that Consul cannot have. */
  constructor(ask: AskStore, options: ConsulLockOptions) {
    if (!isPath(options.name))
      throw new InvalidArgument(
        `lead: Consul cannot have the name ${JSON.stringify(options.name)}. Its parts between slashes must not be empty, "." or ".."`,
      )
    this.name = options.name
    this.ttl = Math.min(options.ttl, MAX_LOCK_DELAY_MS)
    this.#ask = ask
    this.#options = options
    this.#key = `folkmoot/lead/${options.name}`
    this.#writesKey = `folkmoot/lead-writes/${options.name}`
    this.#holder = toBase64(options.holder)
  }

  async open(): Promise<string> {
    const { name, ttl, node } = this.#options
    const session = {
      Name: `lead ${name}`,
      TTL: `${ttl}ms`,
      LockDelay: `${this.ttl}ms`,
      Behavior: 'release',
      // Without a node of its own, the session belongs to the agent that is asked, and must not
      // depend on that agent's health.
      ...(node === undefined ? { NodeChecks: [] } : { Node: node, NodeChecks: ['serfHealth'] }),
    }
    const answer = await this.#put('/v1/session/create', session, ({ body }) => textAt(body, 'ID') !== '')
    return textAt(answer.body, 'ID')
  }

  async renew(session: string): Promise<'renewed' | 'ended'> {
    const { status } = await this.#put(`/v1/session/renew/${session}`, undefined, ({ status, body }) =>
      status === 200 ? textAt(body, 0, 'ID') === session : String(body).includes(session),
    )
    return status === 200 ? 'renewed' : 'ended'
  }

  async take(session: string): Promise<Holding | 'held' | 'later'> {
    const { status, body } = await this.#transact([
      { Verb: 'lock', Key: this.#key, Value: this.#holder, Session: session },
      { Verb: 'set', Key: this.#writesKey, Value: toBase64(session) },
    ])
    if (status === 200) return { session, token: indexIn(body, 0), version: indexIn(body, 1) }
    return textAt(body, 'Errors', 0, 'What').includes('lock delay') ? 'later' : 'held'
  }

  async write(holding: Holding, changes: Changes): Promise<Holding | 'over'> {
    const { session, version } = holding
    const { status, body } = await this.#transact([
      { Verb: 'check-session', Key: this.#key, Session: session },
      // The flags mark this write, to be found again if the answer is lost.
      {
        Verb: 'cas',
        Key: this.#writesKey,
        Value: toBase64(session),
        Flags: Number(version),
        Index: Number(version),
      },
      ...Object.entries(changes).map(([Key, value]) =>
        value === null ? { Verb: 'delete', Key } : { Verb: 'set', Key, Value: toBase64(value) },
      ),
    ])
    if (status === 200) return { ...holding, version: indexIn(body, 1) }
    const entry = valueAt((await this.#get(this.#writesKey, '?consistent')).body, 0)
    const isWritten = fromBase64(textAt(entry, 'Value')) === session && integerAt(entry, 'Flags') === version
    return isWritten ? { ...holding, version: integerAt(entry, 'ModifyIndex') } : 'over'
  }

  async close(session: string): Promise<void> {
    // Ending the session alone would hold the lock back for the lock delay.
    await this.#transact([{ Verb: 'unlock', Key: this.#key, Value: this.#holder, Session: session }])
    await this.#put(`/v1/session/destroy/${session}`, undefined, ({ body }) => body === true)
  }

  async whenFree(signal: AbortSignal): Promise<void> {
    const { body, index } = await this.#get(this.#key)
    if (textAt(body, 0, 'Session') === '') return
    const timeout = MAX_WAIT_MS + WAIT_SLACK_MS
    await this.#get(this.#key, `?index=${index}&wait=${MAX_WAIT_MS}ms`, { timeout, signal, waits: true })
  }

  #get(key: string, query = '', options: Partial<StoreRequest> = {}): Promise<StoreAnswer> {
    return this.#ask({
      method: 'GET',
      path: `/v1/kv/${key.split('/').map(encodeURIComponent).join('/')}${query}`,
      timeout: this.ttl / 3,
      // Only Consul says at which index a key is missing.
      isAnswer: ({ status, body, index }) => (status === 200 ? textAt(body, 0, 'Key') === key : index > 0),
      ...options,
    })
  }

  #put(path: string, body: unknown, isAnswer: (answer: StoreAnswer) => boolean): Promise<StoreAnswer> {
    return this.#ask({ method: 'PUT', path, body, timeout: this.ttl / 3, isAnswer })
  }

  #transact(operations: readonly object[]): Promise<StoreAnswer> {
    return this.#put(
      '/v1/txn',
      operations.map((KV) => ({ KV })),
      isOfTransaction,
    )
  }
}

/**
 * Whether Consul's HTTP server reads the name as it is. It answers 301 for paths that it would
 * write in another way.
 */
function isPath(name: string): boolean {
  const parts = name.replace(/\/$/, '').split('/')
  // Half a character has no code in UTF-8.
  return parts.every((part) => !['', '.', '..'].includes(part)) && !/\p{Surrogate}/u.test(name)
}

/** A transaction has either results or errors. */
export function isOfTransaction({ status, body }: StoreAnswer): boolean {
  return listAt(body, status === 200 ? 'Results' : 'Errors').length > 0
}

/** The index of a key after an operation of a transaction. */
function indexIn(body: unknown, operation: number): bigint {
  const index = integerAt(body, 'Results', operation, 'KV', 'ModifyIndex')
  if (index > 0n) return index
  throw new StoreUnavailable('consul', [{ url: '/v1/txn', error: `no result of operation ${operation}` }])
}
