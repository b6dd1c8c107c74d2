/** User events that carry the time of their call, so that each receiver can measure the latency. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from 'folkmoot'
import { wallClock } from './child-process.ts'

const NAME = 'change'
const PAYLOAD_BYTES = 64
const TIME_BYTES = 8

/** Sends at a rate without awaiting the calls, or in an awaiting loop. Returns the number sent. */
export async function sendTimedEvents(
  cluster: Cluster,
  perSecond: number | 'loop',
  durationMs: number,
): Promise<number> {
  const startedAt = performance.now()
  let sent = 0
  for (let elapsed = 0; elapsed < durationMs; elapsed = performance.now() - startedAt) {
    if (perSecond === 'loop') {
      await cluster.userEvent(NAME, payload())
      sent += 1
    } else {
      for (; sent < (elapsed * perSecond) / 1_000; sent++) void cluster.userEvent(NAME, payload())
      await sleep(1)
    }
  }
  return sent
}

/** Returns a list that receives the latency of each timed event, in milliseconds. */
export function recordLatencies(cluster: Cluster): number[] {
  const latencies: number[] = []
  cluster.on('user-event', ({ name, payload }) => {
    if (name !== NAME || payload === null) return
    latencies.push(wallClock() - new DataView(payload.buffer, payload.byteOffset).getFloat64(0))
  })
  return latencies
}

/** Random letters, because compression would flatter a constant payload. */
function payload(): Uint8Array {
  const bytes = new Uint8Array(PAYLOAD_BYTES)
  for (let i = TIME_BYTES; i < PAYLOAD_BYTES; i++) bytes[i] = 97 + Math.random() * 26
  new DataView(bytes.buffer).setFloat64(0, wallClock())
  return bytes
}
