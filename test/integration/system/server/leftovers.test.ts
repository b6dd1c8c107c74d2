/** Everything that the option `server` tracks returns to zero after connections have failed. */
import assert from 'node:assert/strict'
import { hasSubscribers } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect as connectHttp2, createSecureServer } from 'node:http2'
import { connect, type Server, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { connect as connectTls } from 'node:tls'
import { ClosingServers } from '../../../../src/system/closing-servers.ts'
import { findLeftovers } from '../../../support/actors/leftovers.ts'
import { eventually } from '../../../support/eventually.ts'
import { createCertificate } from '../../../support/servers/certificates.ts'
import { listen, portOf } from './local-service.ts'

const UNVERIFIED = { rejectUnauthorized: false }
const CHANNELS = ['http.server.request.start', 'net.server.socket', 'tracing:net.server.listen:asyncEnd']
/** The servers, and totals that only grow. */
const LASTING = [
  'HttpServers.#servers',
  'HttpServers.#ports',
  'HttpServers.#localhostPorts',
  'HttpConnections.#acceptedCount',
  'ClosingServers.#checks',
]
const REQUESTS = [
  '',
  'GET /half HTTP/1.1\r\nHo',
  'GET /open HTTP/1.1\r\nHost: a\r\n\r\nGET /pipelined HTTP/1.1\r\nHost: a\r\n\r\n',
  'PUT /upload HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n안',
  'GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n',
  'GET /failing HTTP/1.1\r\nHost: a\r\n\r\n',
  'no request\r\n\r\n',
]

async function scene(t: TestContext) {
  const plain = createServer()
  const secure = createSecureServer({ ...createCertificate('service'), allowHTTP1: true })
  const servers: Server[] = [plain, secure]
  let handled = 0
  for (const server of servers) {
    t.after(() => server.close())
    server.on('request', ({ url }, response) => {
      handled += 1
      if (url === '/failing') response.destroy()
    })
    server.on('upgrade', (_, socket: Socket) => {
      handled += 1
      socket.on('error', () => undefined).on('end', () => socket.end())
      socket.resume()
    })
    await listen(server)
  }
  const hooks = () => [
    ...servers.map((server) => server.eventNames().map((name) => server.listenerCount(name))),
    Object.hasOwn(plain, 'closeIdleConnections'),
    ...CHANNELS.map(hasSubscribers),
  ]
  const hooksBefore = hooks()
  const closing = new ClosingServers({ servers: [portOf(plain), secure], isEndless: undefined }, assert.fail)
  const sockets: Socket[] = []
  t.after(() => sockets.map((socket) => socket.destroy()))
  const open = (server: Server): Socket => {
    sockets.push(connect(portOf(server), '127.0.0.1').on('error', () => undefined))
    return sockets[sockets.length - 1]
  }
  const overTls = (protocol: string) =>
    connectTls({ socket: open(secure), ALPNProtocols: [protocol], ...UNVERIFIED }).on(
      'error',
      () => undefined,
    )

  for (const request of REQUESTS) {
    open(plain).resume().write(request)
    overTls('http/1.1').resume().write(request)
  }
  open(secure)
  open(secure).resume().write('no handshake\r\n')
  const session = connectHttp2('https://localhost', { createConnection: () => overTls('h2') })
  session.on('error', () => undefined)
  const streams = ['/open', '/failing'].map((path) =>
    session.request({ ':path': path }).on('error', () => undefined),
  )
  await eventually('all requests have arrived', () => handled === 12)

  const leftovers = (...ignored: string[]) =>
    findLeftovers(new Map([['server', closing]]), () => undefined, {
      limitMs: 0,
      ignored: new Set([...LASTING, ...ignored]),
    })
  const returnsToZero = (...ignored: string[]) =>
    eventually(
      () => String(leftovers(...ignored)),
      () => leftovers(...ignored) === undefined,
    )
  assert.match(String(leftovers()), /HttpConnections\.connections/)
  return { closing, sockets, streams, returnsToZero, hooks, hooksBefore, servers }
}

test('forgets the streams that have failed, while their session stays open', async (t) => {
  const { closing, streams, returnsToZero } = await scene(t)
  t.after(() => closing.destroy())
  for (const stream of streams) stream.destroy(new Error('the client has failed'))
  await returnsToZero(...['connections', 'tcpSockets', '#removals'].map((name) => `HttpConnections.${name}`))
})

for (const ending of ['resetAndDestroy', 'destroy'] as const)
  test(`forgets the connections after ${ending}() of their clients, while the servers keep running`, async (t) => {
    const { closing, sockets, returnsToZero } = await scene(t)
    t.after(() => closing.release())
    for (const socket of sockets) if (!socket.destroyed) socket[ending]()
    await returnsToZero('HttpConnections.#removals')
  })

test('keeps nothing after a deadline that an until has missed', async (t) => {
  const { closing, returnsToZero, hooks, hooksBefore, servers } = await scene(t)
  const closed = servers.map((server) => once(server, 'close'))
  void closing.around(new Promise(() => undefined), 0)()
  await eventually('the servers are closing', () => servers.every((server) => !server.listening))
  closing.destroy()
  await Promise.all(closed)
  await returnsToZero()
  assert.deepEqual(hooks(), hooksBefore)
})

test('keeps nothing after an until has thrown, and the clients have failed during the stop', async (t) => {
  const { closing, sockets, returnsToZero, hooks, hooksBefore } = await scene(t)
  const until = () => {
    for (const socket of sockets) socket.destroy()
    throw new Error('고장')
  }
  await assert.rejects(closing.around(until, 0)(), /고장/)
  closing.destroy()
  await returnsToZero()
  assert.deepEqual(hooks(), hooksBefore)
})
