/** The options `server` and `closeDelay` of `handleSignals()` beside its other options, and at the deadline. */
import assert from 'node:assert/strict'
import { hasSubscribers } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import { connect as connectHttp2, createServer as createHttp2Server } from 'node:http2'
import { connect, Socket } from 'node:net'
import { Duplex, PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import type { Cluster, SignalOptions } from 'folkmoot'
import { health } from 'folkmoot/dashboard'
import { eventually } from '../../../support/eventually.ts'
import { imitate } from '../../../support/platform.ts'
import { closeOf, listen, member, portOf, service } from './local-service.ts'

test('keeps serving during closeDelay, while /readyz responds with 503', async (t) => {
  const { cluster, handle, warnings } = await member(t)
  const { server, send } = await service(t, createServer(health(cluster)))
  const closed = handle({ server, closeDelay: 2_000 }).close()
  const headers: unknown[] = []
  while (server.listening) {
    const response = await send('/readyz')
    assert.equal(response.statusCode, 503)
    headers.push(response.headers.connection)
    await text(response)
  }
  await closed
  assert.deepEqual([new Set(headers.slice(0, -1)), warnings], [new Set(['keep-alive']), []])
})

test('calls until after closeDelay, when no server of a list accepts, and waits for the responses of each', async (t) => {
  const { cluster, handle, warnings } = await member(t)
  const services = [await service(t), await service(t)]
  const steps: unknown[] = []
  const startedAt = performance.now()
  const { close } = handle({
    server: services.map(({ server }) => server),
    closeDelay: 300,
    drain: {
      until: () =>
        steps.push(performance.now() - startedAt >= 290, ...services.map(({ server }) => server.listening)),
    },
    ended: () => steps.push('ended'),
  })
  const requests = [await services[0].request(), await services[1].request()]
  const graceEnded = closeOf(await services[0].webSocket())
  const closed = close()
  await services[0].stoppedAccepting()
  requests[0].response.end('첫째')
  await graceEnded
  assert.equal(cluster.state, 'alive')
  requests[1].response.end('둘째')
  await closed
  assert.deepEqual(await Promise.all(requests.map(({ body }) => body)), ['첫째', '둘째'])
  assert.deepEqual([steps, warnings], [[true, false, false, 'ended'], []])
})

test('keeps a WebSocket open until a promise as until has resolved', async (t) => {
  const [patient, other] = [await member(t), await member(t)]
  const [{ server, webSocket, stoppedAccepting }, otherService] = [await service(t), await service(t)]
  let finish = (): void => undefined
  const until = new Promise<void>((resolve) => (finish = resolve))
  const { close } = patient.handle({ server, drain: { until } })
  const otherHandlers = other.handle({ server: otherService.server })
  const [open] = [await webSocket(), await otherService.webSocket()]
  const closed = close()
  await stoppedAccepting()
  // The grace of this member begins later, and is over when it has closed.
  await otherHandlers.close()
  assert.equal(await new Promise((resolve) => server.getConnections((_, count) => resolve(count))), 1)
  finish()
  await Promise.all([closed, closeOf(open)])
  assert.deepEqual(patient.warnings, [])
})

for (const kind of ['throws', 'is a rejected promise'])
  test(`finishes the responses if until ${kind}`, async (t) => {
    const { cluster, handle, warnings } = await member(t)
    const { server, request, webSocket } = await service(t)
    let reject = (_: Error): void => undefined
    const until = kind === 'throws' ? () => assert.fail('고장') : new Promise((_, fail) => (reject = fail))
    const { close } = handle({ server, closeDelay: 50, drain: { until } })
    const [{ response, body }, open] = [await request(), await webSocket()]
    const closed = close()
    reject(new Error('고장'))
    await closeOf(open)
    response.end(cluster.state)
    await closed
    assert.equal(await body, 'alive')
    assert.deepEqual(warnings, ['drain: the result is "failed": until threw: 고장'])
  })

test('names the open responses at the deadline, and destroys their connections before ended', async (t) => {
  const { handle, warnings } = await member(t)
  const { server, request } = await service(t)
  // A router of Express changes the URL.
  server.on('request', (incoming) => Object.assign(incoming, { originalUrl: incoming.url, url: '/' }))
  let destroyed: unknown[] = []
  const ended = () => (destroyed = requests.map(({ response }) => response.req.socket.destroyed))
  const { close } = handle({ server, drain: { deadline: 3_000 }, ended })
  ;(await request('/finished')).response.end()
  const paths = ['/export?token=secret', '/export?token=other', '/"<b>', encodeURI('/방'), '/last']
  const requests: Awaited<ReturnType<typeof request>>[] = []
  for (const path of paths) requests.push(await request(path))
  await close()
  assert.deepEqual(destroyed, Array(5).fill(true))
  assert.deepEqual(await Promise.all(requests.map(({ body }) => body)), Array(5).fill('ECONNRESET'))
  assert.deepEqual(warnings, [
    'drain: the result is "deadline": the time ran out before all work had finished. It was still waiting for ' +
      '5 open responses to "GET /export", "GET /\\"<b>", "GET /%EB%B0%A9" and 1 more',
  ])
})

test('names the open streams of HTTP/2 at the deadline, and adds no listener for requests', async (t) => {
  const { handle, warnings } = await member(t)
  const server = createHttp2Server().on('stream', (stream, headers) => {
    stream.on('error', () => undefined).respond()
    if (headers[':path'] === '/finished') stream.end()
  })
  const { close } = handle({ server, drain: { deadline: 3_000 } })
  await listen(server)
  const session = connectHttp2(`http://127.0.0.1:${portOf(server)}`).on('error', () => undefined)
  t.after(() => session.destroy())
  const send = (path: string) =>
    session
      .request({ ':path': path, ':method': 'PUT' })
      .on('error', () => undefined)
      .end()
  await once(send('/open\x9b?token=secret'), 'response')
  await text(send('/finished'))
  assert.equal(server.listenerCount('request'), 0)
  await close()
  assert.match(warnings.join(), /waiting for 1 open response to "PUT \/open\\x9b"$/)
  await eventually('the session has ended', () => session.destroyed)
})

for (const [cause, until, ending] of [
  ['hangs', () => new Promise(() => undefined), /waiting for until; 1 open response to "GET \/"$/],
  ['has thrown', () => assert.fail('고장'), /1 open response to "GET \/"; before that, until threw: 고장$/],
] as const)
  test(`names an until that ${cause} at the deadline`, async (t) => {
    const { handle, warnings } = await member(t)
    const { server, request, webSocket } = await service(t)
    const { close } = handle({ server, drain: { until, deadline: 3_000 } })
    const [, open] = [await request(), await webSocket()]
    await Promise.all([close(), closeOf(open)])
    assert.match(warnings.join(), ending)
  })

test('closes the server although closeDelay has used up the deadline', async (t) => {
  const { handle, warnings } = await member(t)
  const { server } = await service(t)
  const drain = Object.defineProperty({}, 'deadline', { get: () => 100 })
  await handle({ server, closeDelay: 600_000, drain }).close()
  assert.equal(server.listening, false)
  assert.match(warnings.join('\n'), /waiting for closeDelay$/)
})

test('on Windows, a closed console skips closeDelay', async (t) => {
  const { handle, warnings } = await member(t)
  const { server } = await service(t)
  imitate(t, 'win32')
  const { close } = handle({ server, closeDelay: 5_000, signals: ['SIGHUP'] })
  process.emit('SIGHUP', 'SIGHUP')
  await close()
  assert.deepEqual([server.listening, warnings], [false, []])
})

const WITHOUT_DRAIN = {
  'with drain: false': { options: { drain: false }, before: async () => undefined },
  'after the application has left': { options: {}, before: (cluster) => cluster.leave() },
  'after the application has drained': { options: {}, before: (cluster) => cluster.drain() },
} satisfies Record<string, { options: SignalOptions; before(cluster: Cluster): Promise<unknown> }>

for (const [name, { options, before }] of Object.entries(WITHOUT_DRAIN))
  test(`finishes the responses before the shutdown ${name}`, async (t) => {
    const { cluster, handle, warnings } = await member(t)
    const { server, request, webSocket } = await service(t)
    const { close } = handle({ server, ...options })
    const [{ response, body }, open] = [await request(), await webSocket()]
    await before(cluster)
    const closed = close()
    await eventually('the leave', () => cluster.state === 'left')
    await closeOf(open)
    response.end(cluster.state)
    await closed
    assert.deepEqual([await body, cluster.state, warnings], ['left', 'shutdown', []])
  })

test('waits for responses until the deadline if a shutdown interrupts the drain', async (t) => {
  const { cluster, handle, warnings } = await member(t)
  const { server, request, webSocket, stoppedAccepting } = await service(t)
  const { close } = handle({ server, drain: { deadline: 8_000 } })
  const [finishing, , open] = [await request(), await request('/endless'), await webSocket()]
  const closed = close()
  await stoppedAccepting()
  await cluster.shutdown()
  await closeOf(open)
  finishing.response.end('whole')
  await closed
  assert.equal(await finishing.body, 'whole')
  assert.deepEqual(warnings, [
    'handleSignals: the deadline has passed. It was still waiting for 1 open response to "GET /endless"',
  ])
})

test('accepts a server that never listened, and one that is closed', async (t) => {
  const { handle, warnings } = await member(t)
  const { server } = await service(t)
  const { close } = handle({ server: [createServer(), server, createHttp2Server()] })
  await once(server.close(), 'close')
  await close()
  assert.deepEqual(warnings, [])
})

test('closes a server that begins to listen during the drain', async (t) => {
  const { handle, warnings } = await member(t)
  const server = createServer()
  t.after(() => server.close())
  await handle({ server, drain: { until: () => listen(server) } }).close()
  assert.deepEqual([server.listening, warnings], [false, []])
})

test('waits for the connections that another server passes on, as sticky sessions do', async (t) => {
  const { cluster, handle, warnings } = await member(t)
  const front = await service(t)
  const server = createServer((request, response) => front.server.emit('request', request, response))
  front.server
    .removeAllListeners('connection')
    .on('connection', (socket) => server.emit('connection', socket))
  const { close } = handle({ server })
  const [{ response, body }, idle] = [await front.request(), await front.socket()]
  const gone = new Socket().destroy()
  await once(gone, 'close')
  server.emit('connection', gone)
  const closed = close()
  await closeOf(idle)
  response.end(cluster.state)
  await closed
  assert.deepEqual([await body, warnings], ['alive', []])
})

test('cuts off no slow reader and ends idle connections if until closes the server and awaits that', async (t) => {
  const { handle, warnings } = await member(t)
  const { server, send, socket, webSocket } = await service(t)
  server.on('request', (_, response) => response.end(Buffer.alloc(30_000_000)))
  const { close } = handle({
    server,
    drain: { until: () => new Promise((resolve) => server.close(resolve)) },
  })
  const [download, idle, silent] = [await send('/'), await socket(), await webSocket()]
  const closed = close()
  await Promise.all([closeOf(idle), closeOf(silent)])
  assert.equal(Buffer.concat(await download.toArray()).length, 30_000_000)
  await closed
  assert.deepEqual(warnings, [])
  assert.equal(Object.hasOwn(server, 'closeIdleConnections'), false)
})

test('cuts off no response that began before the call, and closes an idle connection of that time', async (t) => {
  const { cluster, handle, warnings } = await member(t)
  const { server, request, socket, webSocket } = await service(t)
  const [{ response, body }] = [await request(), await socket()]
  const { close } = handle({ server })
  const open = await webSocket()
  const closed = close()
  await closeOf(open)
  response.end(cluster.state)
  assert.equal(await body, 'alive')
  await closed
  assert.deepEqual(warnings, [])
})

test('finishes the streams of an HTTP/2 session that began before the call', async (t) => {
  const { handle, warnings } = await member(t)
  const server = createHttp2Server()
  await listen(server)
  const session = connectHttp2(`http://127.0.0.1:${portOf(server)}`)
  t.after(() => session.destroy())
  const body = text(session.request())
  const [, response] = await once(server, 'request')
  server.on('request', (_, later) => later.end())
  const closed = handle({ server }).close()
  await eventually('the server is closing', () => !server.listening)
  // Before Node.js 24, only a further request makes the session known.
  if (!session.closed)
    session
      .request()
      .on('error', () => undefined)
      .resume()
  await eventually('GOAWAY', () => session.closed)
  response.end('whole')
  await closed
  assert.deepEqual([await body, warnings], ['whole', []])
})

test('destroys a WebSocket that was open before the call only at the end, and names the remedy', async (t) => {
  const { handle, warnings } = await member(t)
  const { server, webSocket } = await service(t)
  const earlier = await webSocket()
  await Promise.all([handle({ server, drain: { deadline: 3_000 } }).close(), closeOf(earlier)])
  assert.match(
    warnings.join(),
    /open before handleSignals\(\) was called\. Call it before the server accepts/,
  )
})

test('reads a request that arrives while the event loop is blocked for longer than the grace', async (t) => {
  const { handle, warnings } = await member(t)
  const { server, socket } = await service(t)
  server.on('request', (_, response) => response.end('served'))
  const sendAndBlock = () => {
    idle.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n')
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_200)
  }
  const until = () => void setImmediate(sendAndBlock)
  const { close } = handle({ server, drain: { until } })
  const idle = await socket()
  const [received] = await Promise.all([text(idle), close()])
  assert.match(received, /connection: close[\s\S]*served$/i)
  assert.deepEqual(warnings, [])
})

