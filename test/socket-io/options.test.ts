/** The arguments of `createAdapter()`, with servers in this process. */
import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { type TestContext, test } from 'node:test'
import { Cluster, type ClusterOptions } from 'folkmoot'
import { type AdapterOptions, createAdapter } from 'folkmoot/socket.io'
import { Server } from 'socket.io'
import { eventually } from '../helpers/eventually.ts'
import { addressOf, LOAD_TOLERANT } from '../helpers/local.ts'

const INVALID = { code: 'ERR_INVALID_ARGUMENT' }

async function member(t: TestContext, options: ClusterOptions = {}): Promise<Cluster> {
  const cluster = await Cluster.create({ ...LOAD_TOLERANT, bind: '127.0.0.1:0', threads: 'none', ...options })
  t.after(() => cluster.shutdown())
  return cluster
}

async function server(cluster: Cluster, options?: AdapterOptions): Promise<Server> {
  return new Server(createServer(), { adapter: await createAdapter(cluster, options) })
}

const serverCount = (io: Server) => io.of('/').adapter.serverCount()

test('rejects invalid arguments', async (t) => {
  const cluster = await member(t)
  const options = [
    { key: 'x' },
    { topic: '' },
    { topic: 'ü'.repeat(101) },
    { requestsTimeout: 0 },
    { requestsTimeout: '5' },
    { tags: { role: 'missing' } },
  ]
  for (const args of [[], [{}], ...options.map((one) => [cluster, one])])
    await assert.rejects(Reflect.apply(createAdapter, undefined, args), INVALID)
})

test('rejects connection state recovery, and a second server', async (t) => {
  const cluster = await member(t)
  const [adapter, other] = [await createAdapter(cluster), await createAdapter(cluster)]
  assert.throws(() => new Server({ adapter, connectionStateRecovery: {} }), INVALID)
  new Server({ adapter: other })
  assert.throws(() => new Server({ adapter: other }), INVALID)
})

test('keeps topics apart, and opens no link to members without the tags', async (t) => {
  const tags = { role: 'web' }
  const database = await member(t, { nodeName: 'db' })
  const one = await member(t, { nodeName: 'one', tags, seeds: [addressOf(database)] })
  await one.waitForJoin()
  const two = await member(t, { nodeName: 'two', tags, seeds: [addressOf(one)] })
  const servers = [
    await server(one, { tags }),
    await server(two, { tags }),
    await server(two, { tags, topic: 'other' }),
  ]
  assert.deepEqual(await Promise.all(servers.map(serverCount)), [2, 2, 1])
  assert.deepEqual(database.links(), [])
})

test('times out with the responses so far, and leaves nothing behind at io.close()', async (t) => {
  const cluster = await member(t)
  const one = await server(cluster, { requestsTimeout: 50 })
  const two = await server(cluster)
  await assert.rejects(one.serverSideEmitWithAck('unheard'), { message: /timeout reached/, responses: [] })
  const circular: unknown[] = []
  circular.push(circular)
  assert.throws(() => one.serverSideEmit('event', circular), INVALID)
  await two.close()
  await eventually('one server', async () => (await serverCount(one)) === 1)
  await one.close()
  assert.deepEqual(cluster.eventNames(), [])
})
