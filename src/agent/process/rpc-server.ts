/**
 * The RPC port of the agent, or its socket file. It limits the number of connections, and the time
 * until their handshake.
 */
import { chmodSync, readFileSync } from 'node:fs'
import { createServer, type Server, type Socket } from 'node:net'
import { clearTimeout, setTimeout } from '../../system/timers.ts'
import { isLoopback } from '../../wire/networks.ts'
import { RpcSession } from '../clients/session.ts'
import type { ServedCluster } from '../served-cluster.ts'

/**
 * Open connections. A new one beyond this replaces the oldest one without a handshake, or is
 * refused. Half of the files that the process can open are left for handlers, files and peers.
 */
const MAX_CONNECTIONS = Math.min(1_024, Math.floor(maxOpenFiles() / 2))
/** Milliseconds until a connection without a handshake is closed. Serf waits without limit. */
const HANDSHAKE_TIMEOUT_MS = 10_000
/** Milliseconds that a client has to read its last response when the agent ends. */
const CLOSE_TIMEOUT_MS = 500
const OWNER_ONLY_MODE = 0o600

/** A port, or the path of a socket file or named pipe. */
export type RpcAddress = { readonly host: string; readonly port: number } | { readonly path: string }

export class RpcListener {
  readonly #server: Server
  readonly #sessions = new Map<Socket, RpcSession>()
  /** Connections that were accepted before the agent was ready. */
  #early: Socket[] = []
  #agent: ServedCluster | undefined

  constructor(log: (text: string) => void) {
    this.#server = createServer((socket) => this.#accept(socket))
    this.#server.on('error', (error) => log(`agent.ipc: Failed to accept client: ${error.message}`))
  }

  /** Serves clients from now on, beginning with those that already wait. */
  open(agent: ServedCluster): void {
    this.#agent = agent
    for (const socket of this.#early.splice(0)) this.#serve(socket, agent)
  }

  /** Resolves when clients can connect. Rejects with the error of the system. */
  listen(address: RpcAddress): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#server.once('error', reject)
      // In a worker of `node:cluster`, the primary would otherwise spread clients over all workers.
      this.#server.listen({ ...address, exclusive: true }, () => {
        this.#server.off('error', reject)
        resolve()
      })
      // The file has the permissions that the umask leaves. If another process owns it, nothing
      // listens.
      if ('path' in address && this.#server.listening && process.platform !== 'win32')
        chmodSync(address.path, OWNER_ONLY_MODE)
    })
  }

  /** Whether only this machine can connect. */
  get isLocal(): boolean {
    const address = this.#server.address()
    return typeof address !== 'object' || address === null || isLoopback(address.address)
  }

  get port(): number {
    const address = this.#server.address()
    return typeof address === 'object' && address !== null ? address.port : 0
  }

  /** Closes the port and all connections after their last bytes are sent. */
  close(): Promise<void> {
    const sockets = [...this.#sessions.keys()]
    for (const session of [...this.#sessions.values()]) session.close()
    // An idle client must not delay the end of the agent.
    const late = setTimeout(() => {
      for (const socket of sockets) socket.destroy()
    }, CLOSE_TIMEOUT_MS)
    this.#server.once('close', () => clearTimeout(late))
    for (const socket of this.#early.splice(0)) socket.destroy()
    return new Promise((resolve) => this.#server.close(() => resolve()))
  }

  #accept(socket: Socket): void {
    if (!this.#hasRoom()) {
      socket.destroy()
      return
    }
    socket.on('error', () => undefined)
    if (this.#agent === undefined) this.#early.push(socket)
    else this.#serve(socket, this.#agent)
  }

  #serve(socket: Socket, agent: ServedCluster): void {
    socket.setNoDelay(true)
    const session = new RpcSession(agent, {
      peer: socket.remotePort === undefined ? 'local socket' : `${socket.remoteAddress}:${socket.remotePort}`,
      isPrivate: typeof this.#server.address() === 'string',
      write: (bytes) => {
        socket.write(bytes)
      },
      waiting: () => socket.writableLength,
      pause: () => socket.pause(),
      resume: () => socket.resume(),
      // A client that does not read must not keep its socket and its buffer.
      close: () => {
        socket.end()
        setTimeout(() => socket.destroy(), HANDSHAKE_TIMEOUT_MS).unref()
      },
    })
    this.#sessions.set(socket, session)
    const timeout = setTimeout(() => {
      if (!session.hasShakenHands) socket.destroy()
    }, HANDSHAKE_TIMEOUT_MS)
    timeout.unref()
    socket.on('data', (bytes) => session.onData(bytes))
    socket.on('drain', () => session.onDrained())
    socket.on('close', () => {
      clearTimeout(timeout)
      session.onClosed()
      this.#sessions.delete(socket)
    })
  }

  #hasRoom(): boolean {
    if (this.#sessions.size + this.#early.length < MAX_CONNECTIONS) return true
    for (const [socket, session] of this.#sessions) {
      if (session.hasShakenHands) continue
      socket.destroy()
      session.onClosed()
      this.#sessions.delete(socket)
      return true
    }
    return false
  }
}

/** The number of files that the process can open, or 1,024 if the system does not tell it. */
function maxOpenFiles(): number {
  try {
    const limits = readFileSync('/proc/self/limits', 'utf8')
    return Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? 1_024)
  } catch {
    return 1_024
  }
}
