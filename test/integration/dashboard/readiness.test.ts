/** `/readyz` describes one process, and `ready: false` delays it. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createServer as createTcpServer, type Server, type Socket } from 'node:net'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { type HealthOptions, health } from 'folkmoot/dashboard'
import { eventually } from '../../support/eventually.ts'
import { addressOf, folderOf } from '../../support/local.ts'
import { freePort, freshIp } from '../../support/networks/addresses.ts'
import { SerfAgent } from '../../support/processes/serf-agent.ts'
import { shareFolder } from '../../support/processes/sharing-process.ts'
import { startLocal } from '../workers/share/local-members.ts'

const logger = { debug() {}, info() {}, warn() {}, error() {} }
const keyed = (fill: number) => ({ encryptionKeys: [new Uint8Array(32).fill(fill)], logger })
const statusOf = async (address: string) => (await fetch(`http://${address}/readyz`)).status
const becomesReady = (probe: () => Promise<number>) => eventually('200', async () => (await probe()) === 200)

async function listen(t: TestContext, server: Server): Promise<string> {
  server.on('connection', (socket: Socket) => t.after(() => socket.destroy()))
  t.after(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = server.address()
  assert.ok(typeof address === 'object' && address !== null)
  return `127.0.0.1:${address.port}`
}

async function probeOf(t: TestContext, cluster: Cluster, options?: HealthOptions) {
  const address = await listen(t, createServer(health(cluster, options)))
  return () => statusOf(address)
}

/** A seed that does not respond until it is closed. */
async function silentSeed(t: TestContext) {
  const sockets: Socket[] = []
  const server = createTcpServer((socket) => sockets.push(socket.on('error', () => undefined)))
  const close = () => {
    server.close()
    for (const socket of sockets) socket.destroy()
  }
  return { address: await listen(t, server), close }
}

