/** The option `isEndless` of `handleSignals()`, and the connections that a proxy has passed on. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, constants, createServer, type ServerHttp2Stream } from 'node:http2'
import { connect as connectTcp, createServer as createTcpServer } from 'node:net'
import { Duplex, PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import type { SignalOptions } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { closeOf, listen, member, portOf, service } from './local-service.ts'

const isEndless = ({ url }: { url: string }) => url === '/endless'

test('breaks off only the endless response, and asks only during the shutdown', async (t) => {
  const { cluster, handle, warnings } = await member(t)
  const { server, request } = await service(t)
  const asked = new Set<string>()
  const { close } = handle({
    server,
    isEndless({ method, url, headers }) {
      asked.add(`${method} ${url} ${headers.connection} ${server.listening}`)
      return isEndless({ url })
    },
  })
  const [endless, finite] = [await request('/endless'), await request('/finite?a=1')]
  assert.equal(asked.size, 0)
  const closed = close()
  assert.equal(await endless.body, 'ECONNRESET')
  finite.response.end(cluster.state)
  await closed
  assert.equal(await finite.body, 'alive')
  assert.deepEqual([...asked], ['GET /endless keep-alive false', 'GET /finite?a=1 keep-alive false'])
  assert.deepEqual(warnings, [])
})

test('does not name an endless response at the deadline', async (t) => {
  const { handle, warnings } = await member(t)
  const { server, request } = await service(t)
  const until = () => new Promise(() => undefined)
  const { close } = handle({ server, isEndless, drain: { until, deadline: 2_000 } })
  for (const path of ['/endless', '/finite']) await request(path)
  await close()
  assert.match(warnings.join(), /waiting for until; 1 open response to "GET \/finite"$/)
})

for (const [mistake, failing, cause] of [
  ['throws', () => assert.fail('고장'), '고장'],
  ['is asynchronous', async () => assert.fail('고장'), 'it must not return a promise'],
] as const)
  test(`finishes the responses and warns once if isEndless ${mistake}`, async (t) => {
    const { cluster, handle, warnings } = await member(t)
    const { server, request, webSocket } = await service(t)
    const { close } = handle({ server, isEndless: failing as never })
    const [{ response, body }, open] = [await request('/export?token=secret'), await webSocket()]
    const closed = close()
    await closeOf(open)
    response.end(cluster.state)
    await closed
    assert.equal(await body, 'alive')
    assert.deepEqual(warnings, [`handleSignals: isEndless failed for "GET /export": ${cause}`])
  })

/** An HTTP/2 server whose streams have no listener for `error`, and one session. */
async function http2(t: TestContext, options: SignalOptions) {
  const { cluster, handle, warnings } = await member(t)
  const server = createServer({ settings: { enableConnectProtocol: true } })
  const { close } = handle({ server, ...options })
  await listen(server)
  const socket = connectTcp({ host: '127.0.0.1', port: portOf(server) }).on('error', () => undefined)
  const readable = socket.pipe(new PassThrough())
  const createConnection = () => Duplex.from({ readable, writable: socket })
  const session = connect('http://localhost', { createConnection }).on('error', () => undefined)
  t.after(() => [session.destroy(), socket.destroy()])
  await once(session, 'remoteSettings')
  const open = async (path: string, headers = {}) => {
    const client = session.request({ ':path': path, ...headers }).on('error', () => undefined)
    const stream: ServerHttp2Stream = (await once(server, 'stream'))[0]
    stream.respond()
    return { client, stream }
  }
  return { cluster, warnings, close, open, freezeClient: () => socket.unpipe(readable) }
}

test('cancels an endless stream and a WebSocket of HTTP/2, and finishes another stream of their session', async (t) => {
  const { cluster, warnings, close, open } = await http2(t, { isEndless })
  const webSocket = await open('/', { ':method': 'CONNECT', ':protocol': 'websocket' })
  const [endless, finite] = [await open('/endless'), await open('/finite')]
  const writes = setInterval(() => endless.stream.destroyed || endless.stream.write('data: 안녕\n\n'), 1)
  t.after(() => clearInterval(writes))
  const closed = close()
  for (const { client } of [endless, webSocket]) client.resume()
  await eventually('both are closed', () => endless.client.destroyed && webSocket.stream.destroyed)
  assert.equal(endless.stream.rstCode, constants.NGHTTP2_CANCEL)
  finite.stream.end(cluster.state)
  assert.equal(await text(finite.client), 'alive')
  webSocket.client.destroy()
  await closed
  assert.deepEqual(warnings, [])
})

test('does not wait for a client of HTTP/2 that has frozen during its endless stream', async (t) => {
  const { warnings, close, open, freezeClient } = await http2(t, { isEndless })
  const { stream } = await open('/endless')
  freezeClient()
  stream.write(Buffer.alloc(1_000_000))
  await close()
  assert.deepEqual(warnings, [])
})

test('finishes a stream of HTTP/2 if isEndless throws', async (t) => {
  const { cluster, warnings, close, open } = await http2(t, { isEndless: () => assert.fail('고장') })
  const webSocket = await open('/', { ':method': 'CONNECT', ':protocol': 'websocket' })
  const { client, stream } = await open('/finite')
  const closed = close()
  await eventually('the end of the grace', () => webSocket.stream.destroyed)
  stream.end(cluster.state)
  assert.equal(await text(client), 'alive')
  webSocket.client.destroy()
  await closed
  assert.deepEqual(warnings, ['handleSignals: isEndless failed for "GET /finite": 고장'])
})

test('destroys a response that has missed the deadline before its iterator ends', async (t) => {
  const { cluster, handle } = await member(t)
  const { server, request } = await service(t)
  const { close } = handle({ server, drain: { deadline: 1_000 } })
  const { response, body } = await request()
  const closed = close()
  for await (const message of cluster.messages('orders')) response.write(message.payload)
  response.end('complete')
  await closed
  assert.equal(await body, 'ECONNRESET')
})

for (const [when, drain, isEarlier] of [
  ['after the grace', {}, false],
  ['at the deadline', { until: () => new Promise(() => undefined), deadline: 1_000 }, false],
  ['that was open before the call', { deadline: 1_000 }, true],
] as const)
  test(`lets a proxy close the upstream connection of a busy WebSocket ${when}`, async (t) => {
    const { handle } = await member(t)
    const { server, webSocket } = await service(t)
    let hasUpstreamEnded = false
    const upstream = createTcpServer((socket) => {
      t.after(() => socket.destroy())
      socket.on('error', () => undefined).on('end', () => (hasUpstreamEnded = true))
      socket.resume()
    })
    t.after(() => upstream.close())
    await listen(upstream)
    server.on('upgrade', (_, socket) => socket.pipe(connectTcp(portOf(upstream), '127.0.0.1')).pipe(socket))
    const earlier = isEarlier ? await webSocket() : undefined
    const { close } = handle({ server, drain })
    const client = earlier ?? (await webSocket())
    const writes = setInterval(() => client.write('ping'), 1)
    t.after(() => clearInterval(writes))
    await close()
    await eventually('the end of the upstream connection', () => hasUpstreamEnded)
  })
