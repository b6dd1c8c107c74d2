/** mqemitter and Keyv, on the adapters of the examples and on their own for Redis. */
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import type { Cluster } from 'folkmoot'
import { Keyv } from 'keyv'
import type { Message, MQEmitter } from 'mqemitter'
import { checkout } from '../../../test/support/checkout.ts'
import { HOST } from '../../../test/support/processes/brokers.ts'
import { TIMEOUT_MS } from '../../messaging/clients/client.ts'
import type { Layout } from '../rows.ts'
import { payloadOf } from '../values.ts'
import { KEYS, keyOf } from './plumbing.ts'
import type { Endpoint } from './system.ts'

const TTL_MS = 3_600_000
/** One of so many calls is a write. */
const WRITE_EVERY = 10

const example = (file: string) => import(pathToFileURL(join(checkout, 'docs', 'examples', file)).href)

/** The first process emits, and the second replies. The third has no listener for either topic. */
function emitterEndpoint(emitter: MQEmitter, index: number): Endpoint {
  const emit = promisify(emitter.emit.bind(emitter))
  const on = (topic: string, listener: (message: Message) => void) =>
    new Promise<void>((resolve) => {
      const onMessage = (message: Message, done: () => void) => {
        listener(message)
        done()
      }
      emitter.on(topic, onMessage, resolve)
    })
  return {
    serve: () => index === 1 && on('calls', (message) => emitter.emit({ ...message, topic: 'replies' })),
    async caller() {
      const waiting = new Map<number, () => void>()
      await on('replies', ({ id }) => waiting.get(id)?.())
      return async (value, id) => {
        const replied = new Promise<void>((resolve) => waiting.set(id, resolve))
        await Promise.all([
          replied,
          emit({ topic: 'calls', id, payload: Buffer.from(JSON.stringify(value)) }),
        ])
        waiting.delete(id)
      }
    },
  }
}

function keyvEndpoint(store: object): Endpoint {
  const keyv = new Keyv({ store, throwOnErrors: true })
  return {
    async caller(row) {
      await Promise.all(KEYS.map((key) => keyv.set(key, payloadOf(row), TTL_MS)))
      return async (value, i) => {
        const result = await (i % WRITE_EVERY === 0 ? keyv.set(keyOf(i), value, TTL_MS) : keyv.get(keyOf(i)))
        // A miss can be cheaper than a hit.
        if (!result) throw new Error(`Keyv has missed ${keyOf(i)}`)
      }
    },
  }
}

export async function onCluster(cluster: Cluster, layout: Layout, index: number): Promise<Endpoint> {
  if (layout === 'mqemitter')
    return emitterEndpoint((await example('mqemitter.mjs')).clusterEmitter(cluster), index)
  return keyvEndpoint((await example('keyv.mjs')).keyvStores(cluster, { timeout: TIMEOUT_MS })())
}

/** The benchmark's own server has a self-signed certificate. */
export async function onRedis(port: number, layout: Layout, index: number): Promise<Endpoint> {
  const [address, unverified] = [{ host: HOST, port }, { rejectUnauthorized: false }]
  if (layout === 'mqemitter')
    return emitterEndpoint(
      createRequire(import.meta.url)('mqemitter-redis')({ ...address, tls: unverified }),
      index,
    )
  const { default: KeyvRedis } = await import('@keyv/redis')
  return keyvEndpoint(new KeyvRedis({ socket: { ...address, ...unverified, tls: true } }))
}