describe('readiness', { concurrency: 4 }, () => {
  test('needs `expect` members only until it has been ready once', async (t) => {
    const one = await startLocal(t, { nodeName: 'one' })
    const probe = await probeOf(t, one, { expect: 2 })
    assert.equal(await probe(), 503)
    const two = await startLocal(t, { nodeName: 'two', seeds: [addressOf(one)] })
    await becomesReady(probe)
    await two.leave()
    await one.waitFor({ status: 'left' }, 1)
    assert.equal(await probe(), 200)
    void one.drain()
    assert.equal(await probe(), 503)
  })

  test('is false until the first attempt at the seeds has ended', async (t) => {
    const seed = await silentSeed(t)
    const { promise: seeds, resolve } = deferred<string[]>()
    const probe = await probeOf(t, await startLocal(t, { seeds: [() => seeds], logger }))
    assert.equal(await probe(), 503)
    resolve([seed.address])
    await becomesReady(probe)
  })

  test('is false during the first join()', async (t) => {
    const seed = await silentSeed(t)
    const cluster = await startLocal(t, { tcpTimeout: 600_000 })
    const failed = assert.rejects(cluster.join([seed.address]), { code: 'ERR_JOIN_FAILED' })
    const probe = await probeOf(t, cluster)
    assert.equal(await probe(), 503)
    seed.close()
    await failed
    await becomesReady(probe)
  })

  for (const how of ['seeds', 'join()']) {
    test(`is false after a refusal with ${how}, until it has joined`, async (t) => {
      // Without a seed that is down, `create()` would reject.
      const seeds = [addressOf(await startLocal(t, { nodeName: 'seed', ...keyed(1) })), `${freshIp()}:7946`]
      const cluster = await startLocal(t, { nodeName: 'new', ...keyed(2), ...(how === 'seeds' && { seeds }) })
      await assert.rejects(how === 'seeds' ? cluster.waitForJoin() : cluster.join(seeds), { reason: 'key' })
      const probe = await probeOf(t, cluster)
      assert.equal(await probe(), 503)
      await startLocal(t, { nodeName: 'peer', ...keyed(2), seeds: [addressOf(cluster)] })
      await becomesReady(probe)
    })
  }

  test('of an agent is false after a refusal, and stays true when its peer leaves', async (t) => {
    const seed = await startLocal(t, { nodeName: 'seed', ...keyed(1) })
    const ip = freshIp()
    const http = `${ip}:${await freePort(ip)}`
    const port = await freePort(ip)
    const flags = [`-http-addr=${http}`, `-retry-join=${addressOf(seed)}`, `-bind=${ip}:${port}`]
    const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'agent', ip, flags })
    await agent.prints('Join failed')
    assert.equal(await statusOf(http), 503)
    const peer = await startLocal(t, { nodeName: 'peer', seeds: [`${ip}:${port}`] })
    await becomesReady(() => statusOf(http))
    await peer.leave()
    await agent.prints('EventMemberLeave: peer')
    assert.equal(await statusOf(http), 200)
  })

  test('with ready: false, a member joins and takes no work until setReady()', async (t) => {
    const seed = await startLocal(t, { nodeName: 'seed' })
    const cluster = await startLocal(t, { nodeName: 'new', seeds: [addressOf(seed)], ready: false })
    const probe = await probeOf(t, cluster)
    assert.equal(await cluster.waitForJoin(), 'joined')
    await cluster.setTags({ version: '1' })
    await seed.waitFor({ tags: { version: '1' } }, 1)
    const owners = () => [seed, cluster].map((one) => one.owners('key', 2, { tags: {} }).length)
    assert.deepEqual([await probe(), owners()], [503, [1, 1]])
    await Promise.all([cluster.setTags({ ...cluster.localMember().tags, version: '2' }), cluster.setReady()])
    await seed.waitFor({ ready: true, tags: { version: '2' } }, 1)
    assert.deepEqual([await probe(), owners()], [200, [2, 2]])
    assert.deepEqual({ ...cluster.localMember().tags }, { version: '2' })
  })

  test('setReady() does not undo a drain', async (t) => {
    const cluster = await startLocal(t, { ready: false })
    await cluster.drain({ until: () => cluster.setReady() })
    assert.equal(cluster.localMember().tags.draining, 'true')
    await assert.rejects(cluster.setReady(), { code: 'ERR_CLUSTER_LEFT' })
  })

  test('ready: false applies despite a tags file, and is not written to it', async (t) => {
    const tagsFile = join(folderOf(t), 'tags.json')
    writeFileSync(tagsFile, '{"role":"web"}')
    const cluster = await startLocal(t, { tagsFile, ready: false })
    assert.equal(cluster.pick({ tags: {} }), undefined)
    await cluster.setTags({ ...cluster.localMember().tags, zone: 'a' })
    assert.deepEqual(JSON.parse(readFileSync(tagsFile, 'utf8')), { role: 'web', zone: 'a' })
    await cluster.setReady()
    assert.deepEqual({ ...cluster.pick({ tags: {} })?.tags }, { role: 'web', zone: 'a' })
  })

  test('a starting process of a shared member is not ready, and does not affect the others', async (t) => {
    const common = { nodeName: 'web', share: shareFolder(t), ready: false }
    const first = await startLocal(t, { ...common, tags: { http: '1' } })
    assert.equal(first.pick({ tags: {} }), undefined)
    await first.setReady()
    const second = await startLocal(t, { ...common, tags: { http: '0' } })
    await second.setTags({ http: '2' })
    const probes = [await probeOf(t, first), await probeOf(t, second)]
    await becomesReady(probes[0])
    assert.deepEqual([await probes[1](), { ...first.pick({ tags: {} })?.tags }], [503, { http: '1' }])
    await second.setReady()
    await first.waitFor({ ready: true, tags: { http: '2' } }, 1)
    await becomesReady(probes[1])
  })
})

function deferred<Value>() {
  let resolve: (value: Value) => void = () => undefined
  const promise = new Promise<Value>((done) => (resolve = done))
  return { promise, resolve }
}
