/**
 * Pings the members in its argument regularly, so that a busy test process does not delay the acks.
 * Any message ends the pings, and is answered with the results. `pingInProcess()` starts it.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { Pinger, type PingTarget } from '../pinger.ts'
import type { Acks } from '../processes/pinger-process.ts'

const PING_INTERVAL_MS = 50
/** A later ack counts as missing. */
const MAX_ACK_MS = 2_000

function acksOf({ name }: PingTarget, { acks, sent }: Pinger): Acks {
  const times = acks.map(({ ms }) => ms).filter((ms) => ms < MAX_ACK_MS)
  times.sort((a, b) => a - b)
  const at = (share: number) =>
    Math.round((times[Math.ceil(share * sent) - 1] ?? Number.POSITIVE_INFINITY) * 100) / 100
  return { name, pings: sent, missing: sent - times.length, p50: at(0.5), p99: at(0.99), max: at(1) }
}

const targets: PingTarget[] = JSON.parse(process.argv[2])
const pingers = await Promise.all(targets.map((target) => Pinger.open(target)))
let isOver = false
process.once('message', () => {
  isOver = true
})
process.once('disconnect', () => process.exit())
process.send?.('ready')
while (!isOver) {
  for (const pinger of pingers) pinger.ping()
  await sleep(PING_INTERVAL_MS)
}
await sleep(MAX_ACK_MS)
const results = targets.map((target, i) => acksOf(target, pingers[i]))
process.send?.(results, () => process.disconnect())
