/** Why the seeds have not led a lone member to a cluster, as gauges for `folkmoot doctor`. */
import type { Refusal, SeedOutcome } from '../../errors/joins.ts'
import type { Gauges } from '../../util/metric-names.ts'
import type { JoinProgress } from './seed-dialer.ts'

/** `own`: the seed includes the address of this member. `empty`: DNS has responded without an address. */
type SeedFailure = Refusal | 'own' | 'empty' | 'unresolved' | 'silent'

const EMPTY_NAME_CODES = ['ENOTFOUND', 'ENODATA']

export class SeedStatus {
  /** The outcomes of the last join that has ended, or else of the first one so far. */
  #outcomes: (() => readonly SeedOutcome[]) | undefined
  /** Exporters keep the last value of a gauge, so one that was reported returns to 0. */
  readonly #reported = new Set<SeedFailure>()

  onStart(progress: JoinProgress): void {
    this.#outcomes ??= () => progress.outcomes()
  }

  onEnd(outcomes: readonly SeedOutcome[]): void {
    this.#outcomes = () => outcomes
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

function failureOf({ refusal, own, addresses, error }: SeedOutcome): SeedFailure {
  if (refusal !== undefined) return refusal
  if (own) return 'own'
  if (addresses.length > 0) return 'silent'
  return EMPTY_NAME_CODES.some((code) => error.includes(code)) ? 'empty' : 'unresolved'
}
