/** What the failures at single seeds mean for a whole join. */
import type { FolkmootError } from '../errors/errors.ts'
import { JoinFailed, JoinRefused, type SeedOutcome, seedErrors } from '../errors/joins.ts'
import { staleKeyring } from '../util/log-limiter.ts'
import { parseAddress } from '../wire/address.ts'

/** The error of a join that has reached no member: a refusal, if a member has refused it. */
export function unreachedError(outcomes: SeedOutcome[], keyringFile: string): FolkmootError {
  const refusals = outcomes.flatMap(({ refusal }) => refusal ?? [])
  if (refusals.length === 0) return new JoinFailed(outcomes)
  const reason = refusals.find((refusal) => refusal !== 'label') ?? 'label'
  const hint = reason === 'key' && keyringFile !== '' ? `. ${staleKeyring(keyringFile)}` : ''
  return new JoinRefused(reason, seedErrors(outcomes) + hint, outcomes)
}

/**
 * Whether the cluster has refused this member. `label` is a guess from a silent close, and a proxy
 * without a backend or a stale DNS answer looks the same. So it counts only if the application has
 * listed nothing but IP addresses, and one of those has closed.
 */
export function isRefusalOfCluster(
  error: unknown,
  listedSeeds: readonly unknown[] | undefined,
): error is JoinRefused {
  if (!(error instanceof JoinRefused)) return false
  if (error.reason !== 'label') return true
  if (!listedSeeds?.every((seed) => typeof seed === 'string' && parseAddress(seed)?.ip)) return false
  return error.outcomes.some(({ seed, refusal }) => refusal === 'label' && listedSeeds.includes(seed))
}
