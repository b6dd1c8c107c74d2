/**
 * The connections of HTTP servers, with their unfinished responses.
 *
 * Node.js cannot close these servers by itself: `close()` takes a connection for idle as soon as `end()`
 * was called, although a slow client is still reading, and it waits for connections that have no request.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { ServerResponse } from 'node:http'
import type { Http2Session, Http2Stream, IncomingHttpHeaders } from 'node:http2'
import type { Server, Socket } from 'node:net'
import { closeAfter, currentResponseOf, isHttp1, lastRequestOf } from './http1-sockets.ts'

/** `close()` of an HTTP server calls `closeIdleConnections()`. A plain HTTP/2 server lacks that method. */
type HttpServer = Server & { closeIdleConnections?: () => void }

/** A request whose response is unfinished. */
export interface OpenRequest {
  readonly method: string | undefined
  readonly url: string | undefined
}

export interface Connection {
  readonly socket: Socket
  /** The open streams of HTTP/2. */
  readonly streams: Set<OpenRequest>
  session: Http2Session | undefined
  /** Whether only the client can tell when it has received all responses. */
  isClosedByClient: boolean
  /** The checks in a row that have found no response, while the server is closing. */
  idleChecks: number
}

interface RequestMessage {
  readonly response: ServerResponse
  readonly socket: Socket
  readonly server: HttpServer
}

const LOCALHOST_ADDRESSES = ['127.0.0.1', '::1']

/** A server of `node:net` has no `setTimeout()`, and the application of a framework lacks further methods. */
export function isHttpServer(value: unknown): value is Server {
  return ['listen', 'close', 'address', 'setTimeout', 'prependListener'].every(
    (method) => typeof Object(value)[method] === 'function',
  )
}

export class HttpConnections {
  /** Of the connections that were open before this object existed, those of HTTP/1 are added at the stop. */
  readonly connections = new Map<Socket, Connection>()
  /** The TCP connections under TLS, including those whose handshake has not ended. */
  readonly tcpSockets = new Set<Socket>()
  /** The servers, with the port of each one that has listened on an address of `localhost`. */
  readonly #servers = new Map<HttpServer, number | undefined>()
  /** An HTTP/2 session exposes only a proxy of its socket. That passes on this property, which has the connection. */
  readonly #key = Symbol('folkmoot.connection')
  readonly #removals: (() => void)[] = []
  readonly #onClosed: () => void
  #acceptedCount = 0
  #closingServerCount = 0
  #isAccepting = true
  #isCloseAwaited = false

  /** `onClosed` is called whenever a connection or a server has closed. */
  constructor(servers: readonly Server[], onClosed: () => void) {
    this.#onClosed = onClosed
    for (const server of new Set(servers)) this.#addServer(server)
    this.#subscribe('net.server.socket', (message) => this.#onAccepted(Object(message).socket))
  }

  get acceptedCount(): number {
    return this.#acceptedCount
  }

  /** A server closes after its last accepted connection, even if that one is not in `connections`. */
  get isClosed(): boolean {
    return !this.#isAccepting && this.#closingServerCount === 0 && this.connections.size === 0
  }

  /** Whether other code has begun to wait for a closing server, as `io.close()` and `app.close()` do. */
  get isCloseAwaited(): boolean {
    return this.#isCloseAwaited
  }

