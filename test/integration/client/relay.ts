/**
 * A socket in front of an agent: it cuts connections, holds bytes back, and says things
 * that no agent says.
 */
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'

export class Relay {
  readonly path: string
  readonly #server: Server
  readonly #clients = new Set<Socket>()
  /** `off` closes each connection immediately. `hung` accepts it, and forwards nothing. */
  state: 'on' | 'off' | 'hung' = 'on'
  readonly #agents = new Set<Socket>()

  private constructor(path: string, rpc: string) {
    const [host, port] = rpc.split(':')
    this.path = path
    this.#server = createServer((client) => {
      this.#clients.add(client)
      client.on('error', () => undefined)
      client.on('close', () => this.#clients.delete(client))
      if (this.state === 'off') {
        client.destroy()
        return
      }
      const agent = connect({ host, port: Number(port) })
      this.#agents.add(agent)
      agent.on('error', () => client.destroy())
      agent.on('close', () => client.destroy())
      client.on('close', () => agent.destroy())
      client.on('data', (bytes) => this.state !== 'hung' && agent.write(bytes))
      agent.on('data', (bytes) => this.state === 'on' && client.write(bytes))
    })
  }

  /** Listens at a socket file until the test ends. */
  static async to(t: TestContext, rpc: string): Promise<Relay> {
    const folder = mkdtempSync(join(tmpdir(), 'folkmoot-relay-'))
    const relay = new Relay(join(folder, 'agent.sock'), rpc)
    relay.#server.listen(relay.path)
    await once(relay.#server, 'listening')
    t.after(() => {
      relay.cut()
      relay.#server.close()
      rmSync(folder, { recursive: true })
    })
    return relay
  }

  cut(): void {
    for (const client of this.#clients) client.destroy()
  }

  /** Stops or resumes reading from the agent, as a blocked client does. */
  block(isBlocked: boolean): void {
    for (const agent of this.#agents) isBlocked ? agent.pause() : agent.resume()
  }

  say(bytes: Uint8Array): void {
    for (const client of this.#clients) client.write(bytes)
  }
}

/**
 * A server that answers each connection with these bytes, and then hangs up, or says nothing more.
 * Resolves with its address.
 */
export async function strangerWith(
  t: TestContext,
  bytes: Uint8Array,
  then: 'hangs up' | 'waits',
): Promise<string> {
  const sockets = new Set<Socket>()
  const server = createServer((socket) => {
    sockets.add(socket)
    socket.on('error', () => undefined)
    socket.resume()
    if (then === 'hangs up') socket.end(bytes)
    else socket.write(bytes)
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  const address = server.address()
  return `127.0.0.1:${typeof address === 'object' ? address?.port : 0}`
}
