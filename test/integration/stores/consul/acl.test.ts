/**
 * A real Consul that refuses what no token allows: the rights in the guide are enough, and
 * tokens can be renewed.
 */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { type ConsulNode, type ConsulOptions, consul, StoreRefused } from 'folkmoot/consul'
import { eventually } from '../../../support/eventually.ts'
import { folderOf } from '../../../support/local.ts'
import { startMember } from '../../../support/members.ts'
import { ConsulAgent } from '../../../support/servers/consul-server.ts'
import { keptLog } from '../../../support/servers/fake-store.ts'
import { isDefaultVersion, without } from '../../../support/servers/programs.ts'
import { blocksOf, textOf } from '../../docs/pages.ts'
import { startNode } from './start-node.ts'

const MASTER = '11111111-2222-3333-4444-555555555555'

const guide = join('docs', 'guide', 'leader-election.md')
/** The rules in the guide, in their order: those of a node, and of other processes with one address and with several. */
const [NODE, OTHER, FAILOVER] = blocksOf(guide)
  .map(({ code }) => code)
  .filter((code) => code.includes('{ policy = "write" }'))

interface Token {
  readonly AccessorID: string
  readonly SecretID: string
}

class GuardedConsul {
  readonly agent: ConsulAgent

  constructor(agent: ConsulAgent) {
    this.agent = agent
  }

  static async start(t: TestContext): Promise<GuardedConsul> {
    const acl = { enabled: true, default_policy: 'deny', tokens: { master: MASTER, agent: MASTER } }
    return new GuardedConsul(await ConsulAgent.start(t, { settings: { acl } }))
  }

  async ask(method: string, path: string, body?: object): Promise<unknown> {
    const answer = await fetch(`${this.agent.url}${path}`, {
      method,
      headers: { 'x-consul-token': MASTER },
      ...(body !== undefined && { body: JSON.stringify(body) }),
    })
    assert.equal(answer.status, 200, await answer.clone().text())
    return answer.json()
  }

  async tokenFor(Name: string, Rules: string): Promise<Token> {
    await eventually('the policy is taken', () =>
      this.ask('PUT', '/v1/acl/policy', { Name, Rules }).catch(() => undefined),
    )
    return (await this.ask('PUT', '/v1/acl/token', { Policies: [{ Name }] })) as Token
  }

  async statusOf(service: string): Promise<string> {
    const [entry] = Object(await this.ask('GET', `/v1/health/service/${service}`))
    return entry.Checks.map(({ Status }: { Status: string }) => Status)
      .sort()
      .join()
  }
}

async function nodeOf(
  t: TestContext,
  { agent }: GuardedConsul,
  options: ConsulOptions,
): Promise<{ cluster: Cluster; node: ConsulNode }> {
  const cluster = await startNode(t, 'web-1')
  await cluster.join([agent.ip])
  return { cluster, node: consul(cluster, { url: agent.url, ...options }) }
}

describe('with ACLs', { concurrency: 2, skip: without('consul') }, () => {
  test('the rights in the guide are enough for a node, and none is left over', async (t) => {
    const server = await GuardedConsul.start(t)
    const tested = /Tested with (Consul) ([\d.]+\d)/.exec(textOf(guide)) ?? []
    if (isDefaultVersion('consul'))
      assert.ok((await server.agent.run('version')).startsWith(`${tested[1]} v${tested[2]}`))
    const { SecretID: token } = await server.tokenFor('web', NODE)
    const { cluster, node } = await nodeOf(t, server, { services: [{ name: 'shop' }], token })
    await node.registered()
    await node.setHealth('shop', 'critical', 'no database')
    assert.equal(await server.statusOf('shop'), 'critical,passing')
    await node.setHealth('shop', 'passing')
    await node.setServices([{ name: 'shop', port: 2 }])
    const result = await node.lead('nightly', async (term) => {
      await term.write({ 'jobs/nightly': 'done' })
      await assert.rejects(term.write({ 'jobs/other': 'done' }), StoreRefused)
      return 'done'
    })
    assert.equal(result, 'done')
    await eventually(
      'a coordinate',
      async () => JSON.stringify(await server.ask('GET', '/v1/coordinate/nodes')).includes('web-1'),
      { within: 60_000, every: 500 },
    )
    await assert.rejects(node.setServices([{ name: 'bank' }]), (error: StoreRefused) => {
      assert.ok(error instanceof StoreRefused, String(error))
      assert.doesNotMatch(`${error.message}${error.stack}${JSON.stringify(error)}`, new RegExp(token))
      return true
    })
    assert.deepEqual([node.state, cluster.state], ['refused', 'alive'])
    await node.setServices([{ name: 'shop' }])
    const unknown = consul(cluster, { url: server.agent.url, token: 'unknown' })
    await assert.rejects(
      unknown.lead('nightly', () => undefined),
      { code: 'ERR_STORE_REFUSED' },
    )
    const drained = cluster.drain({
      until: () => eventually('critical', async () => (await server.statusOf('shop')).includes('critical')),
    })
    assert.equal((await drained).how, 'done')
  })

  test('a process that is no node leads with the rights for the agent that it asks', async (t) => {
    const server = await GuardedConsul.start(t)
    const cluster = await startMember(t, { nodeName: 'web-1' })
    const { SecretID: token } = await server.tokenFor('web', OTHER)
    assert.equal(await consul(cluster, { url: server.agent.url, token }).lead('job', () => 'led'), 'led')

    const url = [server.agent.url, server.agent.url]
    await t.test('also with several addresses, and is warned once', async () => {
      const { lines, logger } = keptLog()
      const store = consul(cluster, { url, token, logger })
      for (const name of ['one', 'two']) await store.lead(name, () => undefined)
      assert.equal(lines.filter((line) => line.includes('"folkmoot-leaders"')).length, 1)
    })
    await t.test('or with the rights for the shared node alone', async () => {
      const { SecretID } = await server.tokenFor('failover', FAILOVER)
      assert.equal(await consul(cluster, { url, token: SecretID }).lead('job', () => 'led'), 'led')
    })
  })

  test('a new token is read from its file', async (t) => {
    const server = await GuardedConsul.start(t)
    const first = await server.tokenFor('web', NODE)
    const file = join(folderOf(t), 'token')
    writeFileSync(file, `${first.SecretID}\n`)
    process.env.CONSUL_HTTP_TOKEN_FILE = file
    t.after(() => delete process.env.CONSUL_HTTP_TOKEN_FILE)
    const { node } = await nodeOf(t, server, { services: [{ name: 'shop' }] })
    await node.registered()
    const second = await server.tokenFor('web-2', NODE)
    writeFileSync(file, `${second.SecretID}\n`)
    await server.ask('DELETE', `/v1/acl/token/${first.AccessorID}`)
    await node.setServices([{ name: 'shop', port: 2 }])
  })
})