test('serves the connections that wait in the backlog when the server begins to close', async (t) => {
  const { handle } = await member(t)
  const { server, send } = await service(t)
  server.on('request', (_, response) => response.end('served'))
  const { close } = handle({ server, drain: false })
  const bodies = Array.from({ length: 50 }, () => send('/').then(text))
  await close()
  assert.deepEqual(await Promise.all(bodies), Array(50).fill('served'))
})

const COOKIES = ['a=1', 'b=2']
const COOKIE_PAIRS = COOKIES.map((cookie) => ['Set-Cookie', cookie])

/** A proxy copies `keep-alive` from its upstream server. */
const HEADER_FORMS: Record<string, (response: ServerResponse) => ServerResponse> = {
  'setHeader()': (response) =>
    response.setHeader('Connection', 'keep-alive').setHeader('Set-Cookie', COOKIES),
  'an object': (response) =>
    response.writeHead(200, 'Fine', { Connection: 'keep-alive', 'Set-Cookie': COOKIES }),
  'raw headers': (response) => response.writeHead(200, ['Connection', 'keep-alive', ...COOKIE_PAIRS.flat()]),
  'a list of pairs': (response) => response.writeHead(200, COOKIE_PAIRS),
}

test('tells the clients to close, and keeps the other headers in each of their forms', async (t) => {
  const { handle } = await member(t)
  const { server, send, stoppedAccepting } = await service(t)
  const { close } = handle({ server })
  const open = []
  for (const [form, write] of Object.entries(HEADER_FORMS))
    open.push({ form, write, received: send('/'), response: (await once(server, 'request'))[1] })
  const closed = close()
  await stoppedAccepting()
  for (const { form, write, received, response } of open) {
    write(response).end()
    const { headers } = (await received).resume()
    assert.deepEqual([headers.connection, headers['set-cookie']], ['close', COOKIES], form)
  }
  await closed
})

