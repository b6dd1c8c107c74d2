/** Servers of the previous release beside current ones, and the migration from the Redis adapter. */
import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { test } from 'node:test'
import { Server } from 'socket.io'
import { eventually } from '../../support/eventually.ts'
import { freePort, freshIp } from '../../support/networks/addresses.ts'
import { shareFolder } from '../../support/processes/sharing-process.ts'
import { PREVIOUS_RELEASE, withoutReleased } from '../../support/released.ts'
import { IS_FULL_MATRIX } from '../../support/scale.ts'
import { blocksOf } from '../docs/pages.ts'
import { Deployment, serverCount, TIMEOUT_MS, users, withoutRedis } from './local-servers.ts'
import { v8Parser } from './v8-parser.ts'

type Listening = Awaited<ReturnType<Deployment['serve']>>

/** Each server runs every operation, which must reach each server and client exactly once. */
async function assertOneCluster(servers: Listening[]): Promise<void> {
  const names = servers.map((_, i) => `user-${i}`)
  const clients = await Promise.all(servers.map(({ client }, i) => client(names[i])))
  const heard: string[] = []
  for (const [i, { io }] of servers.entries())
    io.on('who', (ack) => {
      heard.push(names[i])
      ack(names[i])
    })
  for (const [i, { io }] of servers.entries()) {
    const others = names.filter((name) => name !== names[i])
    assert.deepEqual(await users(io), names)
    assert.deepEqual((await io.serverSideEmitWithAck('who')).sort(), others)
    assert.deepEqual((await io.timeout(TIMEOUT_MS).emitWithAck('ask')).sort(), names)
    io.socketsJoin(`room-${i}`)
    await eventually('all have joined', async () => (await users(io.in(`room-${i}`))).length === names.length)
    io.to(`room-${i}`).emit('news', 'text')
    io.emit('news', Buffer.of(i))
    io.emit('news', 'end')
    for (const { received } of clients) assert.deepEqual(await received(), ['text', Buffer.of(i)])
    assert.deepEqual(heard.splice(0).sort(), others)
  }
}

for (const [name, options] of Object.entries({
  'the default parser': {},
  'another parser': { parser: v8Parser },
})) {
  test(`forms one cluster with servers of ${PREVIOUS_RELEASE}, with ${name}`, {
    skip: withoutReleased,
  }, async (t) => {
    const deployment = new Deployment(t)
    const servers = []
    for (const version of [PREVIOUS_RELEASE, 'current', PREVIOUS_RELEASE, 'current'] as const)
      servers.push(await deployment.server(options, version))
    await assertOneCluster(servers)
    const [old, current, otherOld, last] = servers
    const { adapter } = current.io.of('/')
    assert.ok('allRooms' in adapter && typeof adapter.allRooms === 'function')
    assert.ok((await adapter.allRooms()).has('user-0'))
    await Promise.all([otherOld.io.close(), last.io.close()])
    for (const { io } of [old, current, last]) assert.deepEqual(await users(io), ['user-0', 'user-1'])
  })
}

test(`waits for each server of a shared member of ${PREVIOUS_RELEASE}, and the reverse`, {
  skip: withoutReleased,
}, async (t) => {
  const deployment = new Deployment(t)
  const servers = []
  for (const version of [PREVIOUS_RELEASE, 'current'] as const) {
    const ip = freshIp()
    const member = {
      nodeName: version,
      threads: 'one' as const,
      share: shareFolder(t),
      bind: `${ip}:${await freePort(ip)}`,
    }
    for (const _ of [1, 2]) servers.push(await deployment.server({}, version, member))
  }
  await assertOneCluster(servers)
  const [host, attached, current] = servers
  host.io.on('slow', (ack) => ack('host'))
  const isAsked = new Promise((resolve) => attached.io.on('slow', resolve))
  servers[3].io.on('slow', (ack) => ack('sibling'))
  const pending = current.io.serverSideEmitWithAck('slow')
  await isAsked
  await attached.cluster.shutdown()
  assert.deepEqual((await pending).sort(), ['host', 'sibling'])
})

test(`a server of ${PREVIOUS_RELEASE} serves an emitter without waiting for it`, {
  skip: withoutReleased,
}, async (t) => {
  const deployment = new Deployment(t)
  const old = await deployment.server({}, PREVIOUS_RELEASE)
  const ann = await old.client('ann')
  const emitter = new Server(createServer(), {
    adapter: await (await deployment.member()).adapter({ emitOnly: true }),
  })
  assert.deepEqual(await users(emitter), ['ann'])
  emitter.emit('news', 'end')
  await ann.received()
  await eventually('the emitter is not counted', async () => (await serverCount(old.io)) === 1)
})

test('the migration from the Redis adapter works in the mixed states of three servers', {
  skip: withoutRedis,
}, async (t) => {
  const recipe = blocksOf(join('docs', 'guide', 'socket-io.md')).find(({ code }) =>
    code.includes('function both('),
  )
  const { both } = await import(`data:text/javascript,${encodeURIComponent(recipe?.code ?? '')}`)
  // The shorter list has each pair of neighboring steps once.
  for (const upgrades of IS_FULL_MATRIX ? [0, 1, 2, 3, 4, 5, 6, 7, 8, 9] : [1, 4, 7]) {
    const steps = [0, 1, 2].map((i) => Math.ceil((upgrades - i) / 3) || 0)
    await t.test(`servers at the steps ${steps}`, async (t) => {
      const deployment = new Deployment(t)
      const redis = () => deployment.redisAdapter()
      const folkmoot = async () => (await deployment.member()).adapter()
      const adapters = [
        redis,
        async () => both(await redis(), await folkmoot()),
        async () => both(await folkmoot(), await redis()),
        folkmoot,
      ]
      const servers = []
      for (const step of steps) servers.push(await deployment.serve({ adapter: await adapters[step]() }))
      for (const { io } of servers)
        await eventually('three servers', async () => (await serverCount(io)) === 3)
      await assertOneCluster(servers)
      await Promise.all(servers.map(({ io }) => io.close()))
    })
  }
})
