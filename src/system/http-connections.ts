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
import { destroySocket, HttpConnection, type IsEndless } from './http-connection.ts'
import { activeHandles, afterListening, HttpServers } from './http-servers.ts'
import { closeAfter, currentResponseOf, isHttp1 } from './http1-sockets.ts'

/** `close()` of an HTTP server calls `closeIdleConnections()`. A plain HTTP/2 server lacks that method. */
type HttpServer = Server & { closeIdleConnections?: () => void }

interface RequestMessage {
  readonly response: ServerResponse
  readonly socket: Socket
  readonly server: HttpServer
}

export class HttpConnections {
  /** Of the connections that were open before this object existed, those of HTTP/1 are added at the stop. */
  readonly connections = new Map<Socket, HttpConnection>()
  /** The TCP connections under TLS, including those whose handshake has not ended. */
  readonly tcpSockets = new Set<Socket>()
  readonly #servers: HttpServers
  readonly #isEndless: IsEndless
  /** An HTTP/2 session exposes only a proxy of its socket. That passes on this property, which has the connection. */
  readonly #key = Symbol('folkmoot.connection')
  readonly #removals: (() => void)[] = []
  readonly #onClosed: () => void
  #acceptedCount = 0
  #closingServerCount = 0
  #isAccepting = true
  #isCloseAwaited = false

  /** `onClosed` is called whenever a connection or a server has closed. */
  constructor(servers: readonly (Server | number)[], isEndless: IsEndless, onClosed: () => void) {
    this.#isEndless = isEndless
    this.#onClosed = onClosed
    this.#servers = new HttpServers(servers)
    this.#servers.watch((server, socket) => this.#addServer(server, socket))
    this.#removals.push(() => this.#servers.stopWatching())
  }

  get missingPorts(): number[] {
    return this.#servers.missingPorts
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
    this.addEarlierConnections()
    for (const connection of this.connections.values()) connection.refuseFurtherRequests(this.#isEndless)
    for (const server of this.#servers.all) this.#closeServer(server)
  }

  /** Adds the connections of HTTP/1 that were open before this object existed. */
  addEarlierConnections(): void {
    for (const socket of this.#acceptedSockets().filter(isHttp1)) this.#addConnection(socket)
  }

  destroy(): void {
    this.stopAccepting()
    for (const connection of this.connections.values()) connection.destroy()
    for (const socket of this.tcpSockets) socket.destroy()
    for (const socket of this.#acceptedSockets()) destroySocket(socket)
    this.removeListeners()
    this.#servers.closeLateServers()
  }

  removeListeners(): void {
    for (const remove of this.#removals.splice(0)) remove()
  }

  /** Only this list of Node.js has the connections that were open before this object existed. */
  #acceptedSockets(): Socket[] {
    const isAccepted = (handle: unknown): handle is Socket => this.#servers.all.has(Object(handle).server)
    return activeHandles().filter(isAccepted)
  }

  #addServer(server: HttpServer, accepted: Socket | undefined): void {
    const closeIfLate = (): void => {
      if (!this.#isAccepting) afterListening(() => this.#closeServer(server))
    }
    this.#guardIdleClosing(server)
    if (accepted !== undefined) this.#onConnection(server, accepted)
    closeIfLate()
    this.#listen(server, 'listening', () => {
      this.#servers.noteListening(server)
      closeIfLate()
    })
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

  #onConnection(server: HttpServer, socket: Socket): void {
    this.#acceptedCount++
    if ('setSecureContext' in server) {
      this.tcpSockets.add(socket)
      socket.once('close', () => this.tcpSockets.delete(socket))
    } else this.#addConnection(socket)
  }

  #addConnection(socket: Socket): HttpConnection {
    const connection = this.connections.get(socket) ?? new HttpConnection(socket)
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

  #connectionOf(session: Http2Session | undefined): HttpConnection | undefined {
    return Object(session?.socket)[this.#key]
  }

  #onLateRequest({ response, socket, server }: RequestMessage): void {
    if (!this.#servers.all.has(server)) return
    this.#addConnection(socket).idleChecks = 0
    closeAfter(response)
  }

  #onSession(session: Http2Session): void {
    const connection = this.#connectionOf(session)
    if (connection === undefined) return
    connection.session = session
    if (!this.#isAccepting) connection.refuseFurtherRequests(this.#isEndless)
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
    connection.addStream(stream, headers)
    if (!this.#isAccepting) connection.refuseFurtherRequests(this.#isEndless)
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