test("cuts off no slow reader if the application's own signal handler closes the server first", async (t) => {
  const { handle, warnings } = await member(t)
  const { server, send } = await service(t)
  server.on('request', (_, response) => response.end(Buffer.alloc(30_000_000)))
  const { close } = handle({ server })
  const download = await send('/')
  server.close()
  const closed = close()
  assert.equal(Buffer.concat(await download.toArray()).length, 30_000_000)
  await closed
  assert.deepEqual(warnings, [])
})

test('lets other code close the server with its idle connections, without a shutdown', async (t) => {
  const { handle } = await member(t)
  const { server, request } = await service(t)
  handle({ server })
  const { response, body } = await request()
  response.end()
  await body
  server.close()
  let isClosed = false
  server.on('close', () => (isClosed = true))
  await eventually('the server has closed', () => isClosed)
})

test('cuts off no pipelined response behind one that began before the call', async (t) => {
  const { cluster, handle, warnings } = await member(t)
  const { server, socket, webSocket } = await service(t)
  const client = await socket()
  const send = async (): Promise<ServerResponse> => {
    client.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n')
    return (await once(server, 'request'))[1]
  }
  const earlier = await send()
  const { close } = handle({ server })
  const [later, open] = [await send(), await webSocket()]
  earlier.end('earlier')
  const closed = close()
  await closeOf(open)
  later.end(cluster.state)
  assert.match(await text(client), /earlier[\s\S]*alive$/)
  await closed
  assert.deepEqual(warnings, [])
})

