/**
 * Sends messages at an even rate. The packets are created once, and only their Lamport times are
 * rewritten, since encoding each event would take processor time from the measured process.
 */
import { createSocket, type Socket } from 'node:dgram'
import { setTimeout as sleep } from 'node:timers/promises'
import { makeCompound } from '../../src/wire/framing/packet.ts'
import { aliveMessage, eventMessage, updateMessage } from '../../test/support/messages.ts'
import type { SendOrder, SendReport, UpdateOrder, UpdateReport } from './process.ts'

/** A packet with events whose Lamport times can be changed. */
interface Template {
  bytes: Uint8Array
  view: DataView
  /** The offsets of the Lamport times, which have four bytes. */
  times: number[]
}

/** The number of packets. Each is rewritten only after all others have been sent. */
const PACKETS = 2_048
/** A Lamport time that no other bytes of a packet equal. */
const MARK = 0x7a7b7c7d
const STEP = 2
const REPEATED = 200
const NEWS_IN = 10

function template({ perPacket, payloadBytes }: SendOrder): Template {
  const message = eventMessage(MARK, payloadBytes)
  const bytes = makeCompound(Array.from({ length: perPacket }, () => message))
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const times: number[] = []
  for (let at = 0; at + 4 <= bytes.length; at++) if (view.getUint32(at) === MARK) times.push(at)
  if (times.length !== perPacket) throw new Error('the times were not found in the packet')
  return { bytes, view, times }
}

function repeatsOf(servedPort: number, perPacket: number): Uint8Array[] {
  return Array.from({ length: REPEATED / perPacket }, (_, i) =>
    makeCompound(Array.from({ length: perPacket }, (_, j) => aliveMessage(i * perPacket + j, servedPort))),
  )
}

/** Sends messages every 2 ms. A late step also sends what is missing. */
export async function sendMessages(order: SendOrder): Promise<SendReport> {
  const socket = await connected(order)
  const { messagesPerSecond, seconds, perPacket, from } = order
  const templates = Array.from({ length: PACKETS }, () => template(order))
  const repeats = order.what === 'events' ? [] : repeatsOf(order.what.servedPort, perPacket)
  const packets = Math.ceil((messagesPerSecond * seconds) / perPacket)
  const startedAt = performance.now()
  let events = 0
  for (let sent = 0; sent < packets; ) {
    const owed = ((performance.now() - startedAt) / 1000) * (messagesPerSecond / perPacket)
    for (; sent < Math.min(packets, owed); sent++) {
      if (repeats.length > 0 && sent % NEWS_IN > 0) {
        socket.send(repeats[sent % repeats.length])
        continue
      }
      const { bytes, view, times } = templates[sent % PACKETS]
      for (const at of times) {
        view.setUint32(at, from + events)
        events += 1
      }
      socket.send(bytes)
    }
    await sleep(STEP)
  }
  const took = (performance.now() - startedAt) / 1000
  socket.close()
  return { type: 'sent', messages: packets * perPacket, events, seconds: took }
}

/** Sends one update in a packet, every 2 ms as many as are due. */
export async function sendUpdates(order: UpdateOrder): Promise<UpdateReport> {
  const socket = await connected(order)
  const { servedPort, members, perSecond } = order
  const startedAt = performance.now()
  for (let sent = 0; sent < members; ) {
    const owed = ((performance.now() - startedAt) / 1000) * perSecond
    for (; sent < Math.min(members, owed); sent++) socket.send(updateMessage(sent, servedPort))
    await sleep(STEP)
  }
  socket.close()
  return { type: 'updated' }
}

function connected({ ip, port }: Pick<SendOrder, 'ip' | 'port'>): Promise<Socket> {
  const socket = createSocket('udp4')
  socket.on('error', () => undefined)
  return new Promise((resolve) => socket.connect(port, ip, () => resolve(socket)))
}
