/** Tells when a member leaves, so that others can take over its work before it is gone. */
import type { Cluster } from '../../cluster/cluster.ts'
import { DRAIN_TAG } from '../../cluster/members/member.ts'
import { ClusterLeft } from '../../errors/errors.ts'

/**
 * Aborts with ClusterLeft when the member begins to drain or to leave, or is shut down.
 * `call` begins the message.
 */
export function endingOf(cluster: Cluster, call: string): AbortSignal {
  const ending = new AbortController()
  const found = new AbortController()
  const { name } = cluster.localMember()
  const selectors = [
    { name, tags: { [DRAIN_TAG]: 'true' } },
    { name, status: 'leaving' },
    { name, status: 'left' },
  ] as const
  const end = () => {
    found.abort()
    ending.abort(new ClusterLeft(call))
  }
  for (const selector of selectors) cluster.waitFor(selector, 1, { signal: found.signal }).then(end, end)
  return ending.signal
}