test('waits for an upload that the handler reads after it has responded', async (t) => {
  const { handle, warnings } = await member(t)
  const { server, socket, webSocket } = await service(t)
  const { close } = handle({ server })
  const [client, open] = [await socket(), await webSocket()]
  client.write('PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 6\r\n\r\n안')
  const [request, response] = await once(server, 'request')
  const upload = text(request)
  response.writeHead(202).end()
  const closed = close()
  await closeOf(open)
  client.write('녕')
  await closed
  assert.deepEqual([await Promise.race([upload, 'cut off']), warnings], ['안녕', []])
})

test('leaves an HTTP/2 connection that was busy open until its client closes it', async (t) => {
  const { handle, warnings } = await member(t)
  const server = createHttp2Server()
  const { close } = handle({ server, drain: { until: () => once(response.end('whole').stream, 'close') } })
  await listen(server)
  const halfOpen = () => connect({ host: '127.0.0.1', port: portOf(server), allowHalfOpen: true })
  const [busy, idle, requests] = [halfOpen(), halfOpen().resume(), new PassThrough()]
  t.after(() => [busy.destroy(), idle.destroy()])
  // The end of the session does not reach the server.
  requests.pipe(busy, { end: false })
  const createConnection = () => Duplex.from({ readable: busy.pipe(new PassThrough()), writable: requests })
  const session = connectHttp2('http://localhost', { createConnection }).on('error', () => undefined)
  const body = text(session.request())
  const [, response] = await once(server, 'request')
  const count = () => new Promise((resolve) => server.getConnections((_, open) => resolve(open)))
  await eventually('both connections', async () => (await count()) === 2)
  const closed = close()
  assert.equal(await body, 'whole')
  await eventually('the end of the grace', async () => (await count()) !== 2)
  assert.equal(await count(), 1)
  busy.end()
  await closed
  assert.deepEqual(warnings, [])
})

test('leaves other servers of the process alone', async (t) => {
  const { handle } = await member(t)
  const [given, other] = [await service(t), await service(t)]
  const request = given.stoppedAccepting().then(() => other.request())
  await handle({ server: given.server, drain: { until: request } }).close()
  const { response, body } = await request
  response.end('whole')
  assert.deepEqual([await body, other.server.listening], ['whole', true])
})

test('removes its listeners with the handlers, and close() still finishes a response', async (t) => {
  const { cluster, handle, warnings } = await member(t)
  const { server, request, stoppedAccepting } = await service(t)
  const counts = () => [
    server.listenerCount('connection'),
    hasSubscribers('http.server.request.start'),
    hasSubscribers('net.server.socket'),
    hasSubscribers('tracing:net.server.listen:asyncEnd'),
  ]
  const before = counts()
  const handlers = handle({ server })
  handlers()
  assert.deepEqual(counts(), before)
  const { response, body } = await request()
  const closed = handlers.close()
  await stoppedAccepting()
  response.setHeader('connection', 'close').end(cluster.state)
  await closed
  assert.deepEqual([await body, warnings, counts()], ['alive', [], before])
})
