/** Finds the HTTP servers that the option `server` means, including those that a framework does not expose. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Server, Socket } from 'node:net'
import { queueMicrotask } from './timers.ts'

const LOCALHOST_ADDRESSES = ['127.0.0.1', '::1']
const LISTENING_CHANNEL = 'tracing:net.server.listen:asyncEnd'
const ACCEPTED_CHANNEL = 'net.server.socket'

/** `socket` is a connection that the server has accepted already, if that has revealed the server. */
type OnFound = (server: Server, socket?: Socket) => void

/** A server of `node:net` has no `setTimeout()`, and the application of a framework lacks further methods. */
export function isHttpServer(value: unknown): value is Server {
  return ['listen', 'close', 'address', 'setTimeout', 'prependListener'].every(
    (method) => typeof Object(value)[method] === 'function',
  )
}

/** The open sockets and servers of this process. */
export function activeHandles(): unknown[] {
  return Object(process)._getActiveHandles?.() ?? []
}

/** Calls `close` for a server that has begun to listen: after the application has read its address, and before any I/O. */
export function afterListening(close: () => void): void {
  queueMicrotask(() => process.nextTick(close))
}

export class HttpServers {
  readonly #servers = new Set<Server>()
  readonly #ports: ReadonlySet<number>
  /** On `localhost`, Fastify opens a second server for the other IP version, and does not expose it. */
  readonly #localhostPorts = new Set<number>()
  /** The given servers and ports that have not listened yet. */
  readonly #awaited: Set<Server | number>
  #onFound: OnFound = () => undefined

  constructor(given: readonly (Server | number)[]) {
    this.#ports = new Set(given.filter((entry) => typeof entry === 'number'))
    this.#awaited = new Set(given)
  }

  get all(): ReadonlySet<Server> {
    return this.#servers
  }

  /** The given ports on which no server was found. */
  get missingPorts(): number[] {
    return [...this.#awaited].filter((entry) => typeof entry === 'number')
  }

  /** Calls `onFound` once for each server, now and later. */
  watch(onFound: OnFound): void {
    this.#onFound = onFound
    for (const entry of [...this.#awaited]) if (typeof entry !== 'number') this.#add(entry)
    if (this.#ports.size > 0) for (const handle of activeHandles()) this.#consider(handle)
    subscribe(LISTENING_CHANNEL, this.#onListening)
    subscribe(ACCEPTED_CHANNEL, this.#onAccepted)
  }

  stopWatching(): void {
    unsubscribe(LISTENING_CHANNEL, this.#onListening)
    unsubscribe(ACCEPTED_CHANNEL, this.#onAccepted)
  }

  /** Call it when a known server has begun to listen. */
  noteListening(server: Server): void {
    this.#awaited.delete(server)
    const port = localhostPortOf(server)
    if (port !== undefined) this.#localhostPorts.add(port)
  }

  /** A start that the shutdown has overtaken goes on, and its server would keep the process alive. */
  closeLateServers(): void {
    for (const entry of this.#awaited)
      if (typeof entry !== 'number') entry.once('listening', () => afterListening(() => entry.close()))
    if (this.missingPorts.length === 0) return
    this.watch((server) => {
      afterListening(() => server.close())
      if (this.missingPorts.length === 0) this.stopWatching()
    })
  }

  readonly #onListening = (message: unknown): void => this.#consider(Object(message).server)

  /** The servers of a worker of `node:cluster` have no handle. */
  readonly #onAccepted = (message: unknown): void => {
    const { socket } = Object(message)
    this.#consider(socket.server, socket)
  }

  #consider(server: unknown, socket?: Socket): void {
    if (!isHttpServer(server) || this.#servers.has(server)) return
    const { port } = Object(server.address())
    const isTwin = this.#localhostPorts.has(port) && localhostPortOf(server) !== undefined
    if (!this.#ports.has(port) && !isTwin) return
    this.#awaited.delete(port)
    this.#add(server, socket)
  }

  #add(server: Server, socket?: Socket): void {
    if (this.#servers.has(server)) return
    this.#servers.add(server)
    if (server.listening) this.noteListening(server)
    this.#onFound(server, socket)
  }
}

function localhostPortOf(server: Server): number | undefined {
  const address = server.address()
  if (typeof address !== 'object' || address === null) return undefined
  return LOCALHOST_ADDRESSES.includes(address.address) ? address.port : undefined
}
