/** The option `server` of `handleSignals()` as a port, and servers that listen late. */
import assert from 'node:assert/strict'
import { hasSubscribers } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createServer as createTcpServer } from 'node:net'
import { type TestContext, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { freePort } from '../../../support/networks/addresses.ts'
import { closeOf, listen, member, portOf, service } from './local-service.ts'

async function listenOn(t: TestContext, port: number, server = createServer()) {
  t.after(() => server.close())
  await once(server.listen(port, '127.0.0.1'), 'listening')
  return server
}

test('closes the servers of two ports that listen before and after the call, and no other', async (t) => {
  const { cluster, handle, warnings } = await member(t)
  const [earlier, other, laterPort] = [await service(t), await service(t), await freePort('127.0.0.1')]
  const { close } = handle({ server: [portOf(earlier.server), laterPort] })
  const later = await service(t, await listenOn(t, laterPort))
  const requests = [await earlier.request(), await later.request()]
  const open = [await earlier.webSocket(), await later.webSocket()]
  const closed = close()
  await Promise.all(open.map(closeOf))
  for (const { response } of requests) response.end(cluster.state)
  await closed
  assert.deepEqual(await Promise.all(requests.map(({ body }) => body)), ['alive', 'alive'])
  const listening = [earlier, later, other].map(({ server }) => server.listening)
  assert.deepEqual(listening, [false, false, true])
  assert.deepEqual(warnings, [])
})

test('closes the servers of ports that have never had a connection', async (t) => {
  const { handle, warnings } = await member(t)
  const [earlier, laterPort] = [await listenOn(t, 0), await freePort('127.0.0.1')]
  const { close } = handle({ server: [portOf(earlier), laterPort] })
  const later = await listenOn(t, laterPort)
  await close()
  assert.deepEqual([earlier.listening, later.listening, warnings], [false, false, []])
})

test('closes the server of a port that begins to listen during the drain', async (t) => {
  const { handle, warnings } = await member(t)
  const [server, port] = [createServer(), await freePort('127.0.0.1')]
  await handle({ server: port, drain: { until: () => listenOn(t, port, server) } }).close()
  assert.deepEqual([server.listening, warnings], [false, []])
})

test('warns of a port without an HTTP server, and closes one that listens there later', async (t) => {
  const { handle, warnings } = await member(t)
  const tcp = createTcpServer()
  t.after(() => tcp.close())
  await listen(tcp)
  const port = portOf(tcp)
  await handle({ server: port }).close()
  assert.equal(tcp.listening, true)
  assert.deepEqual(warnings, [
    `handleSignals: no HTTP server of this process was found on port ${port}, so none was closed`,
  ])
  await once(tcp.close(), 'close')
  const server = await listenOn(t, port)
  await eventually('the server is closed', () => !server.listening)
  assert.equal(hasSubscribers('tracing:net.server.listen:asyncEnd'), false)
})

for (const when of ['during', 'after'])
  test(`lets the application read the address of a server that listens ${when} the shutdown`, async (t) => {
    const { handle } = await member(t)
    const server = createServer()
    let port = 0
    const start = async () => (port = portOf(await listenOn(t, 0, server)))
    await handle({ server, drain: { until: when === 'during' ? start : undefined } }).close()
    if (when === 'after') await start()
    assert.ok(port > 0)
    await eventually('the server is closed', () => !server.listening)
  })

test('lets a server that it has closed listen again', async (t) => {
  const { handle } = await member(t)
  const [earlier, later] = [await listenOn(t, 0), createServer()]
  const { close } = handle({ server: [earlier, later] })
  await listenOn(t, 0, later)
  await close()
  for (const server of [earlier, later]) {
    await listen(
      server.on('request', (_, response) => response.setHeader('connection', 'close').end('again')),
    )
    assert.equal(await (await fetch(`http://127.0.0.1:${portOf(server)}`)).text(), 'again')
  }
})
