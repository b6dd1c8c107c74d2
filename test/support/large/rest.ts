/** The end of what follows a cluster's joins: extra push/pulls, and the moves of watch connections. */
import { setTimeout as sleep } from 'node:timers/promises'
import { LAN } from '../../../src/options/defaults.ts'
import type { Traffic } from '../processes/own-network.ts'

/** No member starts its periodic push/pulls earlier. */
export const MIN_SETTLE_MS: number = LAN.pushPullInterval
const MAX_SETTLE_MS = 6 * MIN_SETTLE_MS
const WINDOW_MS = MIN_SETTLE_MS / 2
/** For each member. A push/pull takes up to two connections, and a probe two datagrams. The rest is a margin. */
const MAX_CONNECTIONS_PER_WINDOW = 1.5
const MAX_DATAGRAMS_PER_WINDOW = (2.2 * WINDOW_MS) / LAN.probeInterval

/**
 * Resolves to whether the cluster has come to rest in time. `read` returns its traffic so far, or is
 * undefined if that is unknown.
 */
export async function waitForRest(
  members: number,
  read: (() => Traffic) | undefined,
  wait: (ms: number) => Promise<void> = sleep,
): Promise<boolean> {
  if (read === undefined) return wait(MIN_SETTLE_MS).then(() => true)
  for (let waitedMs = WINDOW_MS; waitedMs <= MAX_SETTLE_MS; waitedMs += WINDOW_MS) {
    const before = read()
    await wait(WINDOW_MS)
    const after = read()
    const isQuiet =
      after.connections - before.connections <= members * MAX_CONNECTIONS_PER_WINDOW &&
      after.datagrams - before.datagrams <= members * MAX_DATAGRAMS_PER_WINDOW
    if (isQuiet && waitedMs >= MIN_SETTLE_MS) return true
  }
  return false
}
