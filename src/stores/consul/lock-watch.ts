/**
 * Waits for the release of locks with one blocking query, whatever the number of names. Consul
 * accepts 200 connections from all processes of a host together.
 *
 * The query lists the keys under the longest prefix that the awaited keys share, so that it does not
 * return the locks of other applications.
 */
import { untilAborted } from '../../cluster/actor-client.ts'
import { type AskStore, listAt, textAt } from '../lead/requests.ts'

/**
 * A dead server looks like a quiet one until the query times out, and the next read then fails over.
 * Both together fit into the shortest `ttl`, 10 s.
 */
const QUERY_TIMEOUT_MS = 5_000
/** Consul adds up to a sixteenth to this time. */
const QUERY_WAIT_MS = 4_000

interface Watch {
  readonly prefix: string
  readonly stop: AbortController
  /** The result of the last query. Undefined before the first one, and after one without a response. */
  listing?: { readonly heldKeys: ReadonlySet<string>; readonly index: number } | undefined
  query?: Promise<void> | undefined
}

export class LockWatch {
  readonly #ask: AskStore
  /** Undefined while no call waits. */
  #watch: Watch | undefined
  #waitingCalls = 0

  constructor(ask: AskStore) {
    this.#ask = ask
  }

  /** Resolves when the latest listing shows no session for the key. */
  async whenFree(key: string, signal: AbortSignal): Promise<void> {
    this.#waitingCalls += 1
    try {
      for (;;) {
        const watch = this.#extendTo(key)
        if (watch.listing?.heldKeys.has(key) === false) return
        watch.query ??= this.#list(watch)
        await untilAborted(watch.query, signal, () => undefined)
      }
    } finally {
      if (--this.#waitingCalls === 0) {
        this.#watch?.stop.abort()
        this.#watch = undefined
      }
    }
  }

  /** Replaces the watch if its prefix does not cover the key. */
  #extendTo(key: string): Watch {
    const current = this.#watch
    if (current !== undefined && key.startsWith(current.prefix)) return current
    current?.stop.abort()
    this.#watch = { prefix: commonPrefix(current?.prefix ?? key, key), stop: new AbortController() }
    return this.#watch
  }

  async #list(watch: Watch): Promise<void> {
    const { prefix, listing, stop } = watch
    const blocking = listing === undefined ? '' : `&index=${listing.index}&wait=${QUERY_WAIT_MS}ms`
    try {
      const { body, index } = await this.#ask({
        method: 'GET',
        path: `${pathOfKey(prefix)}?recurse${blocking}`,
        timeout: QUERY_TIMEOUT_MS,
        signal: stop.signal,
        waits: listing !== undefined,
        isAnswer: ({ status, body, index }) => index > 0 && (status !== 200 || Array.isArray(body)),
      })
      const held = listAt(body).filter((entry) => textAt(entry, 'Session') !== '')
      const heldKeys = new Set(held.map((entry) => textAt(entry, 'Key')))
      watch.listing = index === 0 ? undefined : { heldKeys, index }
    } catch (error) {
      // If the watch was replaced, its calls continue with the new one.
      if (!stop.signal.aborted) throw error
    } finally {
      watch.query = undefined
    }
  }
}

export function pathOfKey(key: string): string {
  return `/v1/kv/${key.split('/').map(encodeURIComponent).join('/')}`
}

function commonPrefix(one: string, other: string): string {
  const characters = [...one]
  while (!other.startsWith(characters.join(''))) characters.pop()
  // Consul redirects a path that ends in `/.` or `/..`.
  return characters.join('').replace(/\/\.\.?$/, '/')
}
