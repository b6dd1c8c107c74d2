/**
 * The option `discover`: finds members by multicast DNS. The sockets are opened by the first query,
 * and retried on failure, since the network may not be up yet.
 */
import type { Discovery, DiscoveryContext } from '../../src/cluster/environment.ts'
import type { DiscoverySettings } from '../../src/options/discovery.ts'
import { sleep } from '../../src/system/timers.ts'
import type { MdnsService } from '../network/mdns.ts'

const QUERY_TIMEOUT_MS = 500

export class LocalDiscovery implements Discovery {
  readonly #settings: DiscoverySettings
  readonly #context: DiscoveryContext
  readonly #found = new Set<string>()
  #service: Promise<MdnsService> | undefined
  #isClosed = false

  constructor(settings: DiscoverySettings, context: DiscoveryContext) {
    this.#settings = settings
    this.#context = context
  }

  async query(signal: AbortSignal): Promise<readonly string[]> {
    if (this.#isClosed) return []
    this.#service ??= this.#open()
    const service = await this.#service.catch((error: unknown) => {
      this.#service = undefined
      throw error
    })
    this.#found.clear()
    let failure: Error | undefined
    service.ask((error) => {
      failure = error
    })
    await sleep(QUERY_TIMEOUT_MS, { signal })
    if (failure !== undefined && this.#found.size === 0) throw failure
    return [...this.#found]
  }

  async close(): Promise<void> {
    this.#isClosed = true
    const service = await this.#service?.catch(() => undefined)
    await service?.close()
  }

  async #open(): Promise<MdnsService> {
    // Most members never need this module and its package.
    const { MdnsService } = await import('../network/mdns.ts')
    return MdnsService.open(
      { ...this.#settings, disableIPv4: false, disableIPv6: false },
      {
        member: () => this.#context.member(),
        found: (address) => this.#found.add(address),
        failed: (error) => this.#context.warn(`discover: ${error.message}`),
      },
    )
  }
}
