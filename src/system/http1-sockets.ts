/**
 * The state of a server's HTTP/1 connection. Node.js, Deno and Bun keep it in undocumented properties of
 * the socket. Following every request through public events instead cost a plain server over 3% of its rate.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'

/** False for HTTP/2, and after an upgrade to a WebSocket. */
export function isHttp1(socket: Socket): boolean {
  return Boolean(Object(socket).parser)
}

/** The response that the socket has not sent completely. Pipelined ones wait behind it. */
export function currentResponseOf(socket: Socket): ServerResponse | undefined {
  // Fastify gives the socket of a WebSocket a response that never ends.
  return isHttp1(socket) ? (Object(socket)._httpMessage ?? undefined) : undefined
}

/** The latest request, until it has been read and its response has been sent. */
export function lastRequestOf(socket: Socket): IncomingMessage | undefined {
  return Object(socket).parser?.incoming ?? undefined
}

/**
 * Makes the response send `connection: close`, even if a proxy copies `keep-alive` from its upstream server.
 * An early `setHeader()` would make `writeHead()` of Node.js 20 drop the repeated cookies of raw headers.
 */
export function closeAfter(response: ServerResponse): void {
  if (response.headersSent) return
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
