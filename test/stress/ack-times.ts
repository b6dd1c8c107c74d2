/** Pings a member from the scenario's process, and measures the times until its acks. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { Counters } from '../../src/util/counters.ts'
import { PacketReader } from '../../src/wire/framing/packet.ts'
import { encodeTree } from '../../src/wire/index.ts'
import { MESSAGE } from '../../src/wire/message-types.ts'
import { readAck } from '../../src/wire/messages/pings.ts'
import { quantile } from '../harness/report/statistics.ts'
import type { StressPool } from './pool.ts'

const PINGS_PER_SECOND = 50
/** The time that the last acks get. */
const LAST_ACKS_MS = 1_000

/** Milliseconds, of the pings that were answered. */
export interface AckTimes {
  pings: number
  unanswered: number
  p50: number
  p90: number
  p99: number
}

export async function ackTimes(
  pool: StressPool,
  { name, address }: { name: string; address: string },
  until: number,
): Promise<AckTimes> {
  const [ip, port] = address.split(':')
  const socket = createSocket('udp4').bind(0, pool.places.own)
  await once(socket, 'listening')
  const sentAt = new Map<number, number>()
  const times: number[] = []
  const framing = { compression: false, label: new Uint8Array(0) }
  const reader = new PacketReader(framing, new Counters(), (type, packet, start, end) => {
    const seqNo = type === MESSAGE.ack ? (readAck(packet, start, end)?.seqNo ?? 0) : 0
    const at = sentAt.get(seqNo)
    if (at !== undefined) times.push(performance.now() - at)
    sentAt.delete(seqNo)
  })
  socket.on('message', (packet) => reader.read(packet))
  let pings = 0
  await pool.evenly(PINGS_PER_SECOND, until, () => {
    pings += 1
    sentAt.set(pings, performance.now())
    socket.send(
      encodeTree({ type: 'message', name: 'ping', fields: { Node: name, SeqNo: pings } }),
      Number(port),
      ip,
    )
  })
  await pool.pause(LAST_ACKS_MS, LAST_ACKS_MS)
  socket.close()
  const [p50, p90, p99] = [0.5, 0.9, 0.99].map((share) => Math.round(quantile(times, share) * 100) / 100)
  return { pings, unanswered: sentAt.size, p50, p90, p99 }
}
