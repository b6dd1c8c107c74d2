/**
 * Pings a member and measures the times until its acks, at an even rate or with a fixed number
 * under way. If the pinger itself stood still for 4 ms, the acks of that time are left out, since
 * they would seem late.
 */
import { createSocket, type Socket } from 'node:dgram'
import { setTimeout as sleep } from 'node:timers/promises'
import { Counters } from '../../src/util/counters.ts'
import { PacketReader } from '../../src/wire/framing/packet.ts'
import { MESSAGE } from '../../src/wire/message-types.ts'
import { readAck, writePing } from '../../src/wire/messages/pings.ts'
import { utf8 } from '../../test/harness/text.ts'
import type { PingOrder, PingReport } from './process.ts'

const FRAMING = { compression: false, label: new Uint8Array(0) }
/** The time to wait for late acks at the end. */
const WAIT_FOR_LATE = 500
/** After this time without any ack new pings replace the lost ones. */
const LOST_AFTER = 100
const MAX_TURN_MS = 4
const RECEIVE_BUFFER = 4 * 1024 * 1024

class Pinger {
  readonly trips: number[] = []
  readonly sentAt: number[] = []
  sent = 0
  readonly #socket: Socket
  readonly #order: PingOrder
  readonly #at: number[] = [0]
  readonly #startedAt = performance.now()
  readonly #packetReader: PacketReader
  #ackAt = 0
  #turnedAt = performance.now()
  /** The times in which the pinger stood still: from, to. */
  readonly #gaps: [number, number][] = []

  constructor(socket: Socket, order: PingOrder) {
    this.#socket = socket
    this.#order = order
    this.#packetReader = new PacketReader(FRAMING, new Counters(), (type, packet, start, end) => {
      if (type === MESSAGE.ack) this.#acked(readAck(packet, start, end)?.seqNo ?? 0)
    })
    socket.on('message', (packet) => {
      this.#ackAt = performance.now()
      this.#packetReader.read(packet)
      if ('underWay' in order.pace && !this.isOver) this.ping()
    })
  }

  get isOver(): boolean {
    return performance.now() - this.#startedAt > this.#order.seconds * 1000
  }

  /** The number of pings that should have been sent by now at an even rate. */
  due(perSecond: number): number {
    return ((performance.now() - this.#startedAt) / 1000) * perSecond
  }

  /** Must be called every millisecond or two. */
  turn(): void {
    const now = performance.now()
    if (now - this.#turnedAt > MAX_TURN_MS)
      this.#gaps.push([this.#turnedAt - this.#startedAt, now - this.#startedAt])
    this.#turnedAt = now
  }

  /** Whether each ack can be used. */
  get usable(): boolean[] {
    return this.trips.map((trip, i) => {
      const at = this.sentAt[i]
      return !this.#gaps.some(([from, to]) => at < to && at + trip > from)
    })
  }

  ping(): void {
    const { ip, port, node } = this.#order
    this.sent += 1
    const local = this.#socket.address()
    const message = writePing({
      seqNo: this.sent,
      node: utf8(node),
      sourceAddress: Uint8Array.of(127, 0, 0, 1),
      sourcePort: local.port,
      sourceNode: utf8('member-000001'),
    })
    this.#at.push(performance.now())
    this.#socket.send(message, port, ip)
  }

  #acked(seqNo: number): void {
    const at = this.#at[seqNo]
    if (at === undefined || at === 0) return
    this.#at[seqNo] = 0
    this.trips.push(this.#ackAt - at)
    this.sentAt.push(at - this.#startedAt)
  }
}

export async function ping(order: PingOrder): Promise<PingReport> {
  const socket = createSocket('udp4')
  await new Promise<void>((resolve) => socket.bind(0, '127.0.0.1', resolve))
  socket.setRecvBufferSize(RECEIVE_BUFFER)
  const startedAt = performance.now()
  const pinger = new Pinger(socket, order)
  const { pace } = order
  if ('perSecond' in pace) {
    while (!pinger.isOver) {
      pinger.turn()
      while (pinger.sent < pinger.due(pace.perSecond)) pinger.ping()
      await sleep(1)
    }
  } else {
    while (!pinger.isOver) {
      const answered = pinger.trips.length
      if (pinger.sent === 0) for (let i = 0; i < pace.underWay; i++) pinger.ping()
      await sleep(LOST_AFTER)
      if (pinger.trips.length === answered) for (let i = 0; i < pace.underWay; i++) pinger.ping()
    }
  }
  const seconds = (performance.now() - startedAt) / 1000
  await sleep(WAIT_FOR_LATE)
  socket.close()
  const { sent, trips, sentAt, usable } = pinger
  const kept = <Value>(values: Value[]) => values.filter((_, i) => usable[i])
  return { type: 'pinged', sent, answered: trips.length, seconds, trips: kept(trips), sentAt: kept(sentAt) }
}
