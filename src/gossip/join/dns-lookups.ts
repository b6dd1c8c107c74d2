/**
 * Resolves the host names of seeds. Each lookup has a deadline, so that an unresponsive name server
 * does not block the other names.
 */

import type { Clock } from '../../mail/actor.ts'
import type { ResolvedAddress } from '../../mail/mail.ts'
import type { Settings } from '../../options/options.ts'
import type { GossipEnvironment } from '../environment.ts'

type OnResult = (addresses: readonly ResolvedAddress[], error: string, code?: string) => void

interface Lookup {
  readonly host: string
  readonly onResult: OnResult
  deadlineAt: number
}

/** Each lookup may occupy a thread of libuv's pool. */
const MAX_CONCURRENT_LOOKUPS = 10

export class DnsLookups {
  readonly #context: { clock: Clock; settings: Pick<Settings, 'tcpTimeout'> }
  readonly #environment: Pick<GossipEnvironment, 'resolve'>
  readonly #inFlight = new Map<number, Lookup>()
  readonly #queued: Lookup[] = []
  #lastId = 0

  constructor(
    context: { clock: Clock; settings: Pick<Settings, 'tcpTimeout'> },
    environment: Pick<GossipEnvironment, 'resolve'>,
  ) {
    this.#context = context
    this.#environment = environment
  }

  /** Resolves a name. `onResult` is called once, with the addresses or an error. */
  start(host: string, onResult: OnResult): void {
    this.#queued.push({ host, onResult, deadlineAt: 0 })
    this.#startNext()
  }

  /** The environment has resolved a name. After the deadline this has no effect. */
  onResolved(id: number, addresses: readonly ResolvedAddress[], error: string, code?: string): void {
    const lookup = this.#inFlight.get(id)
    if (lookup === undefined) return
    this.#inFlight.delete(id)
    this.#startNext()
    lookup.onResult(addresses, error, code)
  }

  get wakeAt(): number {
    let next = Number.POSITIVE_INFINITY
    for (const { deadlineAt } of this.#inFlight.values()) next = Math.min(next, deadlineAt)
    return next
  }

  wake(): void {
    const { clock, settings } = this.#context
    for (const [id, lookup] of this.#inFlight) {
      if (clock.now >= lookup.deadlineAt)
        this.onResolved(
          id,
          [],
          `the resolver did not respond within ${settings.tcpTimeout} ms. An application that fills libuv's thread pool can delay it too`,
        )
    }
  }

  #startNext(): void {
    const { clock, settings } = this.#context
    while (this.#inFlight.size < MAX_CONCURRENT_LOOKUPS) {
      const next = this.#queued.shift()
      if (next === undefined) return
      this.#lastId += 1
      next.deadlineAt = clock.now + settings.tcpTimeout
      this.#inFlight.set(this.#lastId, next)
      this.#environment.resolve(this.#lastId, next.host)
    }
  }
}
