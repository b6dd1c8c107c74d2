/** Links between real processes: how soon a kill rejects requests, and what a flood does to pings. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { PackedCluster } from '../../test/support/measured/packed.ts'
import { BUNDLE } from '../../test/support/processes/member-host.ts'
import { FLOODED, MessagingProcess } from '../../test/support/processes/messaging-process.ts'

export const PENDING_REQUESTS = 100
export const FLOOD_MESSAGE_BYTES = 100_000
const PING_INTERVAL_MS = 2

export interface Pings {
  /** Round trips in milliseconds. Infinity for a ping without an ack. */
  atRest: number[]
  inFlood: number[]
  megabytesPerSecond: number
  /** Events `member-failed` in all three members. */
  failures: number
}

type Start = (options: ClusterOptions) => Promise<MessagingProcess>

/** Runs `measure` with a member in this process, which the members of `start` join. */
async function withMembers<Value>(
  keys: ClusterOptions,
  measure: (local: Cluster, start: Start) => Promise<Value>,
): Promise<Value> {
  const local = await PackedCluster.create({ nodeName: 'local', bind: '127.0.0.1:0', ...keys })
  const processes: MessagingProcess[] = []
  try {
    return await measure(local, async (options) => {
      const started = new MessagingProcess(BUNDLE)
      processes.push(started)
      await started.start({ ...keys, ...options }, `127.0.0.1:${local.localMember().port}`)
      return started
    })
  } finally {
    await Promise.all([local.shutdown(), ...processes.map((one) => one.kill())])
  }
}

/** The milliseconds from SIGKILL until the last pending request has rejected. */
export function rejectionAfterKill(keys: ClusterOptions): Promise<number> {
  return withMembers(keys, async (local, start) => {
    const receiver = await start({ nodeName: 'receiver' })
    const requests = Array.from({ length: PENDING_REQUESTS }, () =>
      local.request('receiver', 'hold', '', { timeout: 60_000 }),
    )
    const settled = Promise.allSettled(requests)
    // Requests of one topic keep their order, but this one may overtake them.
    do await local.request('receiver', 'echo')
    while ((await receiver.call('counts')).held < PENDING_REQUESTS)
    const killedAt = performance.now()
    void receiver.kill()
    await settled
    return performance.now() - killedAt
  })
}

/** Pings a member at rest, and while a third one publishes to it as fast as it can. */
export function pingsInFlood(keys: ClusterOptions, durationMs: number): Promise<Pings> {
  return withMembers(keys, async (local, start) => {
    let failures = 0
    local.on('member-failed', () => failures++)
    const receiver = await start({ nodeName: 'receiver', tags: FLOODED })
    const sender = await start({ nodeName: 'sender' })
    await sender.call('connect', 'receiver')
    const ping = async () => {
      const times: number[] = []
      for (
        const endsAt = performance.now() + durationMs;
        performance.now() < endsAt;
        await sleep(PING_INTERVAL_MS)
      )
        times.push((await local.ping('receiver').catch(() => ({ rtt: Number.POSITIVE_INFINITY }))).rtt)
      return times
    }
    const atRest = await ping()
    const startedAt = performance.now()
    const flood = sender.call('flood', FLOOD_MESSAGE_BYTES)
    const inFlood = await ping()
    await sender.call('stopFlood')
    const megabytesPerSecond = ((await flood) * FLOOD_MESSAGE_BYTES) / 1_000 / (performance.now() - startedAt)
    for (const member of [receiver, sender]) failures += (await member.call('counts')).failures
    return { atRest, inFlood, megabytesPerSecond, failures }
  })
}
