/**
 * A made-up cluster: it answers every connection with its state, and every ping to any of its
 * members, which share one UDP port. The answer contains the member that has sent its own state, so
 * that its join is confirmed.
 */
import { createSocket } from 'node:dgram'
import { createServer } from 'node:net'
import { Counters } from '../../src/util/counters.ts'
import { PacketReader } from '../../src/wire/framing/packet.ts'
import { StreamReader } from '../../src/wire/framing/stream-reader.ts'
import { MESSAGE } from '../../src/wire/message-types.ts'
import { Claim, readPushPullNode } from '../../src/wire/messages/claim.ts'
import { readPing, writeAck } from '../../src/wire/messages/pings.ts'
import { Reader } from '../../src/wire/msgpack/reader.ts'
import { type Hosts, stateWith } from '../../test/harness/messages.ts'
import type { ServeReport } from './process.ts'

const FRAMING = { compression: false, label: new Uint8Array(0) }

export async function serve(members: number, hosts: Hosts): Promise<ServeReport> {
  const server = createServer({ allowHalfOpen: true })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const address = server.address()
  if (address === null || typeof address === 'string') throw new Error('no port')
  const { port } = address
  const state = stateWith(members, port, hosts)
  answerPings(port)
  let newcomer = new Uint8Array(0)
  server.on('connection', (socket) => {
    const streamReader = new StreamReader(FRAMING, 'opener')
    let isAnswered = false
    socket.on('data', (chunk) => {
      if (isAnswered) return
      streamReader.push(chunk)
      // A long state comes from a member that has joined before. It is not read to its end.
      const step = streamReader.received < SMALL ? streamReader.step() : undefined
      if (step?.kind === 'more') return
      isAnswered = true
      if (step?.kind === 'push-pull') newcomer = firstIn(step.bytes, step.nodesStart)
      socket.end(state(newcomer))
    })
    socket.on('error', () => socket.destroy())
  })
  return { type: 'serving', port, bytes: state(newcomer).length }
}

/** The longest state that is read. That of a member without others has a few hundred bytes. */
const SMALL = 16_384

/** The first member of a state, which is its sender if that was alone. */
function firstIn(state: Uint8Array, nodesStart: number): Uint8Array<ArrayBuffer> {
  const reader = new Reader().reset(state, nodesStart)
  return readPushPullNode(new Claim(), reader)
    ? Uint8Array.from(state.subarray(nodesStart, reader.at))
    : new Uint8Array(0)
}

/** Answers the pings to all members. */
function answerPings(port: number): void {
  const socket = createSocket('udp4')
  const from = { ip: '', port: 0 }
  const packetReader = new PacketReader(FRAMING, new Counters(), (type, packet, start, end) => {
    const ping = type === MESSAGE.ping ? readPing(packet, start, end) : undefined
    if (ping !== undefined) socket.send(writeAck(ping.seqNo, null), from.port, from.ip)
  })
  socket.on('message', (packet, sender) => {
    from.ip = sender.address
    from.port = sender.port
    packetReader.read(packet)
  })
  socket.on('error', () => undefined)
  socket.bind(port, '127.0.0.1')
}
