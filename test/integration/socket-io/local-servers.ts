/** Socket.IO servers in the process of the test, with this adapter, that of the previous release, or the Redis adapter. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createAdapter as createRedisAdapter } from '@socket.io/redis-adapter'
import type * as current from 'folkmoot'
import type { AdapterOptions } from 'folkmoot/socket.io'
import { createClient } from 'redis'
import { Server, type ServerOptions } from 'socket.io'
import { io as connect, type ManagerOptions, type SocketOptions } from 'socket.io-client'
import { eventually } from '../../support/eventually.ts'
import { addressOf, LOAD_TOLERANT } from '../../support/local.ts'
import { brokerVersion, HOST, startBroker } from '../../support/processes/brokers.ts'
import { kill } from '../../support/processes/child-process.ts'
import type { Scope } from '../../support/processes/namespaces.ts'
import { IS_CI } from '../../support/scale.ts'
import { libraryOf, type Version } from './library.ts'

export const TIMEOUT_MS = 40_000

export const withoutRedis: string | false =
  brokerVersion('Redis') === undefined && !IS_CI && 'no redis-server: its tests were SKIPPED'

/** Members that join the first one. Everything ends with the test, in reverse order. */
export class Deployment {
  readonly warnings: string[] = []
  readonly #ends: (() => unknown)[] = []
  #seed: string | undefined
  #members = 0
  #redisPort: number | undefined

  constructor(t: Scope) {
    t.after(async () => {
      for (const end of this.#ends.reverse()) await end()
    })
  }

  async member(options: current.ClusterOptions = {}, version: Version = 'current') {
    const library = await libraryOf(version)
    const quiet = () => undefined
    const cluster = await library.Cluster.create({
      ...LOAD_TOLERANT,
      nodeName: `member-${++this.#members}`,
      ...(options.transport === undefined && { bind: `${HOST}:0` }),
      threads: 'none',
      seeds: this.#seed === undefined ? [] : [this.#seed],
      logger: { debug: quiet, info: quiet, warn: (line) => this.warnings.push(line), error: quiet },
      ...options,
    })
    this.#ends.push(() => cluster.shutdown())
    this.#seed ??= addressOf(cluster)
    const adapter = (options?: AdapterOptions) =>
      library.createAdapter(cluster, { requestsTimeout: TIMEOUT_MS, ...options })
    return { cluster, adapter }
  }

  async redisAdapter() {
    if (this.#redisPort === undefined) {
      const { child, port } = await startBroker('Redis')
      this.#ends.push(() => kill(child))
      this.#redisPort = port
    }
    const publisher = createClient({ socket: { host: HOST, port: this.#redisPort } })
    const subscriber = publisher.duplicate()
    await Promise.all([publisher.connect(), subscriber.connect()])
    this.#ends.push(() => Promise.all([publisher.close(), subscriber.close()]))
    return createRedisAdapter(publisher, subscriber, { requestsTimeout: TIMEOUT_MS })
  }

  /** A listening server. A client is in the room that its `auth.user` names. */
  async serve(options: Partial<ServerOptions>) {
    const http = createServer()
    const io = new Server(http, options)
    io.on('connection', (socket) => {
      socket.data.user = socket.handshake.auth.user
      socket.join(socket.data.user)
    })
    await once(http.listen(0, HOST), 'listening')
    this.#ends.push(() => {
      io.engine.close()
      http.close()
    })
    const url = `http://${HOST}:${(http.address() as AddressInfo).port}`
    const client = (user: string, more: ClientOptions = {}) =>
      this.#connect(url, user, { parser: options.parser, path: options.path ?? '/socket.io', ...more })
    return { io, client }
  }

  /** A member with a listening server. */
  async server(
    options: Partial<ServerOptions> = {},
    version: Version = 'current',
    member: current.ClusterOptions = {},
  ) {
    const { cluster, adapter } = await this.member(member, version)
    return { cluster, ...(await this.serve({ ...options, adapter: await adapter() })) }
  }

  /** Two servers that reach each other. */
  async pair(kind: 'Folkmoot' | 'Redis', options: Partial<ServerOptions> = {}) {
    if (kind === 'Folkmoot') return [await this.server(options), await this.server(options)]
    const start = async () => this.serve({ ...options, adapter: await this.redisAdapter() })
    const servers = [await start(), await start()]
    await eventually('both servers subscribe', async () => (await serverCount(servers[0].io)) === 2)
    return servers
  }

  async #connect(url: string, user: string, { auth, ...options }: ClientOptions) {
    const socket = connect(url, {
      transports: ['websocket'],
      ...options,
      auth: { ...auth, user },
      forceNew: true,
      reconnection: false,
    })
    this.#ends.push(() => socket.close())
    const news: unknown[] = []
    socket.on('news', (value: unknown) => news.push(value))
    socket.on('ask', (...args) => args.pop()(user, news.push(...args)))
    await new Promise<void>((resolve, reject) =>
      socket.once('connect', resolve).once('connect_error', reject).once('disconnect', reject),
    )
    /** Waits for the news `end`, and removes and returns all before it. */
    const received = async () => {
      await eventually(`${user} receives the end`, () => news.includes('end'), { every: 10, within: 120_000 })
      return news.splice(0, news.indexOf('end') + 1).slice(0, -1)
    }
    return { socket, received }
  }
}

type ClientOptions = Partial<ManagerOptions & SocketOptions>

export const serverCount = (io: Server): Promise<number> => io.of('/').adapter.serverCount()

export async function users(io: Pick<Server, 'fetchSockets'>): Promise<string[]> {
  return (await io.fetchSockets()).map(({ data }) => data.user).sort()
}

export function nested(levels: number): unknown {
  return JSON.parse(`${'{"a":'.repeat(levels)}1${'}'.repeat(levels)}`)
}
