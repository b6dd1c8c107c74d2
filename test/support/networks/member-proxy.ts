/** A proxy in front of a member's port and its direct port, which can stall or time out connections. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import type { TestContext } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { freePort, freshIp } from './addresses.ts'

interface Connection {
  readonly sockets: readonly Socket[]
  isStalled: boolean
}

export class MemberProxy {
  /** The options of the member behind it. */
  readonly options: ClusterOptions
  /** While set, new connections are accepted and stalled. UDP always passes. */
  stallsNew = false
  readonly #connections = new Set<Connection>()

  private constructor(options: ClusterOptions) {
    this.options = options
  }

  /** With `idleMs`, it closes a connection that has carried no byte for that long. */
  static async start(t: Pick<TestContext, 'after'>, idleMs = 0): Promise<MemberProxy> {
    const [front, back] = [freshIp(), freshIp()]
    const [port, directPort] = [await freePort(front), await freePort(front)]
    const proxy = new MemberProxy({ bind: `${back}:${port}`, advertise: `${front}:${port}`, directPort })
    const udp = createSocket('udp4').bind(port, front)
    udp.on('message', (packet) => udp.send(packet, port, back))
    const socketOptions = { noDelay: true, allowHalfOpen: true }
    const servers = [port, directPort].map((one) =>
      createServer(socketOptions, (near) =>
        proxy.#forward(near, connect({ ...socketOptions, host: back, port: one }), idleMs),
      ).listen(one, front),
    )
    t.after(() => {
      for (const one of [udp, ...servers]) one.close()
      for (const { sockets } of proxy.#connections) for (const socket of sockets) socket.destroy()
    })
    await Promise.all([udp, ...servers].map((one) => once(one, 'listening')))
    return proxy
  }

  /** The open connections pass nothing from now on, not even their end. */
  stall(): void {
    for (const connection of this.#connections) connection.isStalled = true
  }

  #forward(near: Socket, far: Socket, idleMs: number): void {
    const connection = { sockets: [near, far], isStalled: this.stallsNew }
    const close = (): void => {
      if (connection.isStalled) return
      this.#connections.delete(connection)
      for (const socket of connection.sockets) socket.destroy()
    }
    this.#connections.add(connection)
    near.setTimeout(idleMs, close)
    for (const from of connection.sockets) {
      const to = from === near ? far : near
      from.on('data', (bytes) => connection.isStalled || to.write(bytes))
      from.on('end', () => connection.isStalled || to.end())
      from.on('error', close)
    }
  }
}
