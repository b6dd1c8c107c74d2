/** How each compared system takes a job to a worker, and its parts back. */
import { once } from 'node:events'
import { Agent, createServer, get } from 'node:https'
import type { NatsConnection } from '@nats-io/transport-node'
import type { Cluster } from 'folkmoot'
import { HOST } from '../../test/support/processes/brokers.ts'
import { listen } from '../messaging/clients/client.ts'
import { type Job, OUTAGE, partsOf, TIMEOUT_MS } from './work.ts'

export interface Setup {
  name: string
  /** Of each worker. Undefined for no limit. */
  places: number | undefined
  budgetBytes: number | undefined
  brokerPort: number
  certificate: { cert: string; key: string }
}

export type RunJob = (job: Job, onBytes: (count: number) => void) => Promise<void>

interface System {
  /** Resolves with the worker's port, or 0 if it has none. */
  serve(setup: Setup): Promise<number>
  connect(setup: Setup, workerPorts: readonly number[]): Promise<RunJob>
}

const KEY = Buffer.alloc(32, 9).toString('base64')
export const WORKERS = { tags: { role: 'worker' } }
export const STREAM = { timeout: TIMEOUT_MS, stream: true } as const
export const ANY_STREAM = { ...WORKERS, ...STREAM }

/** The member of this process, in the systems that have one. */
export let cluster: Cluster

async function startMember(
  nodeName: string,
  tags: Record<string, string>,
  messagingMemoryLimit?: number,
): Promise<void> {
  const { PackedCluster } = await import('../../test/support/measured/packed.ts')
  cluster = await PackedCluster.create({
    nodeName,
    tags,
    bind: `${HOST}:0`,
    encryptionKeys: [KEY],
    messagingMemoryLimit,
  })
}

function folkmoot(request: (job: Job) => Promise<AsyncIterable<{ payload: Uint8Array }>>): System {
  return {
    async serve({ name, places }) {
      await startMember(name, WORKERS.tags)
      cluster.subscribe('job', (message) => partsOf(message.json()), { concurrency: places })
      return cluster.localMember().port
    },
    async connect({ name, budgetBytes }, ports) {
      await startMember(name, {}, budgetBytes)
      await cluster.join(ports.map((port) => `${HOST}:${port}`))
      await cluster.waitFor(WORKERS, ports.length)
      return async (job, onBytes) => {
        for await (const { payload } of await request(job)) onBytes(payload.length)
      }
    },
  }
}

type NatsJob = Job & { replyTo: string }

/** The reply subject that marks a message as an error. */
const FAILED = 'failed'
const REDELIVERY_MS = 500

async function connectToNats({ brokerPort }: Setup): Promise<NatsConnection> {
  const { connect } = await import('@nats-io/transport-node')
  return connect({ servers: `${HOST}:${brokerPort}`, noAsyncTraces: true })
}

/** An empty message ends the stream. */
async function publishParts(connection: NatsConnection, job: NatsJob): Promise<void> {
  for await (const part of partsOf(job)) connection.publish(job.replyTo, part)
  connection.publish(job.replyTo)
}

function natsCaller(connection: NatsConnection, name: string, send: (job: string) => unknown): RunJob {
  let jobs = 0
  return async (job, onBytes) => {
    const replyTo = `parts.${name}.${jobs++}`
    const parts = connection.subscribe(replyTo, { timeout: TIMEOUT_MS })
    await send(JSON.stringify({ ...job, replyTo }))
    for await (const { data, reply } of parts) {
      if (reply === FAILED) throw new Error(OUTAGE)
      if (data.length === 0) break
      onBytes(data.length)
    }
  }
}

/** The server chooses a worker, where the job waits for a place. */
const queueGroup: System = {
  async serve(setup) {
    const connection = await connectToNats(setup)
    const waiting: NatsJob[] = []
    let freePlaces = setup.places ?? Number.POSITIVE_INFINITY
    const work = async () => {
      freePlaces--
      for (let job = waiting.shift(); job; job = waiting.shift()) await publishParts(connection, job)
      freePlaces++
    }
    connection.subscribe('job', {
      queue: 'workers',
      callback(_, message) {
        waiting.push(message.json())
        if (freePlaces > 0) void work()
      },
    })
    await connection.flush()
    return 0
  },
  async connect(setup) {
    const connection = await connectToNats(setup)
    return natsCaller(connection, setup.name, (job) => connection.publish('job', job))
  },
}

/** The job waits in the server's memory, and each free place pulls one. */
const pullConsumer = (onError: 'fail' | 'redeliver'): System => ({
  async serve(setup) {
    const { jetstreamManager } = await import('@nats-io/jetstream')
    const connection = await connectToNats(setup)
    const manager = await jetstreamManager(connection)
    await manager.streams.add({ name: 'jobs', subjects: ['job'], retention: 'workqueue', storage: 'memory' })
    await manager.consumers.add('jobs', { durable_name: 'workers', ack_policy: 'explicit' })
    const consumer = await manager.jetstream().consumers.get('jobs', 'workers')
    const work = async () => {
      for (;;) {
        const message = await consumer.next()
        if (message === null) continue
        const job = message.json<NatsJob>()
        try {
          await publishParts(connection, job)
          message.ack()
        } catch {
          if (onError === 'redeliver') message.nak(REDELIVERY_MS)
          else {
            connection.publish(job.replyTo, '', { reply: FAILED })
            message.term()
          }
        }
      }
    }
    for (let place = 0; place < (setup.places ?? 1); place++) void work()
    return 0
  },
  async connect(setup) {
    const { jetstream } = await import('@nats-io/jetstream')
    const connection = await connectToNats(setup)
    const client = jetstream(connection)
    return natsCaller(connection, setup.name, (job) => client.publish('job', job))
  },
})

/** One worker, with a kept-alive connection for each stream. The reader does not split the bytes into parts. */
const https: System = {
  serve({ certificate }) {
    const server = createServer(certificate, async (request, response) => {
      for await (const part of partsOf(JSON.parse(String(request.headers.job))))
        if (!response.write(part)) await once(response, 'drain')
      response.end()
    })
    server.keepAliveTimeout = 0
    return listen(server, HOST)
  },
  async connect({ certificate }, [port]) {
    const agent = new Agent({ keepAlive: true, ca: certificate.cert })
    return async (job, onBytes) => {
      const request = get({ host: HOST, port, agent, headers: { job: JSON.stringify(job) } })
      const [response] = await once(request, 'response')
      for await (const chunk of response) onBytes(chunk.length)
    }
  },
}

const anyWorker = folkmoot((job) => cluster.requestAny('job', job, ANY_STREAM))

export const SYSTEMS = {
  Folkmoot: anyWorker,
  previous: anyWorker,
  pick: folkmoot((job) => cluster.request(cluster.pick(WORKERS), 'job', job, STREAM)),
  NATS: queueGroup,
  JetStream: pullConsumer('fail'),
  'JetStream-nak': pullConsumer('redeliver'),
  HTTPS: https,
}
export type SystemName = keyof typeof SYSTEMS

export function brokerOf(system: SystemName): 'NATS' | 'JetStream' | undefined {
  if (system === 'JetStream-nak') return 'JetStream'
  return system === 'NATS' || system === 'JetStream' ? system : undefined
}
