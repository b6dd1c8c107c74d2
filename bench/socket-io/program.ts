/** A process of the Socket.IO benchmark: one server, or the clients of the receiving servers. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import { createAdapter as createRedisAdapter } from '@socket.io/redis-adapter'
import { createClient } from 'redis'
import { Server } from 'socket.io'
import { io as connect } from 'socket.io-client'
import { PackedCluster, packedSocketIo } from '../../test/support/measured/packed.ts'
import { serveCalls } from '../../test/support/processes/child-process.ts'

export type AdapterName = 'Folkmoot' | 'Redis'

const HOST = '127.0.0.1'
/** A sender yields to the event loop after this many bytes or messages, as a real server would. */
const BATCH = { bytes: 256 * 1024, messages: 100 }

/** Microseconds on a clock that all processes share. */
const now = (): number => Number(process.hrtime.bigint() / 1_000n)

let io: Server
let received = 0
let delays: number[] = []
let onReceived = (): void => undefined

function count(sentAt: number): void {
  if (sentAt > 0) delays.push(now() - sentAt)
  received += 1
  onReceived()
}

/** The adapter, and the port that the next server connects to. */
async function adapterOf(name: AdapterName, port: number) {
  if (name === 'Redis') {
    // A timer for each command would slow node-redis down.
    const client = () =>
      createClient({ socket: { host: HOST, port }, commandOptions: { timeout: 0 } }).connect()
    return { adapter: createRedisAdapter(await client(), await client()), port }
  }
  const seeds = port === 0 ? [] : [`${HOST}:${port}`]
  const cluster = await PackedCluster.create({ nodeName: `server-${process.pid}`, bind: `${HOST}:0`, seeds })
  const { createAdapter } = await packedSocketIo()
  return { adapter: await createAdapter(cluster), port: cluster.localMember().port }
}

const functions = {
  async serve(name: AdapterName, peerPort: number) {
    const { adapter, port } = await adapterOf(name, peerPort)
    const http = createServer()
    io = new Server(http, { adapter })
    io.on('connection', (socket) => socket.join('room'))
    await once(http.listen(0, HOST), 'listening')
    return { port, url: `http://${HOST}:${(http.address() as AddressInfo).port}` }
  },

  async connect(url: string): Promise<void> {
    const socket = connect(url, { forceNew: true, transports: ['websocket'] })
    socket.on('message', count)
    await new Promise<void>((resolve) => socket.once('connect', resolve))
  },

  async burst(bytes: number, messages: number): Promise<void> {
    const text = Buffer.alloc(bytes, 'message ').toString()
    const batch = Math.min(BATCH.messages, Math.ceil(BATCH.bytes / bytes))
    for (let i = 1; i <= messages; i++) {
      io.to('room').emit('message', 0, text)
      if (i % batch === 0) await setImmediate()
    }
  },

  async paced(bytes: number, messages: number, pauseMs: number): Promise<void> {
    const text = Buffer.alloc(bytes, 'message ').toString()
    for (let i = 0; i < messages; i++) {
      io.to('room').emit('message', now(), text)
      await sleep(pauseMs)
    }
  },

  /** Waits for this many messages, and returns the delays of the paced ones in microseconds. */
  async receive(messages: number): Promise<number[]> {
    await new Promise<void>((resolve, reject) => {
      const timer = setTimeout(
        () => reject(new Error(`received ${received} of ${messages} messages`)),
        30_000,
      )
      onReceived = () => {
        if (received < messages) return
        clearTimeout(timer)
        resolve()
      }
      onReceived()
    })
    const result = delays
    received = 0
    delays = []
    return result
  },
}

export type SocketIoBenchFunctions = typeof functions

serveCalls(functions)
