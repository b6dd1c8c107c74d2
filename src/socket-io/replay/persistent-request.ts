/** A request that is repeated while the links recover from an outage. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from '../../cluster/cluster.ts'
import { RequestFailed } from '../../errors/links.ts'
import type { Reply } from '../../links/types.ts'

/** After a partition, a member may still be listed as failed, and a dead link takes 10 s to be replaced. */
export const RECOVERY_MS = 15_000
const RETRY_INTERVAL_MS = 100

export interface RequestingContext {
  readonly cluster: Cluster
  /** Aborts when the last server of this process has closed. */
  readonly signal: AbortSignal
}

export interface Target {
  readonly name: string
  readonly process?: number
}

/** `payload` is called for each attempt. After a failed one, `isWanted` can end the attempts early. */
export async function requestPersistently(
  { cluster, signal }: RequestingContext,
  { name, process }: Target,
  topic: string,
  payload: () => object | undefined,
  isWanted: () => boolean = () => true,
): Promise<Reply> {
  const endsAt = performance.now() + RECOVERY_MS
  for (;;) {
    try {
      const options = { signal, timeout: Math.max(1, Math.ceil(endsAt - performance.now())) }
      return await cluster.request(
        process === undefined ? name : { name, process },
        topic,
        payload(),
        options,
      )
    } catch (error) {
      // Even the status `left` may be that of the target's predecessor.
      const mayPass = error instanceof RequestFailed && error.reason !== 'no-subscriber'
      if (!mayPass || performance.now() >= endsAt || !isWanted()) throw error
    }
    await sleep(RETRY_INTERVAL_MS, undefined, { signal, ref: false })
  }
}
