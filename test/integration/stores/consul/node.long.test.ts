/**
 * A member as a node of a real Consul datacenter: in its catalog, its health and its DNS,
 * and out of them again.
 */
import assert from 'node:assert/strict'
import { Resolver } from 'node:dns/promises'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { consul } from 'folkmoot/consul'
import { eventually } from '../../../support/eventually.ts'
import { folderOf } from '../../../support/local.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { ConsulAgent } from '../../../support/servers/consul-server.ts'
import { without } from '../../../support/servers/programs.ts'
import { StoreMember } from '../../../support/servers/store-member.ts'
import { startNode } from './start-node.ts'

const datacenter = 'dc1'

describe('a node of Consul', { concurrency: 2, skip: without('consul') }, () => {
  test('is passing until it is killed, also after setTags(), and gone after a leave', async (t) => {
    const server = await ConsulAgent.start(t)
    const bind = `${freshIp()}:8301`
    const services = [{ name: 'shop', port: 8080, tags: ['v2'] }]
    const start = async () => {
      const member = await StoreMember.start(t)
      await member.call(
        'start',
        { bind, threads: 'one' },
        { datacenter, nodeName: 'web-1', tags: { zone: 'a' } },
      )
      await member.call('join', [server.ip])
      await member.call('useConsul', { url: server.url, services })
      await member.call('registered')
      return member
    }
    const first = await start()
    assert.match(await server.run('members'), /^web-1 .* alive .* client /m)
    assert.deepEqual(await server.passing('shop'), ['web-1'])
    const dns = new Resolver()
    dns.setServers([`${server.ip}:8600`])
    const [record] = await dns.resolveSrv('v2.shop.service.consul')
    assert.equal(record.port, 8080)
    const { id } = await server.nodeOf('web-1')

    await first.call('setTags', { zone: 'b' })
    await first.kill()
    const took = await server.hasHealth('web-1', 'critical')
    assert.deepEqual(await server.passing('shop'), [])
    t.diagnostic(`critical ${(took / 1_000).toFixed(1)} s after a kill`)

    const second = await start()
    assert.equal((await server.nodeOf('web-1')).id, id)
    assert.deepEqual(await server.passing('shop'), ['web-1'])
    const leaving = second.call('end', 'leave')
    const left = await server.hasHealth('web-1', 'absent')
    t.diagnostic(`absent ${(left / 1_000).toFixed(1)} s after the beginning of a leave`)
    await leaving
  })

  test('is critical while its main thread hangs', async (t) => {
    const server = await ConsulAgent.start(t)
    const member = await StoreMember.start(t)
    await member.call('start', { bind: `${freshIp()}:8301` }, { datacenter, nodeName: 'web-1' })
    await member.call('join', [server.ip])
    await server.hasHealth('web-1', 'passing')
    const released = join(folderOf(t), 'released')
    const blocked = member.call('blockUntil', released)
    const took = await server.hasHealth('web-1', 'critical')
    t.diagnostic(`critical ${(took / 1_000).toFixed(1)} s after the beginning`)
    writeFileSync(released, '')
    await blocked
    await server.hasHealth('web-1', 'passing')
  })

  test('leaves room for agents of Consul: five members, and a new agent joins', async (t) => {
    const server = await ConsulAgent.start(t)
    const names = ['a', 'b', 'c', 'd', 'e'].map((letter) => `node-${letter}`)
    const members = await Promise.all(
      names.map(async (nodeName) => {
        const cluster = await startNode(t, nodeName)
        await cluster.join([server.ip])
        return cluster
      }),
    )
    const ids = members.map((cluster) => cluster.localMember().tags.id)
    assert.equal(new Set(ids).size, names.length)
    await ConsulAgent.start(t, { join: server.ip, name: 'agent' })
    for (const node of [...names, 'agent']) await server.hasHealth(node, 'passing')
  })

  test('keeps its services in the catalog over a restart of the servers, and takes out what is stale', async (t) => {
    const server = await ConsulAgent.start(t)
    const cluster = await startNode(t, 'web-1')
    await cluster.join([server.ip])
    const node = consul(cluster, {
      url: server.url,
      services: [{ name: 'old', port: 1 }],
      coordinates: false,
    })
    await node.registered()
    await node.setHealth('old', 'warning', 'slow')
    assert.deepEqual(await server.passing('old'), [])
    await server.server.kill()
    const changed = node.setServices([{ name: 'new', port: 2 }])
    await eventually('it notices that the server is away', () => node.state === 'unreachable')
    assert.equal(cluster.state, 'alive')
    server.server.restart()
    await changed
    assert.equal(node.state, 'registered')
    assert.deepEqual([await server.passing('old'), await server.passing('new')], [[], ['web-1']])

    const drained = cluster.drain({
      until: () => eventually('it is critical', async () => (await server.passing('new')).length === 0),
    })
    assert.equal((await drained).how, 'done')
    await server.hasHealth('web-1', 'absent')
  })
})
