/**
 * Resolves the names of seeds. A and AAAA records come from the system's resolver (`getaddrinfo`,
 * with the hosts file and search domains), and SRV records from its name servers. This runs in
 * gossip and not in the detector, since a lookup occupies libuv's thread pool and may take seconds.
 */
import type { SrvRecord } from 'node:dns'
import { lookup, Resolver } from 'node:dns/promises'
import { readFile } from 'node:fs/promises'
import type { ResolvedAddress } from '../../src/mail/mail.ts'
import { sleep } from '../../src/system/timers.ts'

/** Targets of one SRV name that are resolved. More are ignored. */
const MAX_SRV_TARGETS = 64
/** Addresses of one name: about as many as a DNS response can hold. More are ignored. */
const MAX_ADDRESSES = 4_096
/** Search domains that are tried for an SRV name. More are ignored. */
const MAX_SEARCH_DOMAINS = 8
/** The timeout per response in milliseconds, and the number of attempts. */
const RESOLVER_OPTIONS = { timeout: 2_000, tries: 2 }
/** How long to wait for the other address family once one has resolved. */
const SECOND_FAMILY_TIMEOUT_MS = 1_000

type Family = 4 | 6
const ALL_FAMILIES: readonly Family[] = [4, 6]

export class Dns {
  readonly #servers: readonly string[]
  readonly #families: readonly Family[]

  /**
   * `servers` (`ip[:port]`), if any, replace the system's resolver. Only `families` are queried:
   * some name servers answer A queries but never AAAA, and the system waits ten seconds for both.
   */
  constructor(servers: readonly string[], families = ALL_FAMILIES) {
    this.#servers = servers
    this.#families = families
  }

  /**
   * The addresses of a name. Only SRV names have a port; it is 0 for others. Rejects with
   * the resolver's error.
   */
  async find(host: string): Promise<ResolvedAddress[]> {
    const addresses = host.startsWith('_')
      ? await this.#resolveService(host)
      : await this.#resolveHost(host, 0)
    return addresses.slice(0, MAX_ADDRESSES)
  }

  /** The addresses of all targets of an SRV name, in the order of their priority. */
  async #resolveService(host: string): Promise<ResolvedAddress[]> {
    const records = await this.#resolveSrvRecords(host)
    const best = records
      .sort((a, b) => a.priority - b.priority || b.weight - a.weight)
      .slice(0, MAX_SRV_TARGETS)
    const found = await Promise.allSettled(best.map(({ name, port }) => this.#resolveHost(name, port)))
    const addresses = found.flatMap((outcome) => (outcome.status === 'fulfilled' ? outcome.value : []))
    const failure = found.find((outcome) => outcome.status === 'rejected')
    if (addresses.length === 0 && failure !== undefined) throw failure.reason
    return addresses
  }

  /** `resolveSrv` ignores the search domains, which the system applies to all other names. */
  async #resolveSrvRecords(host: string): Promise<SrvRecord[]> {
    try {
      return await this.#resolver().resolveSrv(host)
    } catch (error) {
      if (this.#servers.length > 0 || host.endsWith('.')) throw error
      // Some name servers refuse a name without a known domain instead of reporting it as missing.
      for (const domain of await readSearchDomains()) {
        const records = await this.#resolver()
          .resolveSrv(`${host}.${domain}`)
          .catch(() => [])
        if (records.length > 0) return records
      }
      throw error
    }
  }

  async #resolveHost(host: string, port: number): Promise<ResolvedAddress[]> {
    const ips = await this.#resolveIps(host, this.#families).catch((error: unknown) => {
      // If only the other family has addresses, they tell the caller why the name is unusable.
      const others = ALL_FAMILIES.filter((family) => !this.#families.includes(family))
      if (others.length === 0 || !isMissing(error)) throw error
      return this.#resolveIps(host, others).catch(() => Promise.reject(error))
    })
    return ips.map((ip) => ({ ip, port }))
  }

  /** The addresses of these families. One that does not respond delays the other by a second. */
  async #resolveIps(host: string, families: readonly Family[]): Promise<string[]> {
    const found = new Map<Family, string[]>()
    const questions = families.map(async (family) => found.set(family, await this.#ask(host, family)))
    await Promise.any(questions).catch(() => questions[0])
    await Promise.race([Promise.allSettled(questions), sleep(SECOND_FAMILY_TIMEOUT_MS, { ref: false })])
    return families.flatMap((family) => found.get(family) ?? [])
  }

  async #ask(host: string, family: Family): Promise<string[]> {
    if (this.#servers.length === 0)
      return (await lookup(host, { all: true, family })).map(({ address }) => address)
    return family === 4 ? this.#resolver().resolve4(host) : this.#resolver().resolve6(host)
  }

  #resolver(): Resolver {
    const resolver = new Resolver(RESOLVER_OPTIONS)
    if (this.#servers.length > 0) resolver.setServers(this.#servers)
    return resolver
  }
}

/** The last `search` or `domain` line of resolv.conf. Windows has no such file. */
async function readSearchDomains(): Promise<string[]> {
  const text = await readFile('/etc/resolv.conf', 'utf8').catch(() => '')
  const [, domains = ''] = [...text.matchAll(/^(?:search|domain)[ \t]+([^#;\n]*)/gm)].at(-1) ?? []
  return (domains.match(/[^\s.]\S*/g) ?? []).slice(0, MAX_SEARCH_DOMAINS)
}

export function dnsCodeOf(error: unknown): string | undefined {
  return error instanceof Error && 'code' in error ? String(error.code) : undefined
}

/** Whether the name has no address, or none of the family that was asked for. */
function isMissing(error: unknown): boolean {
  const code = dnsCodeOf(error)
  return code === 'ENOTFOUND' || code === 'ENODATA'
}

/** The families of the addresses that sockets bound to `ip` can reach. */
export function familiesOf(ip: string): readonly Family[] {
  if (ip === '::') return ALL_FAMILIES
  return [ip.includes(':') ? 6 : 4]
}
