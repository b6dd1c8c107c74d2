/** What a waiting process reads from a real Consul, and which permissions it needs for that. */
import assert from 'node:assert/strict'
import { before, describe, type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { consul } from 'folkmoot/consul'
import { eventually } from '../../../support/eventually.ts'
import { tolerantMember } from '../../../support/members.ts'
import { ConsulAgent } from '../../../support/servers/consul-server.ts'
import { campaign, namesOf } from '../../../support/servers/lost-server.ts'
import { without } from '../../../support/servers/programs.ts'
import { relayTo } from '../../../support/servers/relay.ts'
import { suiteScope } from '../../../support/suite-scope.ts'

const MASTER = '11111111-2222-3333-4444-555555555555'
const LONG = { ttl: 60_000 }

describe('a standby beside 10,000 old names', { skip: without('consul') }, () => {
  const scope = suiteScope()
  let url: string
  let cluster: Cluster

  async function put(path: string, body: object): Promise<unknown> {
    const headers = { 'x-consul-token': MASTER }
    const response = await fetch(`${url}${path}`, { method: 'PUT', headers, body: JSON.stringify(body) })
    assert.equal(response.status, 200)
    return response.json()
  }

  before(async () => {
    const tokens = { master: MASTER, agent: MASTER }
    const acl = { enabled: true, default_policy: 'deny', enable_key_list_policy: true, tokens }
    url = (await ConsulAgent.start(scope, { settings: { acl } })).url
    cluster = await tolerantMember(scope)
    await eventually('Consul has its ACLs', () =>
      put('/v1/acl/policy', { Name: 'empty' }).catch(() => undefined),
    )
    const old = namesOf(10_000).map((name) => ({ KV: { Verb: 'set', Key: `folkmoot/lead/old-${name}` } }))
    while (old.length > 0) await put('/v1/txn', old.splice(-64))
  })

  /** Hands the names over to a standby. Returns the bytes that it read while another application led 10 names. */
  async function handOver(t: TestContext, names: readonly string[], token: string): Promise<number> {
    const other = consul(cluster, { url, token: MASTER })
    const leader = await campaign(t, other, names, LONG)
    await eventually('the leader has all names', () => leader.terms.length === names.length)
    const relay = await relayTo(t, url)
    const unwatched = new Set(names)
    let repeatedReads = 0
    relay.delayOf = (request) => {
      if (/index=|v1\/txn/.test(request)) repeatedReads += 1
      for (const name of unwatched)
        if (request.includes(`lead/${name}?index=`) || request.includes(`lead/${name}","Session"`))
          unwatched.delete(name)
      return 0
    }
    const standby = await campaign(t, consul(cluster, { url: relay.url, token }), names, LONG)
    await eventually('the standby watches or polls each key', () => unwatched.size === 0)
    const bytesBefore = relay.responseBytes
    for (const name of namesOf(10)) await other.lead(`new-${name}`, () => undefined)
    const readsBefore = repeatedReads
    await eventually('the standby has read again', () => repeatedReads > readsBefore)
    const bytes = relay.responseBytes - bytesBefore
    t.diagnostic(`${bytesBefore} bytes at first, and then ${bytes}`)
    await leader.resign()
    await eventually('the standby has all names', () => standby.terms.length === names.length)
    await standby.resign()
    return bytes
  }

  test('keeps four connections while it polls 260 names', async (t) => {
    const names = namesOf(260)
    const leader = await campaign(t, consul(cluster, { url, token: MASTER }), names, LONG)
    await eventually('the leader has all names', () => leader.terms.length === names.length)
    const relay = await relayTo(t, url)
    /** The open connections at each request since the last read of a single key. */
    const connections: number[] = []
    relay.delayOf = (request) => {
      if (request.includes('/v1/kv/')) connections.length = 0
      if (request.includes('/v1/txn')) connections.push(relay.connections)
      return 0
    }
    const standby = await campaign(t, consul(cluster, { url: relay.url, token: MASTER }), names, LONG)
    const hasSettled = () => connections.length >= 20 && connections.slice(-20).every((open) => open <= 4)
    await eventually(() => `four connections in ${connections}`, hasSettled)
    await standby.resign()
    await leader.resign()
  })

  for (const count of [2, 70, 140]) {
    /** They have no common prefix. */
    const namesFor = (purpose: string) => Array.from({ length: count }, (_, n) => `${n}-${purpose}-${count}`)

    test(`reads little while it waits for ${count} names`, async (t) => {
      const bytes = await handOver(t, namesFor('reading'), MASTER)
      assert.ok(bytes < 100_000, `${bytes} bytes`)
    })

    test(`needs a token only for the keys of its ${count} names`, async (t) => {
      const names = namesFor('token')
      const keys = names.flatMap((name) => [
        `key "folkmoot/lead/${name}"`,
        `key "folkmoot/lead-writes/${name}"`,
      ])
      const Rules = ['session "server"', ...keys].map((rule) => `${rule} { policy = "write" }`).join('\n')
      const Name = `names-${count}`
      await put('/v1/acl/policy', { Name, Rules })
      const { SecretID } = Object(await put('/v1/acl/token', { Policies: [{ Name }] }))
      await handOver(t, names, SecretID)
    })
  }
})
