/** The HTTP clients of the service. They compare each response with the request that they sent. */
import type { StressPool } from '../pool.ts'
import {
  type Behavior,
  type Order,
  type OrderResult,
  type Post,
  ROOMS,
  type Rule,
  SHARED_ROOMS,
} from './contract.ts'
import type { Instance } from './instance.ts'
import type { Tally } from './tally.ts'

const TENANTS = 30
const VISITS_PER_SECOND = 5
/** The calls of a visit come from different tenants, and reach one process together. */
const ORDERS_PER_VISIT = 4
const POSTS_PER_VISIT = 3
const LARGE_BYTES = 300_000

export class Customers {
  /** Pairs of sender and receiver between which `full` is a valid result. */
  readonly #overloaded = new Set<string>()
  readonly #pool: StressPool
  readonly #instances: readonly Instance[]
  readonly #tally: Tally
  readonly #pending = new Set<Promise<unknown>>()
  /** For each order since the last audit: whether its handler has run, if the caller can tell. */
  readonly #hasRun = new Map<number, boolean | undefined>()
  #lastOrder = 0

  constructor(pool: StressPool, instances: readonly Instance[], tally: Tally) {
    this.#pool = pool
    this.#instances = instances
    this.#tally = tally
  }

  /** Sends traffic while `during` runs, and waits for all responses. */
  async visit(during: () => Promise<void>): Promise<void> {
    const timer = setInterval(() => this.#visitOnce(), 1000 / VISITS_PER_SECOND)
    await during().finally(() => clearInterval(timer))
    await Promise.all(this.#pending)
    this.#overloaded.clear()
    await this.#audit()
  }

  /** Accepts `full` between these two until the end of the current `visit()`. */
  expectOverload(sender: Instance, receiver: Instance): void {
    this.#overloaded.add(`${sender.name} ${receiver.name}`)
  }

  /** Resolves to whether the order was served. */
  async order(at: Instance, behavior: Behavior, to?: Instance): Promise<boolean> {
    const id = ++this.#lastOrder
    const tenant = this.#tenant()
    const text = `주문 ${id} `.repeat(this.#pool.random.below(100) === 0 ? 10_000 : 5)
    const order: Order = { id, key: `key ${id}`, behavior, text, ...(to && { member: to.name }) }
    const { receipt, failure, sentTo, ...after } = await at.post<OrderResult>('/orders', tenant, order)
    this.#checkContext(tenant, after.tenant)
    if (failure === undefined) {
      const isOwn = receipt?.id === id && receipt.tenant === tenant && receipt.text === text
      const holds = isOwn && receipt.servedBy === sentTo && behavior !== 'throw'
      this.#tally.observe('response', holds, () => `order ${id} of ${tenant}: ${JSON.stringify(receipt)}`)
      this.#hasRun.set(id, true)
      return true
    }
    const { reason, mayHaveRun, cause } = failure
    const hasThrown = reason === 'threw' && behavior === 'throw' && cause === `refused order ${id}`
    const isShed = reason === 'full' && !mayHaveRun && this.#overloaded.has(`${at.name} ${sentTo}`)
    this.#tally.observe('failure', hasThrown || isShed, () => `${at.name} to ${sentTo}: ${reason}, ${cause}`)
    this.#hasRun.set(id, mayHaveRun ? hasThrown || undefined : false)
    return false
  }

  async post(at: Instance, post: Post): Promise<void> {
    const tenant = this.#tenant()
    const after = await at.post<{ tenant?: string }>('/posts', tenant, post)
    this.#checkContext(tenant, after.tenant)
  }

  #visitOnce(): void {
    const { random } = this.#pool
    const at = this.#pool.pick(this.#instances)
    for (let i = 0; i < ORDERS_PER_VISIT; i++) this.#track('response', this.order(at, this.#behavior()))
    for (let i = 0; i < POSTS_PER_VISIT; i++) {
      const room = random.below(i === 0 ? SHARED_ROOMS : ROOMS)
      const bytes = random.below(random.below(30) === 0 ? LARGE_BYTES : 200)
      this.#track('payload', this.post(at, { room, bytes, behavior: this.#behavior() }))
    }
  }

  /** An HTTP error breaks `rule`. */
  #track(rule: Rule, call: Promise<unknown>): void {
    const tracked = call
      .catch((error: unknown) => this.#tally.observe(rule, false, () => String(error)))
      .finally(() => this.#pending.delete(tracked))
    this.#pending.add(tracked)
  }

  /** Compares what the callers were told with the handlers that ran. */
  async #audit(): Promise<void> {
    const runs = new Map<number, number>()
    for (const instance of this.#instances)
      for (const id of await instance.call('takeServedOrders')) runs.set(id, (runs.get(id) ?? 0) + 1)
    for (const id of new Set([...this.#hasRun.keys(), ...runs.keys()])) {
      const count = runs.get(id) ?? 0
      // An order of an earlier audit must not run now.
      const hasRun = this.#hasRun.has(id) ? this.#hasRun.get(id) : false
      const holds = hasRun === undefined ? count <= 1 : count === Number(hasRun)
      this.#tally.observe('once', holds, () => `order ${id} ran ${count} times`)
    }
    this.#hasRun.clear()
  }

  #checkContext(before: string, after: string | undefined): void {
    this.#tally.observe('callerContext', after === before, () => `${before} went on as ${after}`)
  }

  #tenant(): string {
    return `tenant ${this.#pool.random.below(TENANTS)}`
  }

  #behavior(): Behavior {
    const chance = this.#pool.random.below(100)
    if (chance < 3) return 'throw'
    return chance < 13 ? 'slow' : 'quick'
  }
}
