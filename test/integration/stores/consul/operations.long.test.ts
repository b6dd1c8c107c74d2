/**
 * Consul's own tools and members of this package: keys, events, round trips, certificates, and
 * tokens with few rights.
 */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { type ConsulOptions, consul } from 'folkmoot/consul'
import { eventually } from '../../../support/eventually.ts'
import { folderOf } from '../../../support/local.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'
import { ConsulAgent } from '../../../support/servers/consul-server.ts'
import { runServerTool, type Scope, without } from '../../../support/servers/programs.ts'
import { StoreMember } from '../../../support/servers/store-member.ts'
import { startNode } from './start-node.ts'

async function node(t: Scope, nodeName: string, server: ConsulAgent, options: ConsulOptions, key?: string) {
  const cluster = await startNode(t, nodeName, key === undefined ? {} : { encryptionKeys: [key] })
  await cluster.join([server.ip])
  return { cluster, node: consul(cluster, { url: server.url, ...options }) }
}

describe("Consul's own tools", { concurrency: 2, skip: without('consul') }, () => {
  test('rotate the keys, send events to some nodes, and measure round trips', async (t) => {
    const [first, second] = [0, 1].map(() => randomBytes(32).toString('base64'))
    const server = await ConsulAgent.start(t, { encrypt: first })
    const one = await node(t, 'web-1', server, { services: [{ name: 'shop', tags: ['v2'] }] }, first)
    const two = await node(t, 'db-1', server, { services: [{ name: 'store' }] }, first)
    await Promise.all([one.node.registered(), two.node.registered()])

    for (const step of ['install', 'use']) await server.run('keyring', `-${step}=${second}`)
    await server.run('keyring', `-remove=${first}`)
    assert.match(
      await server.run('keyring', '-list'),
      new RegExp(`${second.replace(/[+/]/g, '\\$&')} +\\[3/3\\]`),
    )

    const heard: string[] = []
    for (const { cluster, node: listener } of [one, two]) {
      const { name } = cluster.localMember()
      void (async () => {
        for await (const event of listener.events())
          heard.push(`${name} ${event.name} ${Buffer.from(event.payload)}`)
      })()
    }
    await server.run('event', '-name=all', 'a')
    await server.run('event', '-name=by-node', '-node=^db', 'b')
    await server.run('event', '-name=by-service', '-service=shop', '-tag=v2', 'c')
    await server.run('event', '-name=by-tag', '-service=shop', '-tag=v3', 'd')
    await server.run('event', '-name=last', 'e')
    const expected = [
      'db-1 all a',
      'db-1 by-node b',
      'db-1 last e',
      'web-1 all a',
      'web-1 by-service c',
      'web-1 last e',
    ]
    // Events of Consul can overtake each other.
    await eventually(
      () => `all events: ${heard}`,
      () => expected.every((line) => heard.includes(line)),
    )
    assert.deepEqual(heard.sort(), expected)

    const rtt = () => server.run('rtt', 'web-1', 'db-1').catch(() => undefined)
    assert.match(
      await eventually('both have a coordinate', rtt, { within: 60_000, every: 1_000 }),
      /rtt: [\d.]+ ms/,
    )
  })

  test('set address, token and certificates by the environment, also for this package', async (t) => {
    const folder = folderOf(t)
    const create = (...args: string[]) => runServerTool('consul', ['tls', ...args], { cwd: folder })
    await create('ca', 'create')
    await create('cert', 'create', '-server')
    const file = (name: string) => join(folder, name)
    const server = await ConsulAgent.start(t, {
      settings: {
        ports: { grpc: -1, https: 8501 },
        ca_file: file('consul-agent-ca.pem'),
        cert_file: file('dc1-server-consul-0.pem'),
        key_file: file('dc1-server-consul-0-key.pem'),
      },
    })
    const member = await StoreMember.start(t, {
      CONSUL_HTTP_ADDR: `${server.ip}:8501`,
      CONSUL_HTTP_SSL: 'true',
      CONSUL_CACERT: file('consul-agent-ca.pem'),
      CONSUL_TLS_SERVER_NAME: 'server.dc1.consul',
    })
    await member.call(
      'start',
      { bind: `${freshIp()}:8301`, threads: 'one' },
      { datacenter: 'dc1', nodeName: 'web-1' },
    )
    await member.call('join', [server.ip])
    await member.call('useConsul', { services: [{ name: 'shop' }] })
    await member.call('registered')
    assert.deepEqual(await server.passing('shop'), ['web-1'])
  })

  test('list an agent of this package, which leaves at SIGTERM', async (t) => {
    const server = await ConsulAgent.start(t)
    const flags = ['-consul=dc1', `-join=${server.ip}:8301`]
    const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'web-1', flags })
    await server.hasHealth('web-1', 'passing')
    agent.child.kill('SIGTERM')
    assert.equal(await agent.ended(), 0)
    await server.hasHealth('web-1', 'absent')
  })
})
