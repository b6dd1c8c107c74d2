/** A Socket.IO server with the adapter, whose operations the test calls. */
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Cluster, type ClusterOptions } from 'folkmoot'
import { type AdapterOptions, createAdapter } from 'folkmoot/socket.io'
import { Server } from 'socket.io'
import { addressOf } from '../local.ts'
import { serveCalls } from '../processes/child-process.ts'

/** Longer than any wait of a test, so that an operation that needs its timeout fails the test. */
const TIMEOUT_MS = 120_000

/** The sockets that an operation applies to. */
export interface Target {
  nsp?: string
  to?: string
  except?: string
  local?: boolean
  timeout?: number
}

/** With a port, the server uses the Redis adapter. */
export type AdapterChoice = AdapterOptions & { redisPort?: number | undefined }

let cluster: Cluster
let io: Server
const log: unknown[][] = []

function select({ nsp = '/', to, except, local, timeout = TIMEOUT_MS }: Target) {
  const operator = io
    .of(nsp)
    .to(to ?? [])
    .except(except ?? [])
    .timeout(timeout)
  return local ? operator.local : operator
}

async function redisAdapter(port: number) {
  const [redis, adapter] = await Promise.all([import('redis'), import('@socket.io/redis-adapter')])
  // By default, a burst on a busy machine times out in the client, or makes Redis drop the subscriber.
  const options = { socket: { host: '127.0.0.1', port }, commandOptions: { timeout: 0 } }
  const publisher = await redis.createClient(options).connect()
  await publisher.configSet('client-output-buffer-limit', 'pubsub 0 0 0')
  return adapter.createAdapter(publisher, await redis.createClient(options).connect())
}

const functions = {
  async start(options: ClusterOptions, { redisPort, ...adapterOptions }: AdapterChoice = {}) {
    const quiet = () => undefined
    const logger = {
      debug: quiet,
      info: quiet,
      warn: (line: string) => log.push(['warn', line]),
      error: quiet,
    }
    cluster = await Cluster.create({ ...options, logger })
    const http = createServer()
    io = new Server(http)
    if (redisPort !== undefined) io.adapter(await redisAdapter(redisPort))
    else io.adapter(await createAdapter(cluster, { requestsTimeout: TIMEOUT_MS, ...adapterOptions }))
    for (const namespace of [io.of('/'), io.of('/admin'), io.of(/^\/team-\d+$/)]) {
      namespace.on('connection', (socket) => {
        socket.data = { user: socket.handshake.auth.user }
        socket.join(socket.handshake.auth.rooms ?? [])
        socket.onAnyOutgoing((_, value) => value?.isTraced && log.push(['outgoing', value]))
        socket.on('shout', (text) => socket.broadcast.emit('news', text))
      })
    }
    io.of('/').adapter.on('messages-lost', ({ source }) => log.push(['messages-lost', source]))
    cluster.on('resync', ({ causes }) => log.push(...causes.map((cause) => ['resync', cause])))
    io.on('note', (...args) => log.push(['note', ...args]))
    io.on('who', (ack) => ack(process.pid))
    await once(http.listen(0, '127.0.0.1'), 'listening')
    return { seed: addressOf(cluster), url: `http://127.0.0.1:${(http.address() as AddressInfo).port}` }
  },
  log: () => log,
  serverCount: () => io.of('/').adapter.serverCount(),
  emit: (target: Target, ...args: unknown[]) => select(target).emit('news', ...args),
  emitWithAck: (target: Target, event = 'ask') => select(target).emitWithAck(event),
  /** Values that cannot be passed from the test. */
  emitUnusual() {
    const secret = { password: 'x', toJSON: () => 'hidden' }
    const value = {
      secret,
      set: new Set([1]),
      method() {},
      constructor: 1,
      absent: undefined,
      list: [undefined],
    }
    io.emit('news', value)
    // With binary data, a packet takes another route.
    io.emit('news', value, Buffer.alloc(1))
  },
  /** Operations in one tick, whose order each client must see. */
  emitInOrder(user: string) {
    io.emit('news', 1)
    io.in(user).socketsJoin('late')
    io.to('late').emit('news', 2)
    io.in(user).socketsLeave('late')
    io.to('late').emit('news', 'never')
    for (const socket of io.of('/').sockets.values()) socket.emit('news', 'direct')
    io.emit('news', 3)
  },
  flood(count: number, bytes: number) {
    const payload = Buffer.alloc(bytes)
    for (let i = 0; i < count; i++) io.to('nobody').emit('news', payload)
  },
  /** Every hundredth broadcast of one loop is for `user`. */
  burst(count: number, bytes: number, user: string) {
    const text = 'x'.repeat(bytes)
    for (let i = 0; i < count; i++) io.to(i % 100 === 0 ? user : `user-${i}`).emit('news', i, text)
    io.emit('news', 'end')
  },
  /** Blocks the event loop until the file exists, and fetches before anything else can run. */
  async fetchAfterBlock(file: string) {
    while (!existsSync(file)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
    return (await io.fetchSockets()).map(({ data }) => data.user).sort()
  },
  async fetchSockets(target: Target) {
    const sockets = await select(target).fetchSockets()
    return sockets
      .map(({ id, data, rooms, handshake }) => ({
        id,
        user: data.user,
        rooms: [...rooms],
        auth: handshake.auth,
      }))
      .sort((a, b) => a.user.localeCompare(b.user))
  },
  async askFetched(target: Target) {
    const [socket] = await select(target).fetchSockets()
    return new Promise((resolve) =>
      socket.timeout(TIMEOUT_MS).emit('ask', (_: unknown, value: unknown) => resolve(value)),
    )
  },
  socketsJoin: (target: Target, room: string) => select(target).socketsJoin(room),
  socketsLeave: (target: Target, room: string) => select(target).socketsLeave(room),
  disconnectSockets: (target: Target) => select(target).disconnectSockets(),
  serverSideEmit: (...args: unknown[]) => io.serverSideEmit('note', ...args),
  serverSideEmitWithAck: (event: string, nsp = '/') => io.of(nsp).serverSideEmitWithAck(event),
  closeServer: () => io.close(),
}

export type SocketIoFunctions = typeof functions

serveCalls(functions)
