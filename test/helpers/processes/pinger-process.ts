/**
 * A program that pings members regularly with plain pings of memberlist, and measures the
 * times until their acks. `Pinger` (pinger.ts) starts it. Any message ends the pings, and is
 * answered with the results.
 */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { Counters } from '../../../src/util/counters.ts'
import { PacketReader } from '../../../src/wire/framing/packet.ts'
import { MESSAGE } from '../../../src/wire/message-types.ts'
import { readAck, writePing } from '../../../src/wire/messages/pings.ts'
import { utf8 } from '../../harness/text.ts'
import type { Target } from './pinger.ts'

const EVERY = 50
/** A later ack counts as missing. */
const TOO_LATE = 2_000

const targets: Target[] = JSON.parse(process.argv[2])
const acks: number[][] = targets.map(() => [])
const pending = new Map<number, { target: number; sentAt: number }>()
const socket = createSocket('udp4')
socket.bind(0, '127.0.0.1')
await once(socket, 'listening')
const { address, port } = socket.address()
let seqNo = 0
let isOver = false

/** Reads acks, which may come with broadcasts in a compressed packet. */
const packetReader = new PacketReader(
  { label: new Uint8Array(0), compression: false },
  new Counters(),
  (type, bytes, start, end) => {
    const number = type === MESSAGE.ack ? readAck(bytes, start, end)?.seqNo : undefined
    const ping = number === undefined ? undefined : pending.get(number)
    if (number === undefined || ping === undefined) return
    pending.delete(number)
    acks[ping.target].push(performance.now() - ping.sentAt)
  },
)
socket.on('message', (packet) => packetReader.read(packet))

function pingAll(): void {
  for (const [target, { name, ip, port: to }] of targets.entries()) {
    seqNo += 1
    const node = utf8(name)
    const source = { sourceAddress: Uint8Array.from(address.split('.').map(Number)), sourcePort: port }
    pending.set(seqNo, { target, sentAt: performance.now() })
    socket.send(writePing({ seqNo, node, ...source, sourceNode: new Uint8Array(0) }), to, ip)
  }
}

process.once('message', () => {
  isOver = true
})
process.once('disconnect', () => process.exit())
process.send?.('ready')
while (!isOver) {
  pingAll()
  await sleep(EVERY)
}
await sleep(TOO_LATE)
const found = acks.map((times, target) => {
  const missing = [...pending.values()].filter((ping) => ping.target === target).length
  return {
    times: times.filter((time) => time < TOO_LATE),
    missing: missing + times.filter((time) => time >= TOO_LATE).length,
  }
})
// The connection is closed after the answer, which may be long, has been sent.
process.send?.(found, () => process.disconnect())
