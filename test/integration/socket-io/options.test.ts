/** The arguments of `createAdapter()`, with servers in this process. */
import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { type AdapterOptions, createAdapter } from 'folkmoot/socket.io'
import { Server } from 'socket.io'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { Deployment, serverCount, TIMEOUT_MS, users } from './local-servers.ts'

const INVALID = { code: 'ERR_INVALID_ARGUMENT' }

async function server(cluster: Cluster, options?: AdapterOptions): Promise<Server> {
  return new Server(createServer(), { adapter: await createAdapter(cluster, options) })
}

test('rejects invalid arguments', async (t) => {
  const cluster = await tolerantMember(t)
  const options = [
    { key: 'x' },
    { topic: '' },
    { topic: 'ü'.repeat(101) },
    { requestsTimeout: 0 },
    { requestsTimeout: '5' },
    { tags: { role: 'missing' } },
    { emitOnly: 'yes' },
  ]
  for (const args of [[], [{}], ...options.map((one) => [cluster, one])])
    await assert.rejects(Reflect.apply(createAdapter, undefined, args), INVALID)
})

test('rejects a version of Socket.IO before 4.6, whose server has no `_opts`', async (t) => {
  const adapter = await createAdapter(await tolerantMember(t))
  const namespace = { name: '/', server: {} }
  assert.throws(() => Reflect.construct(adapter, [namespace]), { ...INVALID, message: /4.6 or later/ })
})

test('warns once about connection state recovery, and connects clients as new sessions', async (t) => {
  const deployment = new Deployment(t)
  const [one, two] = [await deployment.server({ connectionStateRecovery: {} }), await deployment.server()]
  one.io.of('/other')
  const { socket, received } = await one.client('ann')
  const { id } = socket
  two.io.emit('news', 'end')
  await received()
  socket.io.engine.close()
  await eventually('the disconnection', () => socket.disconnected)
  await new Promise<void>((resolve) => socket.connect().once('connect', resolve))
  assert.deepEqual([Boolean(socket.recovered), socket.id === id], [false, false])
  assert.equal(deployment.warnings.filter((line) => line.includes('connectionStateRecovery')).length, 1)
})

test('warns about connection state recovery without a logger too', async (t) => {
  const adapter = await createAdapter(await tolerantMember(t, { logger: undefined }))
  const warnings = t.mock.method(process, 'emitWarning', () => undefined)
  await new Server(createServer(), { adapter, connectionStateRecovery: {} }).close()
  assert.match(String(warnings.mock.calls[0]?.arguments[0]), /connectionStateRecovery is not supported/)
})

test('serves several servers with one factory, as one Socket.IO cluster', async (t) => {
  const deployment = new Deployment(t)
  const remote = await deployment.server()
  const adapter = await (await deployment.member()).adapter()
  const servers = [
    remote,
    await deployment.serve({ adapter, path: '/a' }),
    await deployment.serve({ adapter, path: '/b' }),
  ]
  const names = ['ann', 'bob', 'cay']
  const clients = await Promise.all(servers.map(({ client }, i) => client(names[i])))
  for (const [i, { io }] of servers.entries()) io.on('who', (ack) => ack(names[i]))
  for (const [i, { io }] of servers.entries()) {
    assert.deepEqual(await users(io), names)
    assert.deepEqual((await io.serverSideEmitWithAck('who')).sort(), names.toSpliced(i, 1))
    assert.deepEqual((await io.timeout(TIMEOUT_MS).emitWithAck('ask', i)).sort(), names)
    io.emit('news', 'end')
    for (const { received } of clients) assert.deepEqual(await received(), [i])
  }
  await servers[1].io.close()
  assert.deepEqual(await users(remote.io), ['ann', 'cay'])
})

test('an emitter runs every operation, receives none, and needs no tags', async (t) => {
  const deployment = new Deployment(t)
  const tags = { role: 'web' }
  const web = async () =>
    deployment.serve({ adapter: await (await deployment.member({ tags })).adapter({ tags }) })
  const [one, two] = [await web(), await web()]
  const worker = await deployment.member()
  const emitter = new Server(createServer(), { adapter: await worker.adapter({ tags, emitOnly: true }) })
  const bob = await two.client('bob')
  for (const { io } of [one, two]) io.on('who', (ack) => ack('web'))
  emitter.in('bob').socketsJoin('room')
  assert.deepEqual(await users(emitter.in('room')), ['bob'])
  assert.deepEqual(await emitter.timeout(TIMEOUT_MS).emitWithAck('ask', 'question'), ['bob'])
  assert.deepEqual(await emitter.serverSideEmitWithAck('who'), ['web', 'web'])
  assert.deepEqual(await one.io.serverSideEmitWithAck('who'), ['web'])
  assert.equal(await serverCount(one.io), 2)

  // More than a link queues, from a job that ends right afterwards.
  for (let i = 0; i < 40; i++) emitter.to('nobody').emit('news', Buffer.alloc(2 ** 20))
  emitter.to('room').emit('news', 'end')
  await emitter.close()
  await worker.cluster.leave()
  await worker.cluster.shutdown()
  assert.deepEqual(await bob.received(), ['question'])
})

test('sends no copy of a broadcast to its own process', async (t) => {
  const { cluster, io } = await new Deployment(t).server()
  let copies = 0
  cluster.subscribe('socket.io', () => void copies++)
  io.emit('news', 'text')
  // A request on the topic would arrive behind the broadcast. The adapter's handler ignores it.
  await cluster.request(cluster.localMember(), 'socket.io')
  assert.equal(copies, 0)
})

test('keeps topics apart, and opens no link to members without the tags', async (t) => {
  const tags = { role: 'web' }
  const database = await tolerantMember(t, { nodeName: 'db' })
  const one = await tolerantMember(t, { nodeName: 'one', tags, seeds: [addressOf(database)] })
  await one.waitForJoin()
  const two = await tolerantMember(t, { nodeName: 'two', tags, seeds: [addressOf(one)] })
  const servers = [
    await server(one, { tags }),
    await server(two, { tags }),
    await server(two, { tags, topic: 'other' }),
  ]
  assert.deepEqual(await Promise.all(servers.map(serverCount)), [2, 2, 1])
  assert.deepEqual(database.links(), [])
})

test('times out with the responses so far, and leaves nothing behind at io.close()', async (t) => {
  const cluster = await tolerantMember(t)
  const one = await server(cluster, { requestsTimeout: 50 })
  const two = await server(cluster)
  await assert.rejects(one.serverSideEmitWithAck('unheard'), { message: /timeout reached/, responses: [] })
  await two.close()
  await eventually('one server', async () => (await serverCount(one)) === 1)
  await one.close()
  assert.deepEqual(cluster.eventNames(), [])
})
