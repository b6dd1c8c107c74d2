/** The option `server` with the servers of real frameworks, and on a port that workers of `node:cluster` share. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { Agent, get, type IncomingMessage } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { io } from 'socket.io-client'
import { WebSocket } from 'ws'
import { NODE_LINES, nodeBinary } from '../../../package/installations.ts'
import { eventually } from '../../../support/eventually.ts'
import { StoppingProcess } from './stopping-process.ts'

const SERVICE = new URL('./framework-service.js', import.meta.url)

function send(host: string, port: number, path: string, agent: Agent): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => get({ host, port, path, agent }, resolve).on('error', reject))
}

/** Stops the service beside an unused connection, a slow handler and a slow reader. */
async function stopWithClients(t: TestContext, service: StoppingProcess, host: string): Promise<void> {
  const port = await service.port()
  const agent = new Agent({ keepAlive: true })
  const unused = connect(port, host).resume()
  t.after(() => [agent.destroy(), unused.destroy()])
  await once(unused, 'connect')
  const download = await send(host, port, '/large', agent)
  const slow = send(host, port, '/slow', agent)
  await service.printed(/handling \/slow/)
  service.child.kill('SIGTERM')
  await once(unused, 'close')
  assert.equal(Buffer.concat(await download.toArray()).length, 30_000_000)
  service.child.kill('SIGUSR2')
  assert.equal(await text(await slow), '느린 alive')
  await service.assertCleanExit()
}

for (const [framework, host, hasHook] of [
  ['Fastify', '127.0.0.1', true],
  ['Fastify on localhost', '127.0.0.1', true],
  ['Fastify on localhost', '::1', true],
  ['Express', '127.0.0.1', false],
  ['NestJS', '127.0.0.1', true],
] as const)
  test(`${framework} finishes the responses to ${host}, and does not wait for a WebSocket`, async (t) => {
    const service = new StoppingProcess(t, SERVICE, [framework])
    const socket = new WebSocket(`ws://${host === '::1' ? '[::1]' : host}:${await service.port()}/socket`)
    t.after(() => socket.terminate())
    await once(socket, 'open')
    const closed = once(socket, 'close')
    await stopWithClients(t, service, host)
    assert.equal((await closed)[0], 1001)
    if (hasHook) assert.match(service.stdout, /closed when shutdown/)
  })

test('Socket.IO disconnects the clients of both transports, and finishes other responses', async (t) => {
  const service = new StoppingProcess(t, SERVICE, ['Socket.IO'])
  const url = `http://127.0.0.1:${await service.port()}`
  const reasons: string[] = []
  for (const transport of ['polling', 'websocket']) {
    const client = io(url, { transports: [transport], reconnection: false, forceNew: true })
    t.after(() => client.close())
    client.on('disconnect', (reason) => reasons.push(reason))
    await eventually(`a connection by ${transport}`, () => client.connected)
  }
  await stopWithClients(t, service, '127.0.0.1')
  await eventually('both clients are disconnected', () => reasons.length === 2)
})

for (const line of NODE_LINES)
  test(`workers that share a port are replaced under load without a failed request on Node.js ${line}`, async (t) => {
    const program = new URL('./shared-port.js', import.meta.url)
    const service = new StoppingProcess(t, program, [], await nodeBinary(line))
    const port = await service.port()
    const workers = new Set<string>()
    let isOver = false
    t.after(() => (isOver = true))
    // Half of the clients open a connection for each request.
    const clients = Array.from({ length: 20 }, async (_, i) => {
      const agent = new Agent({ keepAlive: i % 2 === 0 })
      t.after(() => agent.destroy())
      while (!isOver) workers.add(await text(await send('127.0.0.1', port, '/', agent)))
    })
    const replace = async () => {
      await eventually('both workers respond', () => workers.size === 2)
      service.child.kill('SIGUSR2')
      await service.printed(/replaced/)
      await eventually('the new workers respond', () => workers.size === 4)
      isOver = true
    }
    await Promise.all([replace(), ...clients])
    service.child.kill('SIGTERM')
    await service.assertCleanExit()
  })
