/** A service that joins by a call does not handle old events after its restart. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createConnection, createServer, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { connect } from 'folkmoot/client'
import { etcd } from 'folkmoot/etcd'
import { eventually } from '../../../support/eventually.ts'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'
import { EtcdServer } from '../../../support/servers/etcd-server.ts'
import { without } from '../../../support/servers/programs.ts'
import { outputOf, startScript } from './scripts.ts'

async function seedWithOldEvent(t: TestContext): Promise<Cluster> {
  const seed = await tolerantMember(t, { nodeName: 'seed' })
  await Promise.all([once(seed, 'user-event'), seed.userEvent('old')])
  return seed
}

test('join() after a restart', async (t) => {
  const seed = await tolerantMember(t, { nodeName: 'seed' })
  for (const name of ['first', 'second']) {
    const service = startScript(t, 'join by a call', {}, { SEED_ADDRESS: addressOf(seed) })
    await service.prints('joined')
    await seed.userEvent(name)
    await seed.userEvent('last')
    assert.deepEqual((await outputOf(service)).split('\n'), ['joined', name, 'last', 'left'])
  }
})

test("etcd's meet()", { skip: without('etcd') }, async (t) => {
  await using store = etcd({ url: (await EtcdServer.start(t)).url })
  const seed = await seedWithOldEvent(t)
  await store.meet(seed, 'shop')
  const web = await tolerantMember(t, { nodeName: 'web' })
  const first = once(web, 'user-event')
  await store.meet(web, 'shop')
  await seed.userEvent('new')
  assert.equal((await first)[0].name, 'new')
})

test("a client's join()", async (t) => {
  const seed = await seedWithOldEvent(t)
  const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'agent' })
  const client = await connect(agent.rpc)
  t.after(() => client.shutdown())
  const names: string[] = []
  client.on('user-event', ({ name }) => names.push(name))
  await client.join([addressOf(seed)])
  await seed.userEvent('new')
  await eventually('an event arrives', () => names.length > 0)
  assert.deepEqual(names, ['new'])
})

/** Another address of a member, at which its TCP responses wait for `release()`, as after a lost segment. */
async function slowAddressOf(t: TestContext, port: number) {
  const pairs: [near: Socket, far: Socket][] = []
  const proxy = createServer((near) => {
    const far = createConnection(port, '127.0.0.1')
    for (const socket of [near, far]) socket.on('error', () => {})
    near.pipe(far)
    pairs.push([near, far])
  }).listen(0, '127.0.0.1')
  t.after(() => {
    proxy.close()
    for (const socket of pairs.flat()) socket.destroy()
  })
  await once(proxy, 'listening')
  const address = proxy.address()
  assert.ok(typeof address === 'object' && address !== null)
  const release = () => {
    for (const [near, far] of pairs) far.pipe(near)
  }
  return { address: `127.0.0.1:${address.port}`, release }
}

test("gossip that overtakes the seed's response", async (t) => {
  const web = await tolerantMember(t, { nodeName: 'web' })
  const names: string[] = []
  web.on('user-event', ({ name }) => names.push(name))
  const seed = await seedWithOldEvent(t)
  const { address, release } = await slowAddressOf(t, seed.localMember().port)
  const joined = web.join([address])
  await once(seed, 'member-join')
  await seed.userEvent('during')
  await eventually('gossip brings an event', async () => {
    return names.length > 0 || (await web.stats()).gossip['events.held'] > 0
  })
  release()
  await joined
  await seed.userEvent('new')
  await eventually('the last event arrives', () => names.includes('new'))
  assert.deepEqual(names, ['during', 'new'])
})
