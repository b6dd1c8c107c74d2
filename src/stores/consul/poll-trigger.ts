/**
 * Decides when locks are polled: after each change below their prefix, or by a timer if Consul refuses
 * to report changes. Each release also ends a session, which cuts that timer and the rate limit short.
 */
import { StoreRefused } from '../../errors/stores.ts'
import { CLOCK } from '../lead/clock.ts'
import { type AskStore, listAt, TOO_LARGE } from '../lead/requests.ts'
import { pathOfKey, QUERY_TIMEOUT_MS, queryOf } from './key-reads.ts'

/** Takes the end of a prefix as the separator of a folder. Consul may refuse a path that ends in a dot or a space. */
const AS_FOLDER = /^(.*[^.\s])(.+)$/su
/** There can be other keys beside a folder. */
const MAX_RESPONSE_CHARS = 4_096
/** The locks and writes of other applications can trigger polls, so their rate is limited. */
const MIN_AVERAGE_INTERVAL_MS = 250
const MAX_BURST_POLLS = 8
const TIMER_INTERVAL_MS = 500
/**
 * The sessions of a node that does not exist. The query needs no permission, and returns an empty list
 * when any session begins or ends. Consul does not document that, so nothing but speed depends on it.
 */
export const NO_SESSIONS_PATH = '/v1/session/node/~'
const MIN_SESSION_QUERY_INTERVAL_MS = 50

interface ChangeQuery {
  readonly path: string
  readonly parameters: readonly string[]
  readonly mustBeEmpty: boolean
}

/**
 * The queries that return after a change below a prefix without listing its keys, the better one first.
 * The folder `lead` also includes `lead-writes`, which changes with each write of any leader.
 */
function changeQueriesOf(prefix: string): ChangeQuery[] {
  const [, folder = '', separator = ''] = AS_FOLDER.exec(prefix) ?? []
  // For a prefix without keys, Consul watches the nearest one that has some. It does not document that.
  const ofNoKeys = { path: `${prefix},`, parameters: ['keys'], mustBeEmpty: true }
  // That folder would include all other names.
  if (folder.endsWith('/')) return [ofNoKeys]
  // Consul lists a folder as one entry. A token may be allowed to list only the inside of that folder.
  const parameters = ['keys', `separator=${encodeURIComponent(separator)}`]
  return [{ path: folder, parameters, mustBeEmpty: false }, ofNoKeys]
}

export class PollTrigger {
  readonly #ask: AskStore
  readonly #stop: AbortSignal
  #index = 0
  #prefix = ''
  /** Those that have not turned out to be unusable. */
  #queries: ChangeQuery[] = []
  #allowedAt = Number.NEGATIVE_INFINITY
  #sessionsIndex = 0
  #sessionsQuery: Promise<void> | undefined

  constructor(ask: AskStore, stop: AbortSignal) {
    this.#ask = ask
    this.#stop = stop
  }

  /** `interrupt` counts as a change. */
  async whenDue(prefix: string, interrupt: AbortSignal): Promise<void> {
    if (prefix !== this.#prefix) {
      this.#prefix = prefix
      this.#queries = changeQueriesOf(prefix)
      this.#index = 0
    }
    const lastIndex = this.#index
    if (!(await this.#waitForChange(interrupt))) {
      await this.#pause(TIMER_INTERVAL_MS)
      return
    }
    const pauseMs = this.#countPoll()
    if (pauseMs > 0) {
      const haveSessionsChanged = await this.#pause(pauseMs)
      if (haveSessionsChanged) return
      // These changes were no releases, and the other query may not see them.
      this.#queries.reverse()
      await this.#renewIndex(interrupt)
    } else if (this.#queries[0].mustBeEmpty && this.#index === lastIndex) {
      // For a prefix without keys, any write makes the index too old to block, even one that ends no query.
      await this.#renewIndex(interrupt)
    }
  }

  /** A leader that drains releases many locks in a row, so a poll that finds one allows a new burst. */
  onRelease(): void {
    this.#allowedAt = Number.NEGATIVE_INFINITY
  }

  /** Returns the time for which the poll has to wait. */
  #countPoll(): number {
    const now = CLOCK.now()
    const earliest = now - MAX_BURST_POLLS * MIN_AVERAGE_INTERVAL_MS
    this.#allowedAt = Math.min(now, Math.max(this.#allowedAt, earliest)) + MIN_AVERAGE_INTERVAL_MS
    return this.#allowedAt - now
  }

  async #renewIndex(interrupt: AbortSignal): Promise<void> {
    this.#index = 0
    await this.#waitForChange(interrupt)
  }

  /** Ends early, with true, if a session has begun or ended since the last pause. */
  async #pause(durationMs: number): Promise<boolean> {
    this.#sessionsQuery ??= this.#waitForSessions()
    const hasChanged = this.#sessionsQuery.then(() => true)
    const timer = new AbortController()
    try {
      // The query also ends when the polling stops.
      if (!(await Promise.race([hasChanged, CLOCK.sleep(durationMs, timer.signal)]))) return false
      this.#sessionsQuery = undefined
      return true
    } finally {
      timer.abort()
    }
  }

  async #waitForSessions(): Promise<void> {
    await CLOCK.sleep(MIN_SESSION_QUERY_INTERVAL_MS, this.#stop)
    const { parameters, ...query } = queryOf(this.#sessionsIndex)
    const answer = await this.#ask({
      ...query,
      method: 'GET',
      path: `${NO_SESSIONS_PATH}?${parameters.join('&')}`,
      signal: this.#stop,
      maxChars: () => MAX_RESPONSE_CHARS,
    }).catch(() => undefined)
    this.#sessionsIndex = answer?.index ?? 0
    // A query that cannot block must not cause a stream of polls.
    if (this.#sessionsIndex === 0 && !query.waits) await CLOCK.sleep(QUERY_TIMEOUT_MS, this.#stop)
  }

  /** Returns false if no query has succeeded. The next poll then shows whether there is an outage. */
  async #waitForChange(interrupt: AbortSignal): Promise<boolean> {
    const change = this.#queries.at(0)
    if (change === undefined) return false
    const { parameters, ...query } = queryOf(this.#index)
    const signal = query.waits ? interrupt : this.#stop
    try {
      const { body, index } = await this.#ask({
        ...query,
        method: 'GET',
        path: pathOfKey(change.path, [...change.parameters, ...parameters]),
        signal,
        maxChars: () => MAX_RESPONSE_CHARS,
      })
      this.#index = index
      const hasTooManyKeys = body === TOO_LARGE || (change.mustBeEmpty && listAt(body).length > 0)
      // If a proxy removes the index, no query can block.
      if (body === undefined || (index > 0 && !hasTooManyKeys)) return true
    } catch (error) {
      if (!(error instanceof StoreRefused)) return signal.aborted
    }
    this.#queries.shift()
    this.#index = 0
    return this.#waitForChange(interrupt)
  }
}
