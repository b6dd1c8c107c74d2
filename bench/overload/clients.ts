/** The compared systems. Unlike in the section `messaging`, each caller gives up at a short timeout. */
import { createServer } from 'node:http'
import { HOST } from '../../test/support/processes/brokers.ts'
import { listen, whenReady } from '../messaging/clients/client.ts'
import type { Handler } from './handlers.ts'

export const TIMEOUT_MS = 1_000
export const HTTP_CONNECTIONS = 128
const PAYLOAD = Buffer.alloc(200, 1)
const TOPIC = 'work'

export type Outcome = 'answered' | 'refused' | 'timeout'
/** Rejects for any other outcome. */
export type Call = () => Promise<Outcome>

interface Client {
  /** Returns the port that the caller connects to. */
  serve(handler: Handler, brokerPort: number): Promise<number>
  connect(port: number): Promise<Call>
}

const answered = (): Outcome => 'answered'

function timedOut(error: Error): Outcome {
  if (error.name === 'TimeoutError') return 'timeout'
  throw error
}

function failed(error: Error & { reason?: string }): Outcome {
  if (error.reason === 'full') return 'refused'
  if (error.reason === 'timeout') return 'timeout'
  throw error
}

async function member(nodeName: string) {
  const { PackedCluster } = await import('../../test/support/measured/packed.ts')
  return PackedCluster.create({ nodeName, bind: `${HOST}:0` })
}

const links: Client = {
  async serve({ run, concurrency }) {
    const cluster = await member('responder')
    cluster.subscribe(TOPIC, run, { concurrency })
    return cluster.localMember().port
  },
  async connect(port) {
    const cluster = await member('caller')
    await cluster.join([`${HOST}:${port}`])
    const options = { timeout: TIMEOUT_MS }
    return () => cluster.request('responder', TOPIC, PAYLOAD, options).then(answered, failed)
  },
}

const http: Client = {
  serve({ run }) {
    const server = createServer((request, response) => {
      request.resume().on('end', () => whenReady(run(), (body) => response.end(body)))
    })
    server.keepAliveTimeout = 0
    return listen(server, HOST)
  },
  async connect(port) {
    const { Pool } = await import('undici')
    const pool = new Pool(`http://${HOST}:${port}`, { connections: HTTP_CONNECTIONS })
    return () =>
      pool
        .request({ path: '/', method: 'POST', body: PAYLOAD, signal: AbortSignal.timeout(TIMEOUT_MS) })
        .then(({ body }) => body.arrayBuffer())
        .then(answered, timedOut)
  },
}

async function natsConnection(port: number) {
  const { connect } = await import('@nats-io/transport-node')
  return connect({ servers: `${HOST}:${port}`, noAsyncTraces: true })
}

const nats: Client = {
  async serve({ run }, brokerPort) {
    const connection = await natsConnection(brokerPort)
    connection.subscribe(TOPIC, {
      callback: (_, message) => whenReady(run(), (response) => message.respond(response)),
    })
    await connection.flush()
    return brokerPort
  },
  async connect(port) {
    const connection = await natsConnection(port)
    return () => connection.request(TOPIC, PAYLOAD, { timeout: TIMEOUT_MS }).then(answered, timedOut)
  },
}

export const CLIENTS = {
  Folkmoot: links,
  previous: links,
  HTTP: http,
  NATS: nats,
} satisfies Record<string, Client>

export type SystemName = keyof typeof CLIENTS
