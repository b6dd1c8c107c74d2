/** HTTP servers whose connections are streams in memory, so that no data is under way while virtual time passes. */
import { Agent, type ClientRequestArgs, createServer, type RequestListener, type Server } from 'node:http'
import { Duplex } from 'node:stream'
import type { TestContext } from 'node:test'

class MemorySocket extends Duplex {
  peer: MemorySocket | undefined

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    process.nextTick(() => {
      this.peer?.push(chunk)
      done()
    })
  }

  override _final(done: () => void): void {
    done()
    this.destroy()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    process.nextTick(() => this.peer?.destroy())
    done(error)
  }

  setKeepAlive(): void {}
  setTimeout(): void {}
  ref(): void {}
  unref(): void {}
}

export class MemoryHttp {
  readonly #servers = new Map<string, Server>()
  connections = 0
  mostConnections = 0

  constructor(t: TestContext) {
    t.mock.method(Agent.prototype, 'createConnection', (options: ClientRequestArgs) => this.#connect(options))
  }

  /** Returns the address. Other addresses refuse connections. */
  serve(listener: RequestListener, address = `127.0.0.1:${1_000 + this.#servers.size}`): string {
    this.#servers.set(address, createServer(listener))
    return address
  }

  #connect({ host, port, socketPath }: ClientRequestArgs): Duplex {
    const server = this.#servers.get(socketPath ?? `${host}:${port}`)
    const [near, far] = [new MemorySocket(), new MemorySocket()]
    near.peer = far
    far.peer = near
    this.mostConnections = Math.max(this.mostConnections, ++this.connections)
    near.once('close', () => this.connections--)
    if (server === undefined) process.nextTick(() => near.destroy(new Error('ECONNREFUSED')))
    else server.emit('connection', far)
    return near
  }
}
