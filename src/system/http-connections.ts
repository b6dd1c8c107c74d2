/**
 * The connections of HTTP servers, with their unfinished responses.
 *
 * Node.js cannot close these servers by itself: `close()` takes a connection for idle as soon as `end()`
 * was called, although a slow client is still reading, and it waits for connections that have no request.
 * Requests are read from diagnostics channels, because Socket.IO replaces the listeners of `request`.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Http2Session, Http2Stream, IncomingHttpHeaders } from 'node:http2'
import type { Server, Socket } from 'node:net'

/** `close()` of an HTTP server calls `closeIdleConnections()`. A plain HTTP/2 server lacks that method. */
type HttpServer = Server & { closeIdleConnections?: () => void }

export interface OpenResponse {
  readonly method: string | undefined
  /** As the client has sent it. Routers change the `url` of a request. */
  readonly url: string | undefined
  /** Undefined for HTTP/2. */
  readonly response?: ServerResponse
}

export interface Connection {
  readonly socket: Socket
  /** In the order of their requests. */
  readonly responses: OpenResponse[]
  /** The last request, if its body was still arriving when its response finished. */
  upload: IncomingMessage | undefined
  session: Http2Session | undefined
  /** Whether only the client can tell when it has received all responses. */
  isClosedByClient: boolean
  /** The checks in a row that have found no response, while the server is closing. */
  idleChecks: number
}

interface RequestMessage {
  readonly request: IncomingMessage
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
  /** A connection that was open before this object existed is added at its next request. */
  readonly connections = new Set<Connection>()
  /** The TCP connections under TLS, including those whose handshake has not ended. */
  readonly tcpSockets = new Set<Socket>()
  /** The servers, with the port of each one that has listened on an address of `localhost`. */
  readonly #servers = new Map<HttpServer, number | undefined>()
  /** A socket has its connection in this property, which the socket proxy of an HTTP/2 session passes on. */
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
    this.#subscribe('http.server.request.start', (message) => this.#onRequest(Object(message)))
    this.#subscribe('http.server.response.finish', (message) => this.#onResponse(Object(message)))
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
    for (const connection of this.connections) refuseFurtherRequests(connection)
    for (const server of this.#servers.keys()) this.#closeServer(server)
  }

  destroy(): void {
    this.stopAccepting()
    // Only this list of Node.js has the WebSockets and HTTP/2 sessions that were open before this object existed.
    const handles: Socket[] = Object(process)._getActiveHandles?.() ?? []
    const accepted = handles.filter((handle) => this.#servers.has(Object(handle).server))
    for (const { socket, session } of this.connections) {
      session?.destroy()
      socket.destroy()
    }
    for (const socket of [...this.tcpSockets, ...accepted]) socket.destroy()
    this.removeListeners()
  }

  removeListeners(): void {
    for (const remove of this.#removals.splice(0)) remove()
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
    const isBeingRead = ({ responses }: Connection): boolean => responses[0]?.response?.writableEnded === true
    server.closeIdleConnections = () => {
      if (this.#isAccepting && ![...this.connections].some(isBeingRead)) closeIdleConnections.call(server)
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
    const connection: Connection = {
      socket,
      responses: [],
      upload: undefined,
      session: undefined,
      isClosedByClient: false,
      idleChecks: 0,
    }
    Reflect.set(socket, this.#key, connection)
    // A socket that another server passes on can have closed meanwhile.
    if (socket.destroyed) return connection
    this.connections.add(connection)
    socket.once('close', () => {
      this.connections.delete(connection)
      this.#onClosed()
    })
    return connection
  }

  #connectionOf(socket: Socket | undefined): Connection | undefined {
    return Object(socket)[this.#key]
  }

  #onRequest({ request, response, socket, server }: RequestMessage): void {
    if (!this.#servers.has(server)) return
    const connection = this.#connectionOf(socket) ?? this.#addConnection(socket)
    connection.responses.push({ method: request.method, url: request.url, response })
    connection.idleChecks = 0
    if (!this.#isAccepting) refuseFurtherRequests(connection)
  }

  #onResponse({ request, response, socket }: RequestMessage): void {
    const connection = this.#connectionOf(socket)
    // With pipelining, an earlier response can be older than this object.
    if (connection?.responses[0]?.response !== response) return
    connection.responses.shift()
    connection.upload = request.complete ? undefined : request
  }

  #onSession(session: Http2Session): void {
    const connection = this.#connectionOf(session.socket)
    if (connection === undefined) return
    connection.session = session
    if (!this.#isAccepting) refuseFurtherRequests(connection)
  }

  #onStream(stream: Http2Stream, headers: IncomingHttpHeaders): void {
    const { session } = stream
    const connection = this.#connectionOf(session?.socket)
    if (connection === undefined) {
      // The session is older than this object. It closes by itself after its last stream.
      if (!this.#isAccepting) session?.close()
      return
    }
    connection.session = session
    // This method opens a WebSocket or a tunnel.
    if (headers[':method'] === 'CONNECT') return
    const { responses } = connection
    const open: OpenResponse = { method: headers[':method'], url: headers[':path'] }
    responses.push(open)
    stream.once('close', () => responses.splice(responses.indexOf(open), 1))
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

function refuseFurtherRequests(connection: Connection): void {
  const { session, responses } = connection
  if (session !== undefined) {
    // An HTTP/2 client acknowledges data as it reads. A closed socket would answer that with a reset,
    // which discards the rest of the response in the kernel's buffer.
    connection.isClosedByClient ||= responses.length > 0
    session.close()
    return
  }
  // Node.js drops the pipelined responses behind one that closes the connection.
  const response = responses.at(-1)?.response
  if (response !== undefined && !response.headersSent) closeAfter(response)
}

/**
 * Makes the response send `connection: close`, even if a proxy copies `keep-alive` from its upstream server.
 * An early `setHeader()` would make `writeHead()` of Node.js 20 drop the repeated cookies of raw headers.
 */
function closeAfter(response: ServerResponse): void {
  response.shouldKeepAlive = false
  const { writeHead } = response
  response.writeHead = (...args: unknown[]) => {
    if (response.hasHeader('connection')) response.setHeader('connection', 'close')
    return Reflect.apply(writeHead, response, args.map(withConnectionClose))
  }
}

/** Raw headers are a list in which names and values alternate. Other arguments stay as they are. */
function withConnectionClose(headers: unknown): unknown {
  const isConnection = (name: unknown): boolean => String(name).toLowerCase() === 'connection'
  if (Array.isArray(headers))
    return headers.map((entry, i) => (i % 2 === 1 && isConnection(headers[i - 1]) ? 'close' : entry))
  const name = Object.keys(Object(headers)).find(isConnection)
  return name === undefined ? headers : { ...Object(headers), [name]: 'close' }
}

function localhostPortOf(server: Server): number | undefined {
  const address = server.address()
  if (typeof address !== 'object' || address === null) return undefined
  return LOCALHOST_ADDRESSES.includes(address.address) ? address.port : undefined
}
