/**
 * The call `lead()` of Consul and etcd: its arguments, and the end of all leads when a
 * member leaves.
 */
import { InvalidArgument } from '../../errors/errors.ts'
import { assertKnownOptions, assertSignal } from '../../options/checks.ts'
import type { Logger } from '../../options/options.ts'
import { leadEndingOf } from './cluster-ending.ts'
import { type LeadOptions, lead, type TtlBounds, ttlOf, type Work } from './lead.ts'
import type { Clock, Lock } from './lock.ts'
import type { Term } from './term.ts'

export interface Leading {
  /**
   * Runs `work` while this process is the only leader of `name`, and settles with its result once
   * the lock is released. If the term ends first, its signal aborts, and `work` runs again in this
   * process's next term. It waits while the store is down.
   *
   * @throws {StoreRefused} On a permanent error, such as a missing permission.
   * @throws {ClusterLeft} If the member drains or leaves while it is waiting to lead.
   * @example
   * await store.lead('nightly', async ({ signal, write }) => write({ report: await build(signal) }))
   */
  lead<Value>(
    name: string,
    work: (term: Term) => Value | PromiseLike<Value>,
    options?: LeadOptions,
  ): Promise<Value>
}

export interface LeadsOptions {
  /** Throws InvalidArgument for a name that the store cannot have. */
  lockOf(name: string, ttl: number): Lock
  readonly ttl: TtlBounds
  readonly clock: Clock
  random(): number
  readonly logger: Logger | undefined
}

const MAX_NAME_CHARS = 128

/** All active `lead()` calls of a process. */
export class Leads implements Leading {
  readonly #options: LeadsOptions
  readonly #running = new Set<Promise<unknown>>()
  #ending = new AbortController()

  constructor(options: LeadsOptions) {
    this.#options = options
  }

  async lead<Value>(name: string, work: Work<Value>, options: LeadOptions = {}): Promise<Value> {
    if (typeof name !== 'string' || name === '' || name.length > MAX_NAME_CHARS)
      throw new InvalidArgument(`lead: the name must be a string of 1 to ${MAX_NAME_CHARS} characters`)
    if (typeof work !== 'function') throw new InvalidArgument('lead: the work must be a function')
    assertKnownOptions('lead', options, ['ttl', 'signal', 'cluster'])
    assertSignal('lead', options.signal)
    const { lockOf, clock, random, logger } = this.#options
    const ttl = ttlOf(options.ttl, this.#options.ttl)
    const leaving = options.cluster === undefined ? undefined : leadEndingOf(options.cluster)
    const endings = [options.signal, leaving, this.#ending.signal]
    const signal = AbortSignal.any(endings.filter((ending) => ending !== undefined))
    const interrupted = (error: unknown) =>
      logger?.warn(
        `lead: the work of ${JSON.stringify(name)} failed as its term ended, and will run again: ${error}`,
      )
    const running = lead({ lock: lockOf(name, ttl), clock, signal, random, interrupted }, work)
    this.#running.add(running)
    try {
      return await running
    } finally {
      this.#running.delete(running)
    }
  }

  /**
   * Ends the active `lead()` calls with this reason. Resolves when all their locks are released.
   * Later calls can lead again.
   */
  async end(reason: unknown): Promise<void> {
    this.#ending.abort(reason)
    this.#ending = new AbortController()
    await Promise.allSettled(this.#running)
  }
}
