/**
 * A service for the clients of `clients.ts`. Its arguments are a protocol, and the code that
 * handles its signals. It prints its port, and then the number of requests that it has handled.
 */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import {
  createServer as createHttp2Server,
  createSecureServer,
  type Http2ServerRequest,
  type Http2ServerResponse,
} from 'node:http2'
import { createServer as createHttpsServer } from 'node:https'
import type { AddressInfo, Server } from 'node:net'
import type { Writable } from 'node:stream'
import { Cluster, handleSignals, type SignalOptions } from 'folkmoot'
import { WebSocketServer } from 'ws'
import { createCertificate } from '../../../support/servers/certificates.ts'

const [protocol, recipe] = process.argv.slice(2)
const cluster = await Cluster.create({ bind: '127.0.0.1:0', threads: 'one', leavePropagateDelay: 0 })
const released = once(process, 'SIGUSR2')
let handled = 0

async function respond(request: IncomingMessage | Http2ServerRequest, response: Writable): Promise<void> {
  const { pathname, searchParams } = new URL(request.url ?? '', 'http://localhost')
  handled += 1
  if (pathname !== '/') console.log(`handling ${pathname}`)
  if (pathname === '/bytes') response.end(Buffer.alloc(Number(searchParams.get('count'))))
  else if (pathname === '/upload') response.end(String(Buffer.concat(await request.toArray()).length))
  else if (pathname === '/events') response.write('data: 안녕\n\n')
  else if (pathname === '/') setTimeout(() => response.end('hello'), Math.random() * 10)
  else {
    if (pathname === '/words') response.write('첫 ')
    await released
    if (pathname === '/later-bytes') response.write(Buffer.alloc(Number(searchParams.get('count'))))
    // A handler may still use its member.
    response.end(`${pathname} ${cluster.state}`)
  }
}

function handle(
  request: IncomingMessage | Http2ServerRequest,
  response: ServerResponse | Http2ServerResponse,
): void {
  // A proxy copies this header from its upstream server.
  if (request.httpVersionMajor === 1) response.setHeader('Connection', 'keep-alive')
  void respond(request, response)
}

const tls = createCertificate('service')
const settings = { enableConnectProtocol: true }
const SERVERS: Record<string, () => Server> = {
  http: () => createServer(handle),
  https: () => createHttpsServer(tls, handle),
  http2: () => createSecureServer({ ...tls, settings }, handle),
  'http2 without TLS': () => createHttp2Server({ settings }, handle),
  'https on an http2 server': () => createSecureServer({ ...tls, allowHTTP1: true }, handle),
}
const server = SERVERS[protocol]()
// As in Fastify, an idle connection would outlast the drain.
Object.assign(server, { keepAliveTimeout: 72_000 })

// `until` closes the WebSockets of the first server, and does not know the second.
const [webSockets, forgotten] = [0, 1].map(() => new WebSocketServer({ noServer: true }))
server.on('upgrade', (request: IncomingMessage, socket, head) =>
  (request.url === '/known' ? webSockets : forgotten).handleUpgrade(request, socket, head, () => undefined),
)
server.on('connect', (_: Http2ServerRequest, response: Http2ServerResponse) => response.writeHead(200))

function until(): void {
  for (const socket of webSockets.clients) socket.close(4000)
}
const withUntil = (member: Cluster, options: SignalOptions) =>
  handleSignals(member, { ...options, drain: { until } })
new Function('handleSignals', 'cluster', 'server', recipe)(withUntil, cluster, server)
await once(server.listen({ port: 0, host: '127.0.0.1' }), 'listening')
console.log(`port ${(server.address() as AddressInfo).port}`)
process.on('exit', () => console.log(`handled ${handled}`))
