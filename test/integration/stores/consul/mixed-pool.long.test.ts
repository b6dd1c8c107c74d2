/**
 * `join()` in a pool of real Consul agents and members of this package: it resolves when Consul's
 * servers list the member, and else says why they do not.
 */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { JoinRefused } from 'folkmoot'
import { consul } from 'folkmoot/consul'
import { freshIp } from '../../../support/networks/addresses.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'
import { ConsulAgent } from '../../../support/servers/consul-server.ts'
import { without } from '../../../support/servers/programs.ts'
import { StoreMember } from '../../../support/servers/store-member.ts'
import { startNode } from './start-node.ts'

/** Milliseconds without a server, and with one before that. */
const AWAY = 2_000

describe('joining a pool of Consul', { concurrency: 2, skip: without('consul') }, () => {
  test('is refused for another datacenter, through any member', async (t) => {
    const server = await ConsulAgent.start(t)
    const member = await startNode(t, 'web-1')
    await member.join([server.ip])
    const stranger = await startNode(t, 'web-2', { datacenter: 'dc2' })
    for (const seed of [server.ip, member.localMember().address])
      await assert.rejects(stranger.join([seed]), { code: 'ERR_JOIN_REFUSED', reason: 'rule' })
    assert.equal(member.member('web-2'), undefined)
    assert.equal(await server.health('web-2'), 'absent')
  })

  test('is refused for a name that an agent has, and the agent stays as it is', async (t) => {
    const server = await ConsulAgent.start(t)
    await ConsulAgent.start(t, { join: server.ip, name: 'agent' })
    await server.hasHealth('agent', 'passing')
    const before = await server.nodeOf('agent')
    const member = await startNode(t, 'agent')
    await assert.rejects(member.join([server.ip]), { code: 'ERR_JOIN_REFUSED', reason: 'name' })
    assert.deepEqual(await server.nodeOf('agent'), before)
  })

  test('is not enough if the servers cannot put the node into the catalog', async (t) => {
    const server = await ConsulAgent.start(t)
    const ID = '11111111-2222-3333-4444-555555555555'
    const Check = { CheckID: 'serfHealth', Name: 'x', Status: 'passing' }
    const body = JSON.stringify({ Node: 'web-1', ID, Address: '127.0.0.9', Check })
    const taken = await fetch(`${server.url}/v1/catalog/register`, { method: 'PUT', body })
    assert.equal(taken.status, 200)
    const member = await startNode(t, 'web-1')
    await member.join([server.ip])
    const registered = consul(member, { url: server.url, coordinates: false }).registered()
    await assert.rejects(registered, { code: 'ERR_NOT_LISTED' })
  })

  // Consul takes about 40 s to release the name.
  if (IS_FULL_MATRIX)
    test('waits until Consul releases the name of a killed process', async (t) => {
      const server = await ConsulAgent.start(t)
      const other = await startNode(t, 'web-2')
      await other.join([server.ip])
      const pod = await StoreMember.start(t)
      await pod.call('start', { bind: `${freshIp()}:8301` }, { datacenter: 'dc1', nodeName: 'pod-1' })
      await pod.call('join', [server.ip])
      await server.hasHealth('pod-1', 'passing')
      await pod.kill()

      const moved = await startNode(t, 'pod-1')
      const joined = await moved
        .join([server.ip, other.localMember().address])
        .catch((error: unknown) => error)
      const addressOf = async () => /^pod-1 +(\S+):/m.exec(await server.run('members'))?.[1]
      if (joined instanceof Error)
        assert.ok(joined instanceof JoinRefused && joined.reason === 'name', joined.message)
      else assert.equal(await addressOf(), moved.localMember().address)
      // Its seeds are kept, so it comes in by itself.
      await consul(moved, { url: server.url, coordinates: false }).registered()
      assert.equal(await addressOf(), moved.localMember().address)
    })

  test('reports no failure when a server is restarted in place', async (t) => {
    const server = await ConsulAgent.start(t)
    // A busy machine restarts the server too slowly for the default suspicion. With a long one,
    // only fast failure detection could report the server.
    const options = IS_FULL_MATRIX ? { probeInterval: 1_000, probeTimeout: 500 } : { suspicionMult: 100 }
    const members = await Promise.all(['web-1', 'web-2', 'web-3'].map((name) => startNode(t, name, options)))
    const failed: string[] = []
    for (const member of members) {
      member.on('member-failed', (event) => failed.push(...event.members.map(({ name }) => name)))
      await member.join([server.ip])
    }
    for (let i = 0; i < (IS_FULL_MATRIX ? 10 : 2); i++) {
      for (const { name } of members.map((member) => member.localMember()))
        await server.hasHealth(name, 'passing')
      await sleep(AWAY)
      await server.server.kill()
      await sleep(AWAY)
      server.server.restart()
      await server.isReady()
    }
    assert.deepEqual(failed, [])
    assert.match(server.server.output, /EventMemberJoin: web-1/)
    assert.doesNotMatch(server.server.output, /EventMemberFailed|conflict/i)
  })
})
