/**
 * Keeps this node's services in Consul's catalog. The node itself is managed through gossip: the
 * Consul leader adds it when the member joins, and removes it when it leaves. Services are
 * reconciled at startup, on each change, when Consul has a new leader, when this member is back in
 * the pool, and every minute.
 *
 *     waiting ------ the node is in the catalog ------> registered
 *        '---------- no server responds --------------> unreachable   retried after 1 s to 30 s
 *        '---------- the token lacks a permission ----> refused       retried every minute
 */

import { ClusterLeft } from '../../errors/errors.ts'
import { NotListed, StoreRefused, StoreUnavailable } from '../../errors/stores.ts'
import type { Logger } from '../../options/options.ts'
import { warn } from '../../system/event-loop.ts'
import { backoffDelay } from '../../util/backoff.ts'
import { messageOf } from '../../util/error-text.ts'
import { serverMessageOf } from '../lead/answers.ts'
import type { Clock } from '../lead/lock.ts'
import { type AskStore, integerAt, listAt, type StoreAnswer, textAt } from '../lead/requests.ts'
import { type CatalogService, planCorrections, type ServiceHealth } from './catalog.ts'
import { isOfTransaction } from './consul-lock.ts'

export type RegistrationState = 'waiting' | 'registered' | 'unreachable' | 'refused'

export interface RegistrationOptions {
  readonly ask: AskStore
  readonly clock: Clock
  readonly logger: Logger | undefined
  readonly node: string
  /** The address that this member advertises now. */
  address(): string
  /** Whether this member lists a Consul server as alive. */
  isJoined(): boolean
  readonly services: readonly CatalogService[]
}

interface Waiter {
  resolve(): void
  reject(error: unknown): void
}

const REQUEST_TIMEOUT_MS = 10_000
const MINUTE_MS = 60_000
/** The backoff while the node is not in the catalog, which takes half a second after a join. */
const MIN_POLL_MS = 100
const MAX_POLL_MS = 5_000
/** The backoff while no server responds. */
const MIN_RETRY_MS = 1_000
const MAX_RETRY_MS = 30_000
/** A node that the servers list in their gossip pool should be in the catalog after this time. */
const CATALOG_TIMEOUT_MS = 10_000
/**
 * By then the servers should list this member in their pool. They release the name of a dead node
 * after 40 s.
 */
const POOL_TIMEOUT_MS = 60_000
/** A node that is missing for this long causes a warning, since it may never appear. */
const MAX_QUIET_WAIT_MS = 5_000
const STATUS_ALIVE = 1n
const MISSING_NODE_ERROR = 'Missing node registration'

export class Registration {
  readonly #options: RegistrationOptions
  #services: readonly CatalogService[]
  readonly #health = new Map<string, ServiceHealth>()
  #areDraining = false
  #state: RegistrationState = 'waiting'
  #waiting: Waiter[] = []
  #sleepAbort = new AbortController()
  #isOver = false
  /**
   * Since when the servers list this member in their gossip pool, but not in the catalog.
   */
  #unlistedSince = Number.POSITIVE_INFINITY
  /**
   * Since when this member lists a server, while the servers do not list this member.
   */
  #unshownSince = Number.POSITIVE_INFINITY
  #missingSince = Number.POSITIVE_INFINITY
  #logged = ''

  constructor(options: RegistrationOptions) {
    this.#options = options
    this.#services = options.services
    this.#run().catch((error) => this.#fail(error))
  }

  get state(): RegistrationState {
    return this.#state
  }

  get services(): readonly CatalogService[] {
    return this.#services
  }

