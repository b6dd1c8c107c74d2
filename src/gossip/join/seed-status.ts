/** For `folkmoot doctor`: why the seeds have not led a lone member to a cluster, and which cannot be joined. */
import type { Refusal, SeedOutcome } from '../../errors/joins.ts'
import type { MissingSeed } from '../../mail/commands.ts'
import type { ResolvedAddress } from '../../mail/mail.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import type { Gauges } from '../../util/metric-names.ts'
import { formatAddress } from '../../wire/address.ts'
import type { JoinProgress } from './seed-dialer.ts'

/**
 * `protocol`: the seed is no cluster port. `own`: the seed includes the address of this member. `empty`: DNS
 * has responded without an address.
 */
type SeedFailure = Refusal | 'protocol' | 'own' | 'empty' | 'unresolved' | 'silent'

const EMPTY_NAME_CODES = ['ENOTFOUND', 'ENODATA']
/** Beyond this limit, the oldest failure is forgotten. */
const MAX_MISSING_SEEDS = 64

export class SeedStatus {
  /** The outcomes of the last join that has ended, or else of the first one so far. */
  #outcomes: (() => readonly SeedOutcome[]) | undefined
  /** Exporters keep the last value of a gauge, so one that was reported returns to 0. */
  readonly #reported = new Set<SeedFailure>()
  /** By address, since one name can list both sides of a split. A seed without an address is its own key. */
  readonly #missing = new BoundedMap<string, MissingSeed>(MAX_MISSING_SEEDS)

  get missing(): MissingSeed[] {
    return [...this.#missing.values()]
  }

  onFailed(seed: string, { ip, port }: ResolvedAddress): void {
    const address = formatAddress(ip, port)
    this.#missing.set(address, { seed, address })
  }

  onReached({ ip, port }: ResolvedAddress): void {
    this.#missing.delete(formatAddress(ip, port))
  }

  /** The newcomer may be the member behind a name that had no address. If not, the next attempt fails again. */
  onPeerJoined(): void {
    for (const [key, { address }] of this.#missing) if (address === '') this.#missing.delete(key)
  }

  onStart(progress: JoinProgress): void {
    this.#outcomes ??= () => progress.outcomes()
  }

  onEnd(outcomes: readonly SeedOutcome[]): void {
    this.#outcomes = () => outcomes
    for (const { seed, addresses } of outcomes) {
      for (const [key, missing] of this.#missing)
        if (missing.seed === seed && !addresses.includes(missing.address)) this.#missing.delete(key)
      if (addresses.length === 0) this.#missing.set(seed, { seed, address: '' })
    }
  }

  gauges(isJoined: boolean): Gauges {
    const outcomes = this.#outcomes?.() ?? []
    const failures = isJoined || outcomes.some(({ reached }) => reached) ? [] : outcomes.map(failureOf)
    for (const failure of failures) this.#reported.add(failure)
    const gauges: Gauges = {}
    for (const reason of this.#reported)
      gauges[`seeds.unreached{reason=${reason}}`] = failures.filter((failure) => failure === reason).length
    return gauges
  }
}

function failureOf({ refusal, otherProtocol, own, addresses, dnsCode = '' }: SeedOutcome): SeedFailure {
  if (otherProtocol !== undefined) return 'protocol'
  if (refusal !== undefined) return refusal
  if (own) return 'own'
  if (addresses.length > 0) return 'silent'
  return EMPTY_NAME_CODES.includes(dnsCode) ? 'empty' : 'unresolved'
}
