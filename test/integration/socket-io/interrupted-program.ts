/** A process of `interruptions.long.test.ts`: a server that keeps broadcasting, or all clients. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { Cluster } from 'folkmoot'
import { Server } from 'socket.io'
import { io as connect } from 'socket.io-client'
import { serveCalls } from '../../support/processes/child-process.ts'
import { libraryOf, type Version } from './library.ts'

const HTTP_PORT = 3_000
const BROADCAST_INTERVAL_MS = 100

export interface ClientRecord {
  /** The numbers of the broadcasts, by the label of their server. */
  readonly news: Record<string, number[]>
  secrets: number
  disconnects: number
}

let cluster: Cluster
let io: Server
let sent = 0
let timer: NodeJS.Timeout | undefined
const records: ClientRecord[] = []

async function folkmootAdapter(version: Version, ip: string, seed: string) {
  const library = await libraryOf(version)
  cluster = await library.Cluster.create({
    nodeName: ip,
    bind: ip,
    encryptionKeys: [new Uint8Array(32).fill(7)],
    seeds: seed === ip ? [] : [seed],
  })
  return library.createAdapter(cluster)
}

const functions = {
  async serve(version: Version, ip: string, seed: string) {
    const adapter = await folkmootAdapter(version, ip, seed)
    const http = createServer()
    // A busy machine can stretch a pause beyond Socket.IO's own 20 s.
    io = new Server(http, { adapter, pingTimeout: 120_000 })
    await once(http.listen(HTTP_PORT, ip), 'listening')
  },
  serverCount: () => io.of('/').adapter.serverCount(),
  listsFailure: () => cluster.members({ status: 'failed' }).length > 0,
  startBroadcasts(label: string) {
    io.local.socketsJoin('private')
    timer = setInterval(() => io.emit('news', label, ++sent), BROADCAST_INTERVAL_MS)
  },
  /** Returns the number of its last broadcast. */
  async drain() {
    clearInterval(timer)
    await cluster.drain({ until: () => io.close() })
    return sent
  },
  closeRoom: () => io.socketsLeave('private'),
  tellSecrets(count: number) {
    for (let i = 0; i < count; i++) io.to('private').emit('secret')
  },
  sentCount: () => sent,

  async connect(ip: string, transport: string) {
    const socket = connect(`http://${ip}:${HTTP_PORT}`, { transports: [transport], forceNew: true })
    const record: ClientRecord = { news: {}, secrets: 0, disconnects: 0 }
    records.push(record)
    socket.on('news', (from: string, number: number) => {
      record.news[from] ??= []
      record.news[from].push(number)
    })
    socket.on('secret', () => record.secrets++).on('disconnect', () => record.disconnects++)
    await new Promise<void>((resolve) => socket.once('connect', resolve))
  },
  records: () => records,
}

export type InterruptedFunctions = typeof functions

serveCalls(functions)
