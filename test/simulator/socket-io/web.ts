/** Real Socket.IO servers in the simulator. Only the connections of Engine.IO are stand-ins. */
import { EventEmitter } from 'node:events'
import { createServer } from 'node:http'
import type { Cluster } from 'folkmoot'
import { type AdapterOptions, createAdapter } from 'folkmoot/socket.io'
import { Server } from 'socket.io'

let lastId = 0

/** A client, as the connection that Socket.IO writes to. */
export class Client extends EventEmitter {
  readonly id = `client-${++lastId}`
  readonly protocol = 4
  readonly request = { headers: {}, url: '/', connection: {} }
  readonly transport = { writable: true }
  readyState = 'open'
  /** The first argument of each event. */
  readonly news: unknown[] = []

  /** Whether the server has ended its session, after which a real client does not reconnect. */
  isDismissed = false

  /** The rooms are in its `auth`. */
  constructor(io: Server, ...rooms: string[]) {
    super()
    Reflect.get(io, 'onconnection').call(io, this)
    this.emit('data', `0${JSON.stringify({ rooms })}`)
  }

  get isConnected(): boolean {
    return this.readyState === 'open'
  }

  write(packet: string): void {
    if (!this.isConnected) return
    if (packet.startsWith('1')) this.isDismissed = true
    if (packet.startsWith('2')) this.news.push(JSON.parse(packet.slice(1))[1])
  }

  close(): void {
    if (!this.isConnected) return
    this.readyState = 'closed'
    this.emit('close', 'forced close')
  }
}

export async function startServer(cluster: Cluster, options: AdapterOptions = {}): Promise<Server> {
  return new Server(createServer(), { adapter: await createAdapter(cluster, options), serveClient: false })
}

/** `io.close()` would also wait for the HTTP server, which is not simulated. */
export async function closeServer(io: Server): Promise<void> {
  io.local.disconnectSockets(true)
  await io.of('/').adapter.close()
}
