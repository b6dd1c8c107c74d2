/**
 * The systems of the messaging benchmark, each through its usual Node.js client. The process
 * `responder` answers requests with 100 bytes. Both it and `subscriber` receive published messages.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { HOST } from './brokers.ts'

const RESPONSE = Buffer.alloc(100, 1)
const KEY = Buffer.alloc(32, 9).toString('base64')
const REQUEST_OPTIONS = { timeout: 60_000 }
const HTTP_CONNECTIONS = 64

export type Role = 'responder' | 'subscriber' | 'sender'

export interface Client {
  /** The port on which this process listens, if any. */
  port?: number
  request?(payload: Buffer): Promise<unknown>
  /** Returns a promise if the client has backpressure. */
  publish?(payload: Buffer): Promise<void> | undefined
}

/** `port` is that of the broker or of the responder; 0 for a responder without a broker. */
type Connect = (role: Role, port: number, onMessage: () => void) => Promise<Client>

function links(encryptionKeys: readonly string[]): Connect {
  return async (role, port, onMessage) => {
    const { PackedCluster } = await import('../pools/packed.ts')
    const cluster = await PackedCluster.create({
      nodeName: role,
      bind: `${HOST}:0`,
      label: 'messaging-bench',
      ...(encryptionKeys.length > 0 && { encryptionKeys }),
    })
    if (role === 'responder') cluster.subscribe('request', () => RESPONSE)
    if (role !== 'sender') cluster.subscribe('message', onMessage)
    if (port !== 0) await cluster.join([`${HOST}:${port}`])
    if (role === 'sender') await cluster.waitFor({}, 3)
    return {
      port: cluster.localMember().port,
      request: (payload) => cluster.request('responder', 'request', payload, REQUEST_OPTIONS),
      publish: (payload) => cluster.publish('message', payload),
    }
  }
}

const nats: Connect = async (role, port, onMessage) => {
  const { connect } = await import('@nats-io/transport-node')
  // By default the client captures a stack trace for each request.
  const connection = await connect({ servers: `${HOST}:${port}`, noAsyncTraces: true })
  if (role === 'responder')
    connection.subscribe('request', { callback: (_, message) => void message.respond(RESPONSE) })
  if (role !== 'sender') connection.subscribe('message', { callback: onMessage })
  await connection.flush()
  return {
    request: (payload) => connection.request('request', payload, REQUEST_OPTIONS),
    publish: (payload) => void connection.publish('message', payload),
  }
}

/** Redis has no requests. The responses come on another channel and are matched by their order. */
const redis: Connect = async (role, port, onMessage) => {
  const { Redis } = await import('ioredis')
  const publisher = new Redis(port, HOST, { enableAutoPipelining: true })
  const subscriber = new Redis(port, HOST)
  const pending: ((response: unknown) => void)[] = []
  const channels = { responder: ['request', 'message'], subscriber: ['message'], sender: ['response'] }
  subscriber.on('messageBuffer', (channel: Buffer, payload: Buffer) => {
    if (role === 'sender') pending.shift()?.(payload)
    else if (channel.toString('latin1') === 'request') void publisher.publish('response', RESPONSE)
    else onMessage()
  })
  await subscriber.subscribe(...channels[role])
  return {
    request: (payload) =>
      new Promise((resolve) => {
        pending.push(resolve)
        void publisher.publish('request', payload)
      }),
    publish: (payload) => void publisher.publish('message', payload),
  }
}

const http: Connect = async (role, port) => {
  if (role === 'subscriber') return {}
  if (role === 'sender') {
    const { Pool } = await import('undici')
    const pool = new Pool(`http://${HOST}:${port}`, { connections: HTTP_CONNECTIONS })
    return {
      request: async (body) => (await pool.request({ path: '/', method: 'POST', body })).body.arrayBuffer(),
    }
  }
  const server = createServer((request, response) => {
    const chunks: Buffer[] = []
    request.on('data', (chunk: Buffer) => chunks.push(chunk))
    request.on('end', () => {
      // The other systems also hand the payload over in one piece.
      Buffer.concat(chunks)
      response.end(RESPONSE)
    })
  })
  // The connections stay open while the other systems are measured.
  server.keepAliveTimeout = 0
  await once(server.listen(0, HOST), 'listening')
  const address = server.address()
  return { port: typeof address === 'object' ? (address?.port ?? 0) : 0 }
}

export const CLIENTS = {
  links: links([]),
  'links with keys': links([KEY]),
  NATS: nats,
  Redis: redis,
  HTTP: http,
} satisfies Record<string, Connect>

export type SystemName = keyof typeof CLIENTS
