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
/** Some name servers never answer AAAA queries. After this time, IPv4 addresses are enough. */
const AAAA_TIMEOUT_MS = 1_000

const BOTH_FAMILIES = 0
type Family = 4 | 6 | typeof BOTH_FAMILIES

export class Dns {
  readonly #servers: readonly string[]
  readonly #family: Family

  /** `servers` (`ip[:port]`), if any, replace the system's resolver. */
  constructor(servers: readonly string[], family: Family = BOTH_FAMILIES) {
    this.#servers = servers
    this.#family = family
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
    const ips = await this.#resolveIps(host, this.#family).catch((error: unknown) => {
      // If only the other family has addresses, they tell the caller why the name is unusable.
      if (this.#family === BOTH_FAMILIES || !isMissing(error)) throw error
      return this.#ask(host, this.#family === 4 ? 6 : 4).catch(() => Promise.reject(error))
    })
    return ips.map((ip) => ({ ip, port }))
  }

  /**
   * Both families are looked up in one call, which ends at the first search domain that has the name. A
   * lookup of the family that the name lacks would continue through domains outside the cluster. If
   * their server is down, it would occupy one of the two threads that libuv has for all lookups.
   */
  async #resolveIps(host: string, family: Family): Promise<string[]> {
    const answer = this.#ask(host, family)
    if (family !== BOTH_FAMILIES) return answer
    const inTime = await Promise.race([answer, sleep(AAAA_TIMEOUT_MS, { ref: false })])
    return inTime ?? Promise.any([answer, this.#ask(host, 4)]).catch(() => answer)
  }

  /** IPv4 addresses come first. */
  async #ask(host: string, family: Family): Promise<string[]> {
    if (this.#servers.length === 0) {
      const found = await lookup(host, { all: true, family })
      return found.sort((a, b) => a.family - b.family).map(({ address }) => address)
    }
    if (family === 4) return this.#resolver().resolve4(host)
    if (family === 6) return this.#resolver().resolve6(host)
    const [four, six] = [this.#ask(host, 4), this.#ask(host, 6)]
    const ips = await Promise.all([four.catch(() => []), six.catch(() => [])])
    // Without any address, the caller gets the error of the first query.
    return ips.flat().length > 0 ? ips.flat() : four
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

/** The family of the addresses that sockets bound to `ip` can reach. */
export function familyOf(ip: string): Family {
  if (ip === '::') return BOTH_FAMILIES
  return ip.includes(':') ? 6 : 4
}
