/**
 * Pings a member at an even rate, or with a fixed number of pings in flight. If this process itself
 * stalled for 4 ms, the acks of that time are left out, since they would seem late.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { Pinger } from '../../test/support/pinger.ts'
import type { PingOrder, PingReport } from './process.ts'

const LATE_ACKS_MS = 500
/** After this time without any ack new pings replace the lost ones. */
const LOST_AFTER_MS = 100
const MAX_TURN_MS = 4
const RECEIVE_BUFFER_BYTES = 4 * 1024 * 1024

type Stall = [from: number, to: number]

async function pingEvenly(pinger: Pinger, perSecond: number, until: number): Promise<Stall[]> {
  const stalls: Stall[] = []
  const startedAt = performance.now()
  let turnedAt = startedAt
  for (let now = startedAt; now <= until; now = performance.now()) {
    if (now - turnedAt > MAX_TURN_MS) stalls.push([turnedAt, now])
    turnedAt = now
    while (pinger.sent < ((performance.now() - startedAt) / 1000) * perSecond) pinger.ping()
    await sleep(1)
  }
  return stalls
}

async function flood(pinger: Pinger, inFlight: number, until: number): Promise<void> {
  pinger.socket.on('message', () => {
    if (performance.now() <= until) pinger.ping()
  })
  let answered = 0
  while (performance.now() <= until) {
    if (pinger.acks.length === answered) for (let i = 0; i < inFlight; i++) pinger.ping()
    answered = pinger.acks.length
    await sleep(LOST_AFTER_MS)
  }
}

export async function ping(order: PingOrder): Promise<PingReport> {
  const { ip, port, node, pace } = order
  const pinger = await Pinger.open({ name: node, address: `${ip}:${port}` }, { sourceName: 'member-000001' })
  pinger.socket.setRecvBufferSize(RECEIVE_BUFFER_BYTES)
  const startedAt = performance.now()
  const until = startedAt + order.seconds * 1000
  let stalls: Stall[] = []
  if ('perSecond' in pace) stalls = await pingEvenly(pinger, pace.perSecond, until)
  else await flood(pinger, pace.underWay, until)
  const seconds = (performance.now() - startedAt) / 1000
  await sleep(LATE_ACKS_MS)
  pinger.close()
  const { sent, acks } = pinger
  const usable = acks.filter(
    ({ sentAt, ms }) => !stalls.some(([from, to]) => sentAt < to && sentAt + ms > from),
  )
  const [trips, sentAt] = [usable.map(({ ms }) => ms), usable.map((ack) => ack.sentAt - startedAt)]
  return { type: 'pinged', sent, answered: acks.length, seconds, trips, sentAt }
}