  /** Resolves when the catalog has the services and health that are set at the time of the call. */
  whenReconciled(): Promise<void> {
    if (this.#isOver) return Promise.reject(new ClusterLeft('consul'))
    const settled = new Promise<void>((resolve, reject) => {
      this.#waiting.push({ resolve, reject })
    })
    this.reconcileSoon()
    return settled
  }

  setServices(services: readonly CatalogService[]): Promise<void> {
    this.#services = services
    const ids = new Set(services.map(({ ID }) => ID))
    for (const id of this.#health.keys()) if (!ids.has(id)) this.#health.delete(id)
    return this.whenReconciled()
  }

  setHealth(id: string, health: ServiceHealth): Promise<void> {
    this.#health.set(id, health)
    return this.whenReconciled()
  }

  /** Makes all services critical until the member has left. */
  drain(): void {
    this.#areDraining = true
    this.reconcileSoon()
  }

  /** Ends the pause before the next reconciliation. */
  reconcileSoon(): void {
    this.#sleepAbort.abort()
  }

  end(): void {
    this.#fail(new ClusterLeft('consul'))
  }

  #fail(error: unknown): void {
    this.#isOver = true
    this.#sleepAbort.abort()
    for (const { reject } of this.#waiting.splice(0)) reject(error)
  }

  async #run(): Promise<void> {
    const { clock } = this.#options
    let repeats = -1
    let before = this.#state
    while (!this.#isOver) {
      // A change during this round aborts the pause after it, and so causes another round.
      this.#sleepAbort = new AbortController()
      const waiting = this.#waiting.splice(0)
      this.#state = await this.#reconcile(waiting)
      repeats = this.#state === before ? repeats + 1 : 0
      const pause = backoffDelay(repeats, ...BACKOFF_MS[this.#state])
      before = this.#state
      if (!this.#isOver) await clock.sleep(pause, this.#sleepAbort.signal).catch(() => undefined)
    }
    this.#fail(new ClusterLeft('consul'))
  }

  async #reconcile(waiting: readonly Waiter[]): Promise<RegistrationState> {
    try {
      const isRegistered = await this.#correctCatalog()
      if (isRegistered) for (const { resolve } of waiting) resolve()
      else this.#waiting.unshift(...waiting)
      if (isRegistered) this.#logged = ''
      return isRegistered ? 'registered' : 'waiting'
    } catch (error) {
      if (error instanceof StoreUnavailable) {
        this.#waiting.unshift(...waiting)
        return 'unreachable'
      }
      for (const { reject } of waiting) reject(error)
      // The callers get the error, so it needs no process warning.
      if (waiting.length === 0 || this.#options.logger !== undefined) this.#log(messageOf(error))
      return error instanceof StoreRefused ? 'refused' : 'waiting'
    }
  }

  /** Brings the catalog to the wanted state. False if the node is missing or critical. */
  async #correctCatalog(): Promise<boolean> {
    const { node } = this.#options
    const path = encodeURIComponent(node)
    const [found, checks] = await Promise.all([
      this.#get(`/v1/catalog/node/${path}`),
      this.#get(`/v1/health/node/${path}`),
    ])
    const isPassing = listAt(checks).some(
      (check) => textAt(check, 'CheckID') === 'serfHealth' && textAt(check, 'Status') === 'passing',
    )
    if (!isPassing || textAt(found, 'Node', 'Address') !== this.#options.address()) {
      await this.#explainAbsence()
      return false
    }
    this.#missingSince = Number.POSITIVE_INFINITY
    this.#unlistedSince = Number.POSITIVE_INFINITY
    this.#unshownSince = Number.POSITIVE_INFINITY
    for (const operations of planCorrections(node, this.#services, this.#wantedHealth(), found, checks))
      if (!(await this.#transact(operations))) return false
    return true
  }

  #wantedHealth(): ReadonlyMap<string, ServiceHealth> {
    if (!this.#areDraining) return this.#health
    return new Map(this.#services.map(({ ID }) => [ID, { status: 'critical', note: 'draining' }]))
  }

  /** Throws NotListed if the node is missing for longer than it should, with the likely reason. */
  async #explainAbsence(): Promise<void> {
    const { node, clock, address, isJoined } = this.#options
    const members = listAt(await this.#get('/v1/agent/members'))
    const own = members.find((member) => textAt(member, 'Name') === node)
    const isListed = integerAt(own, 'Status') === STATUS_ALIVE && textAt(own, 'Addr') === address()
    const since = (holds: boolean, before: number) =>
      holds ? Math.min(before, clock.now()) : Number.POSITIVE_INFINITY
    this.#unlistedSince = since(isListed, this.#unlistedSince)
    this.#unshownSince = since(own === undefined && isJoined(), this.#unshownSince)
    if (clock.now() - this.#unlistedSince >= CATALOG_TIMEOUT_MS)
      throw new NotListed(
        node,
        'its servers have it in their pool, and their log says why they do not list it',
      )
    if (clock.now() - this.#unshownSince >= POOL_TIMEOUT_MS)
      throw new NotListed(
        node,
        'its servers do not show it. Does the token have permission to read the node?',
      )
    this.#missingSince = since(!isListed, this.#missingSince)
    if (clock.now() - this.#missingSince < MAX_QUIET_WAIT_MS) return
    const reason = isJoined()
      ? 'its servers do not show it. Is its name in use, or may the token not read the node?'
      : 'it has not joined a server'
    this.#log(`${node} is not in Consul's catalog yet: ${reason}`)
  }

  async #get(path: string): Promise<unknown> {
    const isAnswer = ({ body }: StoreAnswer) => typeof body === 'object'
    return (await this.#options.ask({ method: 'GET', path, timeout: REQUEST_TIMEOUT_MS, isAnswer })).body
  }

  /** False if the node has left the catalog meanwhile. */
  async #transact(operations: readonly object[]): Promise<boolean> {
    const path = '/v1/txn'
    const { status, body } = await this.#options.ask({
      method: 'PUT',
      path,
      body: operations,
      timeout: REQUEST_TIMEOUT_MS,
      isAnswer: isOfTransaction,
    })
    if (status === 200) return true
    const reason = serverMessageOf(body)
    if (reason.includes(MISSING_NODE_ERROR)) return false
    throw new StoreRefused('consul', 'the services', status, reason)
  }

  #log(message: string): void {
    if (message !== this.#logged && !this.#isOver) warn(undefined, message, this.#options.logger)
    this.#logged = message
  }
}

/** The first and the maximum delay in each state. */
const BACKOFF_MS: Readonly<Record<RegistrationState, readonly [number, number]>> = {
  registered: [MINUTE_MS, MINUTE_MS],
  waiting: [MIN_POLL_MS, MAX_POLL_MS],
  unreachable: [MIN_RETRY_MS, MAX_RETRY_MS],
  refused: [MINUTE_MS, MINUTE_MS],
}
