/** The adapter while servers close, crash or freeze. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { folderOf, LOAD_TOLERANT } from '../../support/local.ts'
import { freePort, freshIp } from '../../support/networks/addresses.ts'
import { startBroker } from '../../support/processes/brokers.ts'
import { freeze, kill } from '../../support/processes/child-process.ts'
import { shareFolder } from '../../support/processes/sharing-process.ts'
import { IS_FULL_MATRIX } from '../../support/scale.ts'
import { withoutRedis } from './local-servers.ts'
import { connect, startServer, type TestServer, usersSeenBy } from './servers.ts'

/** Starts a server with one client, which is named `user`. */
async function serve(t: TestContext, user: string, options: ClusterOptions) {
  const server = await startServer(t, { nodeName: user, ...options })
  return { ...server, client: await connect(t, server.url, user) }
}

/** Kills a server, and returns the users that `observer` fetches right afterwards. */
async function usersAfterKill(t: TestContext, victim: TestServer, observer: TestServer): Promise<string[]> {
  await kill(victim.child)
  const killedAt = performance.now()
  const users = await usersSeenBy(observer)
  t.diagnostic(`fetchSockets() took ${Math.round(performance.now() - killedAt)} ms`)
  return users
}

test('stops waiting for a server that is killed or closed', async (t) => {
  // No member is declared failed, so the adapter has to notice by itself.
  const options = { ...LOAD_TOLERANT, restartGrace: 3_600_000 }
  const ann = await serve(t, 'ann', options)
  const [bob, cay] = await Promise.all(
    ['bob', 'cay'].map((user) => serve(t, user, { ...options, seeds: [ann.seed] })),
  )
  await eventually('servers that start together meet', async () => (await usersSeenBy(bob)).length === 3)

  await freeze(cay.child)
  const pending = Promise.all([ann.call('emitWithAck', {}), ann.call('serverSideEmitWithAck', 'who')])
  await assert.rejects(ann.call('fetchSockets', { timeout: 20 }), /timeout reached/)
  assert.deepEqual(await usersAfterKill(t, cay, ann), ['ann', 'bob'])
  const [acks, pids] = await pending
  assert.deepEqual([acks.sort(), pids], [['ann', 'bob'], [bob.child.pid]])

  await bob.call('closeServer')
  assert.deepEqual(await usersSeenBy(ann), ['ann'])
  assert.equal(await ann.call('serverCount'), 1)
})

test('finds a server again after its member was declared failed', async (t) => {
  const options = { probeInterval: 200, probeTimeout: 100 }
  const ann = await serve(t, 'ann', options)
  const bob = await serve(t, 'bob', { ...options, seeds: [ann.seed] })
  await freeze(bob.child)
  assert.deepEqual(await usersSeenBy(ann), ['ann'])
  bob.child.kill('SIGCONT')
  for (const server of [ann, bob])
    await eventually('both users', async () => (await usersSeenBy(server)).length === 2)
})

test('logs and emits messages-lost beyond the limit of the backlog', async (t) => {
  const ann = await serve(t, 'ann', LOAD_TOLERANT)
  const bob = await serve(t, 'bob', { ...LOAD_TOLERANT, seeds: [ann.seed] })
  await freeze(bob.child)
  // More than the backlog and a link hold.
  await ann.call('flood', 300, 2 ** 20)
  bob.child.kill('SIGCONT')
  for (const wanted of ['messages-lost,ann', 'resync,messages-lost'])
    await eventually(wanted, async () => (await bob.call('log')).some((entry) => entry.join() === wanted))
  assert.match(String(await bob.call('log')), /socket.io: messages from ann may have been lost/)
})

for (const kind of IS_FULL_MATRIX ? ['Folkmoot', 'Redis'] : ['Folkmoot']) {
  test(`${kind}: a burst of broadcasts arrives whole`, {
    skip: kind === 'Redis' && withoutRedis,
  }, async (t) => {
    const redis = kind === 'Redis' ? await startBroker('Redis') : undefined
    if (redis !== undefined) t.after(() => kill(redis.child))
    const ann = await startServer(t, LOAD_TOLERANT, { redisPort: redis?.port })
    const bob = await startServer(
      t,
      { ...LOAD_TOLERANT, nodeName: 'bob', seeds: [ann.seed] },
      { redisPort: redis?.port },
    )
    await eventually('two servers', async () => (await ann.call('serverCount')) === 2)
    const client = await connect(t, bob.url, 'bob')
    const count = IS_FULL_MATRIX ? 200_000 : 20_000
    await ann.call('burst', count, 200e6 / count, 'bob')
    const expected = Array.from({ length: count / 100 }, (_, i) => i * 100)
    assert.deepEqual(await client.newsBefore('end'), expected)
  })
}

test('does not wait for a blocked emitter', async (t) => {
  const ann = await serve(t, 'ann', LOAD_TOLERANT)
  const worker = await startServer(
    t,
    { ...LOAD_TOLERANT, nodeName: 'worker', seeds: [ann.seed] },
    { emitOnly: true },
  )
  await worker.call('emit', {}, 'done')
  await ann.client.newsBefore('done')
  await usersSeenBy(ann)
  await freeze(worker.child)
  assert.deepEqual(await usersSeenBy(ann), ['ann'])
  assert.deepEqual(await ann.call('serverSideEmitWithAck', 'who'), [])
})

test('lists the users of a server that was killed and restarted while this one was blocked', async (t) => {
  const patient = { ...LOAD_TOLERANT, restartGrace: 3_600_000 }
  const ann = await serve(t, 'ann', patient)
  const ip = freshIp()
  const options = { ...patient, nodeName: 'web', bind: `${ip}:${await freePort(ip)}`, seeds: [ann.seed] }
  const bob = await serve(t, 'bob', options)
  assert.deepEqual(await usersSeenBy(ann), ['ann', 'bob'])
  const release = join(folderOf(t), 'release')
  const listed = ann.call('fetchAfterBlock', release)
  await kill(bob.child)
  await serve(t, 'cay', options)
  writeFileSync(release, '')
  assert.deepEqual(await listed, ['ann', 'cay'])
})

test('serves each process of a share, also after one is killed', async (t) => {
  const outside = await serve(t, 'ann', {})
  const ip = freshIp()
  const share = shareFolder(t)
  const options = { nodeName: 'web', share, bind: `${ip}:${await freePort(ip)}`, seeds: [outside.seed] }
  const host = await serve(t, 'bob', options)
  const attached = await serve(t, 'cay', options)
  const last = await serve(t, 'dan', options)
  for (const server of [outside, host, attached, last])
    assert.deepEqual(await usersSeenBy(server), ['ann', 'bob', 'cay', 'dan'])
  await attached.call('emit', {}, 'hello')
  await Promise.all([outside, host, attached, last].map(({ client }) => client.newsBefore('hello')))

  // The member stays alive, so no member event reports this.
  assert.deepEqual(await usersAfterKill(t, attached, outside), ['ann', 'bob', 'dan'])
  assert.deepEqual(await usersSeenBy(last), ['ann', 'bob', 'dan'])

  await kill(host.child)
  const killedAt = performance.now()
  // The member can be listed as failed until the last process has taken it over.
  for (const server of [outside, last])
    await eventually('the remaining users', async () => `${await usersSeenBy(server)}` === 'ann,dan')
  t.diagnostic(`all servers had the right users after ${Math.round(performance.now() - killedAt)} ms`)
  await outside.call('emit', {}, 'again')
  await last.client.newsBefore('again')
})
