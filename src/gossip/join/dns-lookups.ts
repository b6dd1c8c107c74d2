/**
 * Looks up the host names of seeds, ten at once. Each look-up has a deadline, since a name server
 * that never answers would otherwise keep the other names waiting for ever.
 */

import type { Clock } from '../../actors/actor.ts'
import type { ResolvedAddress } from '../../actors/mail.ts'
import type { Settings } from '../../options/options.ts'
import type { GossipEnvironment } from '../environment.ts'

type OnResult = (places: readonly ResolvedAddress[], error: string) => void

interface Lookup {
  readonly host: string
  readonly onResult: OnResult
  deadlineAt: number
}

/** Look-ups at once. Each may occupy a thread of libuv's pool. */
const MAX_CONCURRENT_LOOKUPS = 10

export class DnsLookups {
  readonly #context: { clock: Clock; settings: Pick<Settings, 'tcpTimeout'> }
  readonly #environment: Pick<GossipEnvironment, 'resolve'>
  readonly #running = new Map<number, Lookup>()
  readonly #waiting: Lookup[] = []
  #lastNumber = 0

  constructor(
    context: { clock: Clock; settings: Pick<Settings, 'tcpTimeout'> },
    environment: Pick<GossipEnvironment, 'resolve'>,
  ) {
    this.#context = context
    this.#environment = environment
  }

  /** Resolves a name. `onResult` is called once, with the addresses or an error. */
  start(host: string, onResult: OnResult): void {
    this.#waiting.push({ host, onResult, deadlineAt: 0 })
    this.#startNext()
  }

  /** The environment has resolved a name. After the deadline this has no effect. */
  onResolved(number: number, places: readonly ResolvedAddress[], error: string): void {
    const lookup = this.#running.get(number)
    if (lookup === undefined) return
    this.#running.delete(number)
    this.#startNext()
    lookup.onResult(places, error)
  }

  get wakeAt(): number {
    let next = Number.POSITIVE_INFINITY
    for (const { deadlineAt } of this.#running.values()) next = Math.min(next, deadlineAt)
    return next
  }

  wake(): void {
    const { clock, settings } = this.#context
    for (const [number, lookup] of this.#running) {
      if (clock.now >= lookup.deadlineAt)
        this.onResolved(
          number,
          [],
          `the resolver gave no answer within ${settings.tcpTimeout} ms. A program that fills libuv's thread pool can delay it too`,
        )
    }
  }

  #startNext(): void {
    const { clock, settings } = this.#context
    while (this.#running.size < MAX_CONCURRENT_LOOKUPS) {
      const next = this.#waiting.shift()
      if (next === undefined) return
      this.#lastNumber += 1
      next.deadlineAt = clock.now + settings.tcpTimeout
      this.#running.set(this.#lastNumber, next)
      this.#environment.resolve(this.#lastNumber, next.host)
    }
  }
}
