/** One connection of an HTTP server, with its unfinished responses, and the ways to close it. */
import type { IncomingHttpHeaders } from 'node:http'
import type { Http2Session, Http2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { closeAfter, currentResponseOf, isHttp1, lastRequestOf } from './http1-sockets.ts'
import { closeWebSocket, destroyUpgraded } from './upgraded-sockets.ts'

/** The error code CANCEL. Importing it would load HTTP/2 and TLS into every process. */
const HTTP2_CANCEL = 8

/** A request whose response is unfinished. */
export interface OpenRequest {
  readonly method: string
  readonly url: string
  readonly headers: IncomingHttpHeaders
}

export type IsEndless = (request: OpenRequest) => boolean

export class HttpConnection {
  readonly socket: Socket
  session: Http2Session | undefined
  /** The checks in a row that have found no response to wait for, while the server is closing. */
  idleChecks = 0
  /** The open streams of HTTP/2. */
  readonly #streams = new Map<Http2Stream, OpenRequest>()
  /** Whether only the client can tell when it has received all responses. */
  #isClosedByClient = false

  constructor(socket: Socket) {
    this.socket = socket
  }

  addStream(stream: Http2Stream, headers: IncomingHttpHeaders): void {
    const [method, url] = [headers[':method'], headers[':path'] ?? '']
    this.#streams.set(stream, { method: String(method), url: String(url), headers })
    stream.once('close', () => this.#streams.delete(stream))
  }

  /** The requests whose responses the drain waits for. */
  finiteRequests(isEndless: IsEndless): OpenRequest[] {
    const request = this.#http1Request()
    const requests = request === undefined ? [...this.#streams.values()] : [request]
    return requests.filter((open) => !isTunnel(open) && !isEndless(open))
  }

  isIdle(isEndless: IsEndless): boolean {
    const request = this.#http1Request()
    if (request !== undefined) return isEndless(request)
    // A handler can still be reading an upload after it has responded.
    const isUploading = lastRequestOf(this.socket)?.complete === false
    return !isUploading && !this.#isClosedByClient && this.finiteRequests(isEndless).length === 0
  }

  refuseFurtherRequests(isEndless: IsEndless): void {
    if (this.session !== undefined) {
      // An HTTP/2 client acknowledges data as it reads. A closed socket would answer that with a reset,
      // which discards the rest of the response in the kernel's buffer.
      this.#isClosedByClient ||= this.finiteRequests(isEndless).length > 0
      this.session.close()
      return
    }
    // Node.js drops the pipelined responses behind one that closes the connection.
    const response = currentResponseOf(this.socket)
    if (response !== undefined && response.req === lastRequestOf(this.socket)) closeAfter(response)
  }

  /** Breaks off the WebSockets and endless responses of HTTP/2, and leaves the other streams alone. */
  cancelEndlessStreams(isEndless: IsEndless): void {
    for (const [stream, request] of this.#streams) {
      if (!isTunnel(request) && !isEndless(request)) continue
      // Any other code would cause an `error` event, for which the application may have no listener.
      stream.close(HTTP2_CANCEL)
      stream.destroy()
    }
  }

  /** Breaks off a WebSocket or the endless responses now. */
  breakOffEndless(isEndless: IsEndless): void {
    const request = this.#http1Request()
    if (this.session !== undefined) this.cancelEndlessStreams(isEndless)
    else if (!isHttp1(this.socket) || (request !== undefined && isEndless(request))) this.close()
  }

  /** Like `destroy()`, but a WebSocket stays open for its closing handshake. */
  close(): void {
    if (!closeWebSocket(this.socket)) this.destroy()
  }

  destroy(): void {
    if (this.session === undefined) destroySocket(this.socket)
    else {
      this.session.destroy()
      this.socket.destroy()
    }
  }

  #http1Request(): OpenRequest | undefined {
    const request = currentResponseOf(this.socket)?.req
    if (request === undefined) return undefined
    const { method = '', url = '', headers } = request
    // The routers of Express change the `url`.
    return { method, url: Object(request).originalUrl ?? url, headers }
  }
}

export function destroySocket(socket: Socket): void {
  if (isHttp1(socket)) socket.destroy()
  else destroyUpgraded(socket)
}

/** In HTTP/2, this method opens a WebSocket or a tunnel. */
function isTunnel({ method }: OpenRequest): boolean {
  return method === 'CONNECT'
}
