/** `serveAgent()` when every process of a share calls it. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { connect as connectSocket, createServer, Socket } from 'node:net'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { serveAgent } from 'folkmoot/agent'
import { type Client, type ClientOptions, connect } from 'folkmoot/client'
import { eventually } from '../../../support/eventually.ts'
import { folderOf } from '../../../support/local.ts'
import { SharingProcess } from '../../../support/processes/sharing-process.ts'
import { freeAddress, startLocal } from './local-members.ts'

const BIND_FAILED = { code: 'ERR_BIND_FAILED' }
const socketFile = (t: TestContext) => join(folderOf(t), 'agent.sock')
const endpointOf = (address: string) => ({ host: address.split(':')[0], port: Number(address.split(':')[1]) })

async function clientOf(t: TestContext, address: string, options?: ClientOptions): Promise<Client> {
  const client = await connect(address, { connectTimeout: 60_000, ...options })
  t.after(() => client.shutdown())
  return client
}

for (const kind of ['port', 'socket file'])
  test(`another process listens at the ${kind} after an exit and after a kill`, async (t) => {
    const address = kind === 'port' ? await freeAddress() : socketFile(t)
    const options = { share: folderOf(t, 'share-'), nodeName: 'host', bind: '127.0.0.1:0' }
    // It runs the member throughout, and does not serve.
    await startLocal(t, options)
    const [first, second, third] = await Promise.all([1, 2, 3].map(() => SharingProcess.start(t, options)))
    await first.call('serveAgent', address)
    await second.call('serveAgent', address)
    const client = await clientOf(t, address)
    const survives = async (end: () => Promise<void>) => {
      const reconnected = once(client, 'reconnected')
      await end()
      await reconnected
      assert.equal((await client.stats()).agent.name, 'host')
    }
    await survives(() => first.end())
    await third.call('serveAgent', address)
    await survives(() => second.kill())
  })

test('processes that start together all succeed, and a removed socket file comes back', async (t) => {
  const [share, address] = [folderOf(t, 'share-'), socketFile(t)]
  const processes = await Promise.all([1, 2, 3].map(() => startLocal(t, { share, nodeName: 'host' })))
  const served = await Promise.all(processes.map((cluster) => serveAgent(cluster, { address })))
  assert.deepEqual(
    served.map((one) => one.address),
    [address, address, address],
  )
  rmSync(address)
  assert.equal((await clientOf(t, address)).localMember().name, 'host')
  await Promise.all(served.map((one) => one.close()))
  assert.ok(!existsSync(address))
})

test('an address that belongs to something else', async (t) => {
  const warnings: string[] = []
  const ignore = () => undefined
  const logger = {
    debug: ignore,
    info: ignore,
    error: ignore,
    warn: (text: string) => void warnings.push(text),
  }
  const share = folderOf(t, 'share-')
  const shared = await startLocal(t, { share, nodeName: 'host', logger })

  await t.test('is rejected for another member, another protocol and a regular file', async (t) => {
    const { address } = await serveAgent(await startLocal(t, { nodeName: 'other' }), {
      address: '127.0.0.1:0',
    })
    await assert.rejects(serveAgent(shared, { address }), BIND_FAILED)
    const web = await freeAddress()
    const server = createHttpServer().listen(endpointOf(web))
    t.after(() => server.close())
    await once(server, 'listening')
    await assert.rejects(serveAgent(shared, { address: web }), BIND_FAILED)
    const file = socketFile(t)
    writeFileSync(file, '')
    await assert.rejects(serveAgent(shared, { address: file }), BIND_FAILED)
  })

  await t.test('is waited for, with a warning, if its process does not respond', async (t) => {
    const address = await freeAddress()
    const sockets: Socket[] = []
    const silent = createServer((socket) => sockets.push(socket.on('error', ignore))).listen(
      endpointOf(address),
    )
    const stop = () => {
      silent.close()
      for (const socket of sockets) socket.destroy()
    }
    t.after(stop)
    await once(silent, 'listening')
    await serveAgent(shared, { address })
    assert.match(warnings.join('\n'), /an unidentified process listens at/)
    stop()
    assert.equal((await clientOf(t, address)).localMember().name, 'host')
  })

  await t.test('is waited for if a deployment has changed the token', async (t) => {
    const old = await serveAgent(shared, { address: await freeAddress(), token: 'old' })
    await serveAgent(await startLocal(t, { share, nodeName: 'host' }), { address: old.address, token: 'new' })
    await old.close()
    assert.equal((await clientOf(t, old.address, { token: 'new' })).localMember().name, 'host')
  })
})

test('the socket of a busy process stays on macOS, which refuses connections to a full backlog', async (t) => {
  const address = socketFile(t)
  const [busy, cluster] = await Promise.all([
    SharingProcess.start(t, { nodeName: 'busy', bind: '127.0.0.1:0', threads: 'none' }),
    startLocal(t, { nodeName: 'late' }),
  ])
  await busy.call('serveAgent', address, 'darwin')
  await busy.freeze()
  const isAccepted = () =>
    new Promise((resolve) => {
      const socket = connectSocket(address, () => resolve(socket.destroy())).on('error', () => resolve(false))
    })
  for (let count = 0; await isAccepted(); count++) assert.ok(count < 10_000, 'the backlog has a limit')
  const { destroy } = Socket.prototype
  t.mock.method(Socket.prototype, 'destroy', function (this: Socket, error?: NodeJS.ErrnoException) {
    if (error?.code === 'EAGAIN') error.code = 'ECONNREFUSED'
    return destroy.call(this, error)
  })
  await assert.rejects(serveAgent(cluster, { address }), BIND_FAILED)
  await busy.kill()
  await serveAgent(cluster, { address })
  assert.equal((await clientOf(t, address)).localMember().name, 'late')
})

test("an operator's tags apply to all processes, also to later ones and after a hand-over", async (t) => {
  const address = await freeAddress()
  const share = folderOf(t, 'share-')
  const start = async (http: string) => {
    const cluster = await startLocal(t, {
      share,
      nodeName: 'host',
      tags: { role: 'web', canary: 'yes', http },
    })
    await serveAgent(cluster, { address })
    return cluster
  }
  const [first, second] = [await start('1'), await start('2')]
  const shows = (tags: Record<string, string>) =>
    eventually(
      () => `${JSON.stringify(tags)}, not ${JSON.stringify(second.localMember().tags)}`,
      () => isDeepStrictEqual({ ...second.localMember().tags }, tags),
    )
  await shows({ role: 'web', canary: 'yes', http: '1,2' })
  const operator = await clientOf(t, address)
  await operator.setTags({ role: 'spare', http: '1,2' })
  assert.deepEqual(operator.localMember().tags, { role: 'spare', http: '1,2' })
  await start('3')
  await shows({ role: 'spare', http: '1,2,3' })
  const reconnected = once(operator, 'reconnected')
  await first.shutdown()
  await reconnected
  await eventually(
    'the port of the first process is gone',
    () => !second.localMember().tags.http.includes('1'),
  )
  const { http, ...others } = second.localMember().tags
  assert.deepEqual([http.split(',').sort(), others], [['2', '3'], { role: 'spare' }])
  await assert.rejects(operator.setTags({ role: 'x'.repeat(600) }), { code: 'ERR_TAGS_TOO_LARGE' })
  assert.equal(second.localMember().tags.role, 'spare')
})
