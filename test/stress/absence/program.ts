/** One instance of the service as a real process, with its Socket.IO clients. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createAdapter } from '@socket.io/redis-adapter'
import type { ClusterOptions } from 'folkmoot'
import pg from 'pg'
import { createClient } from 'redis'
import { Server, type ServerOptions } from 'socket.io'
import { io as connect } from 'socket.io-client'
import { serveCalls } from '../../support/processes/child-process.ts'
import { Journal } from '../deploy/journal.ts'
import { pick } from './feature.ts'
import { realFeatures } from './features/index.ts'
import type { Web } from './features/socket-io.ts'
import type { Line } from './history.ts'
import { loadLibrary } from './library.ts'
import type { Command, Launch } from './script.ts'
import { processName, Service } from './service.ts'

export interface Order extends Launch {
  options: ClusterOptions
  ip: string
  redisIp: string
  databaseUrl: string
  folder: string
}

async function startWeb(ip: string, port: number, adapter: ServerOptions['adapter']): Promise<Web> {
  const http = createServer()
  const io = new Server(http, { adapter, serveClient: false })
  await once(http.listen(port, ip), 'listening')
  return {
    io,
    connect({ onConnect, onNews, onClose }) {
      const transport = pick(['websocket', 'polling'])
      const socket = connect(`http://${ip}:${port}`, {
        transports: [transport],
        forceNew: true,
        reconnection: false,
      })
      socket.on('connect', () => onConnect(socket.id ?? '')).on('news', onNews)
      socket.on('disconnect', onClose).on('connect_error', onClose)
      return () => socket.disconnect()
    },
    close: () => io.close(),
  }
}

async function redisAdapter(host: string, key: string) {
  // By default, a command that waits for 5 s is dropped.
  const client = () =>
    createClient({ socket: { host }, commandOptions: { timeout: 0 } })
      .on('error', () => undefined)
      .connect()
  const sender = await client()
  // The adapter ignores the promise, which rejects if the connection breaks.
  const publish = sender.publish.bind(sender)
  Object.assign(sender, { publish: (channel: string, data: Buffer) => publish(channel, data).catch(() => 0) })
  return createAdapter(sender, await client(), { key })
}

const library = await loadLibrary(process.argv[2])
let service: Service

const functions = {
  async start({ options, ip, redisIp, databaseUrl, folder, ...launch }: Order): Promise<void> {
    const redis = await redisAdapter(redisIp, folder)
    const store = library.postgres(
      new pg.Pool({ connectionString: databaseUrl, max: 4 }).on('error', () => undefined),
    )
    const journal = new Journal<Line>(folder, processName(launch.number))
    const cluster = await library.Cluster.create(options)
    service = new Service({ ...launch, cluster, library, write: (line) => journal.write(line.process, line) })
    await service.start(
      realFeatures({
        store: () => store,
        web: async () => startWeb(ip, 3_000, await library.createAdapter(cluster)),
        redisWeb: () => startWeb(ip, 3_001, redis),
      }),
    )
  },
  tell: async (command: Command) => service[command](),
  listed: () => service.listed(),
}

export type InstanceFunctions = typeof functions

serveCalls(functions)
