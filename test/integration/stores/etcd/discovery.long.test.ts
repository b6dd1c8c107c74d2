/** Members that know nothing but the address of a real etcd become one cluster. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { etcd, StoreRefused } from 'folkmoot/etcd'
import { eventually } from '../../../support/eventually.ts'
import { startMember } from '../../../support/members.ts'
import { EtcdServer } from '../../../support/servers/etcd-server.ts'
import { without } from '../../../support/servers/programs.ts'
import { StoreMember } from '../../../support/servers/store-member.ts'

describe('discovery through etcd', { concurrency: 2, skip: without('etcd') }, () => {
  test('five processes that start at the same time become one cluster', async (t) => {
    const server = await EtcdServer.start(t)
    const members = await Promise.all(Array.from({ length: 5 }, () => StoreMember.start(t)))
    await Promise.all(
      members.map(async (one, i) => {
        await one.call('start', { nodeName: `member-${i}`, bind: '127.0.0.1:0', threads: 'none' })
        await one.call('useEtcd', { url: server.url })
      }),
    )
    const from = performance.now()
    await Promise.all(members.map((one) => one.call('meet', 'shop')))
    const isOne = async () => {
      const alive = await Promise.all(members.map((one) => one.call('alive')))
      return alive.every((count) => count === members.length)
    }
    await eventually('all see all', isOne, { within: 60_000 })
    t.diagnostic(`one cluster after ${((performance.now() - from) / 1_000).toFixed(1)} s`)
  })

  test('a member that left is no seed, and one that was killed is given up', async (t) => {
    const server = await EtcdServer.start(t)
    await using store = etcd({ url: server.url })
    const one = await startMember(t, { nodeName: 'one' })
    await store.meet(one, 'shop')
    const seeds = store.seeds('shop')
    assert.deepEqual(await seeds(), [`127.0.0.1:${one.localMember().port}`])
    const two = await startMember(t, { nodeName: 'two' })
    await two.join([seeds])
    assert.equal(two.members({ status: 'alive' }).length, 2)
    await one.leave()
    await eventually('its address is gone', async () => (await seeds()).length === 0)

    // The address of a member that does not answer, as a kill leaves it for half a minute.
    const lease = /lease (\w+) granted/.exec(await server.run('lease', 'grant', '2'))?.[1]
    await server.run('put', `--lease=${lease}`, '/folkmoot/members/shop/dead', '127.0.0.1:9')
    await using other = etcd({ url: server.url })
    const three = await startMember(t, { nodeName: 'three' })
    await other.meet(three, 'shop')
    // The second member has gone on asking the function that it was given.
    await three.waitFor({ name: 'two' }, 1)
    const namesake = await startMember(t, { nodeName: 'three' })
    await assert.rejects(store.meet(namesake, 'shop'), { code: 'ERR_JOIN_REFUSED', reason: 'name' })
  })

  test('a user of etcd needs a right, and a new token when the old one is forgotten', async (t) => {
    const server = await EtcdServer.start(t)
    const password = 'not-to-be-shown'
    await server.run('user', 'add', `root:${password}`)
    await server.run('user', 'add', `shop:${password}`)
    await server.run('role', 'add', 'shop')
    await server.run('role', 'grant-permission', 'shop', '--prefix=true', 'readwrite', '/folkmoot/')
    await server.run('user', 'grant-role', 'root', 'root')
    await server.run('user', 'grant-role', 'shop', 'shop')
    await server.run('auth', 'enable')
    const cluster = await startMember(t, { nodeName: 'one' })
    await using store = etcd({ url: server.url, user: { name: 'shop', password } })
    await store.meet(cluster, 'shop')
    // Tokens are kept in memory, and a restart forgets them.
    await server.server.kill()
    server.server.restart()
    assert.equal(await store.lead('job', () => 'done'), 'done')
    const isSilent = (error: unknown) => {
      assert.ok(error instanceof StoreRefused, String(error))
      assert.doesNotMatch(`${error.stack}${JSON.stringify(error)}`, new RegExp(password))
      return true
    }
    await assert.rejects(
      store.lead('job', (term) => term.write({ other: 'x' })),
      isSilent,
    )
    await using stranger = etcd({ url: server.url, user: { name: 'stranger', password } })
    await assert.rejects(
      stranger.lead('job', () => 'done'),
      isSilent,
    )
    await using nobody = etcd({ url: server.url })
    await assert.rejects(
      nobody.lead('job', () => 'done'),
      isSilent,
    )
  })
})
