/** What the failures at single seeds mean for a whole join. */
import type { FolkmootError } from '../errors/errors.ts'
import { JoinFailed, JoinRefused, type SeedOutcome, seedErrors } from '../errors/joins.ts'
import { staleKeyring } from '../util/log-limiter.ts'
import { parseAddress } from '../wire/address.ts'

export type SeedRefusal = Pick<SeedOutcome, 'refusal' | 'otherProtocol'>

/**
 * How much a refusal says about the cluster. `label` is only a guess, and a port of another protocol says
 * nothing, since an SRV record can list one beside the cluster port.
 */
export function weightOf({ refusal, otherProtocol }: SeedRefusal): number {
  if (refusal === undefined) return 0
  if (otherProtocol !== undefined) return 1
  return refusal === 'label' ? 2 : 3
}

/** The error of a join that has reached no member: a refusal, if a member has refused it. */
export function unreachedError(outcomes: SeedOutcome[], keyringFile: string): FolkmootError {
  const reason = outcomes.toSorted((a, b) => weightOf(b) - weightOf(a)).at(0)?.refusal
  if (reason === undefined) return new JoinFailed(outcomes)
  const hint = reason === 'key' && keyringFile !== '' ? `. ${staleKeyring(keyringFile)}` : ''
  return new JoinRefused(reason, seedErrors(outcomes) + hint, outcomes)
}

/** `label` is only a guess, which also fits a proxy without a backend, and `busy` passes. */
export function isDefinite({ refusal }: SeedRefusal): boolean {
  return refusal !== undefined && refusal !== 'label' && refusal !== 'busy'
}

/**
 * Whether the error keeps a member from starting. While a seed is only absent, the one that refuses may
 * belong to another cluster, and a service whose instances all gave up could never start again.
 */
export function isFinalRefusal(error: unknown): boolean {
  if (!(error instanceof JoinRefused)) return false
  if (error.reason === 'name') return true
  const others = error.outcomes.filter(({ own, addresses }) => !own || addresses.length > 1)
  return others.every((outcome) => isDefinite(outcome) && !outcome.isPartlyRefused)
}

/**
 * Whether the cluster has refused this member. A seed may close the connection without a response because
 * it is a proxy without a backend, or comes from a stale DNS answer. So that counts only if the application
 * has listed nothing but IP addresses, and one of those has closed.
 */
export function isRefusalOfCluster(
  error: unknown,
  listedSeeds: readonly unknown[] | undefined,
): error is JoinRefused {
  if (!(error instanceof JoinRefused)) return false
  if (error.reason !== 'label' && error.reason !== 'other') return true
  const refusals = error.outcomes.filter(({ refusal }) => refusal !== undefined)
  const silent = refusals.filter(
    ({ refusal, otherProtocol }) => refusal === 'label' || otherProtocol === 'silent',
  )
  if (refusals.length === 0 || silent.length < refusals.length) return true
  if (!listedSeeds?.every((seed) => typeof seed === 'string' && parseAddress(seed)?.ip)) return false
  return silent.some(({ seed }) => listedSeeds.includes(seed))
}