  /** Stops accepting, and tells the clients to send no further request. */
  stopAccepting(): void {
    if (!this.#isAccepting) return
    this.#isAccepting = false
    // Socket.IO replaces the listeners of `request`, and an HTTP/2 server changes its API if it has one.
    this.#subscribe('http.server.request.start', (message) => this.#onLateRequest(Object(message)))
    for (const socket of this.#acceptedSockets().filter(isHttp1)) this.#addConnection(socket)
    for (const connection of this.connections.values()) refuseFurtherRequests(connection)
    for (const server of this.#servers.keys()) this.#closeServer(server)
  }

  destroy(): void {
    this.stopAccepting()
    for (const { socket, session } of this.connections.values()) {
      session?.destroy()
      socket.destroy()
    }
    for (const socket of [...this.tcpSockets, ...this.#acceptedSockets()]) socket.destroy()
    this.removeListeners()
  }

  removeListeners(): void {
    for (const remove of this.#removals.splice(0)) remove()
  }

  /** Only this list of Node.js has the connections that were open before this object existed. */
  #acceptedSockets(): Socket[] {
    const handles: Socket[] = Object(process)._getActiveHandles?.() ?? []
    return handles.filter((handle) => this.#servers.has(Object(handle).server))
  }

  #addServer(server: HttpServer): void {
    const onListening = (): void => {
      this.#servers.set(server, localhostPortOf(server))
      if (!this.#isAccepting) this.#closeServer(server)
    }
    this.#guardIdleClosing(server)
    onListening()
    this.#listen(server, 'listening', onListening)
    this.#listen(server, 'connection', (socket: Socket) => this.#onConnection(server, socket))
    this.#listen(server, 'secureConnection', (socket: Socket) => this.#addConnection(socket))
    this.#listen(server, 'session', (session: Http2Session) => this.#onSession(session))
    this.#listen(server, 'stream', (stream: Http2Stream, headers: IncomingHttpHeaders) =>
      this.#onStream(stream, headers),
    )
  }

  /** Every `close()` of the server calls this method, including that of `io.close()` or another signal handler. */
  #guardIdleClosing(server: HttpServer): void {
    const { closeIdleConnections } = server
    if (closeIdleConnections === undefined) return
    const isInherited = !Object.hasOwn(server, 'closeIdleConnections')
    const isBeingRead = (socket: Socket): boolean => currentResponseOf(socket)?.writableEnded === true
    server.closeIdleConnections = () => {
      if (this.#isAccepting && ![...this.connections.keys()].some(isBeingRead))
        closeIdleConnections.call(server)
    }
    this.#removals.push(() => {
      if (isInherited) delete server.closeIdleConnections
      else server.closeIdleConnections = closeIdleConnections
    })
  }

  #closeServer(server: HttpServer): void {
    this.#closingServerCount++
    // A server that is not listening passes an error to the callback, also after its last connection.
    server.close(() => {
      this.#closingServerCount--
      this.#onClosed()
    })
    this.#listen(server, 'newListener', (event: string) => (this.#isCloseAwaited ||= event === 'close'))
  }

  /** On `localhost`, Fastify opens a second server for the other IP version, and does not expose it. */
  #onAccepted(socket: Socket): void {
    const { server } = Object(socket)
    if (this.#servers.has(server) || !isHttpServer(server)) return
    const port = localhostPortOf(server)
    if (port === undefined || ![...this.#servers.values()].includes(port)) return
    this.#onConnection(server, socket)
    this.#addServer(server)
  }

  #onConnection(server: HttpServer, socket: Socket): void {
    this.#acceptedCount++
    if ('setSecureContext' in server) {
      this.tcpSockets.add(socket)
      socket.once('close', () => this.tcpSockets.delete(socket))
    } else this.#addConnection(socket)
  }

  #addConnection(socket: Socket): Connection {
    const connection: Connection = this.connections.get(socket) ?? {
      socket,
      streams: new Set(),
      session: undefined,
      isClosedByClient: false,
      idleChecks: 0,
    }
    Reflect.set(socket, this.#key, connection)
    // A socket that another server passes on can have closed meanwhile.
    if (socket.destroyed || this.connections.has(socket)) return connection
    this.connections.set(socket, connection)
    socket.once('close', () => {
      this.connections.delete(socket)
      this.#onClosed()
    })
    return connection
  }

  #connectionOf(session: Http2Session | undefined): Connection | undefined {
    return Object(session?.socket)[this.#key]
  }

  #onLateRequest({ response, socket, server }: RequestMessage): void {
    if (!this.#servers.has(server)) return
    this.#addConnection(socket).idleChecks = 0
    closeAfter(response)
  }

  #onSession(session: Http2Session): void {
    const connection = this.#connectionOf(session)
    if (connection === undefined) return
    connection.session = session
    if (!this.#isAccepting) refuseFurtherRequests(connection)
  }

  #onStream(stream: Http2Stream, headers: IncomingHttpHeaders): void {
    const { session } = stream
    const connection = this.#connectionOf(session)
    if (connection === undefined) {
      // The session is older than this object. It closes by itself after its last stream.
      if (!this.#isAccepting) session?.close()
      return
    }
    connection.session = session
    // This method opens a WebSocket or a tunnel.
    if (headers[':method'] === 'CONNECT') return
    const request: OpenRequest = { method: headers[':method'], url: headers[':path'] }
    connection.streams.add(request)
    stream.once('close', () => connection.streams.delete(request))
    if (!this.#isAccepting) refuseFurtherRequests(connection)
  }

  /** The listener comes first, so that it sees a connection before the server reads from it. */
  #listen(server: Server, event: string, listener: Parameters<Server['removeListener']>[1]): void {
    server.prependListener(event, listener)
    this.#removals.push(() => server.removeListener(event, listener))
  }

  #subscribe(channel: string, listener: (message: unknown) => void): void {
    subscribe(channel, listener)
    this.#removals.push(() => unsubscribe(channel, listener))
  }
}

export function openRequestsOf({ socket, streams }: Connection): OpenRequest[] {
  const request = currentResponseOf(socket)?.req
  if (request === undefined) return [...streams]
  // The routers of Express change the `url`.
  return [{ method: request.method, url: Object(request).originalUrl ?? request.url }]
}

/** A handler can still be reading an upload after it has responded. */
export function isIdle(connection: Connection): boolean {
  const isUploading = lastRequestOf(connection.socket)?.complete === false
  return openRequestsOf(connection).length === 0 && !isUploading && !connection.isClosedByClient
}

function refuseFurtherRequests(connection: Connection): void {
  const { socket, session, streams } = connection
  if (session !== undefined) {
    // An HTTP/2 client acknowledges data as it reads. A closed socket would answer that with a reset,
    // which discards the rest of the response in the kernel's buffer.
    connection.isClosedByClient ||= streams.size > 0
    session.close()
    return
  }
  // Node.js drops the pipelined responses behind one that closes the connection.
  const response = currentResponseOf(socket)
  if (response !== undefined && response.req === lastRequestOf(socket)) closeAfter(response)
}

function localhostPortOf(server: Server): number | undefined {
  const address = server.address()
  if (typeof address !== 'object' || address === null) return undefined
  return LOCALHOST_ADDRESSES.includes(address.address) ? address.port : undefined
}
