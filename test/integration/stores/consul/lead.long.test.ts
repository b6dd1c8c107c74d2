/**
 * `lead()` with a real Consul server: the lock goes on when the leader leaves or stands still, and
 * Consul refuses what a former leader writes.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster } from 'folkmoot'
import { consul } from 'folkmoot/consul'
import { eventually } from '../../../support/eventually.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'
import { ConsulAgent } from '../../../support/servers/consul-server.ts'
import { isReleasedByDrain } from '../../../support/servers/member-endings.ts'
import { without } from '../../../support/servers/programs.ts'
import { StoreMember } from '../../../support/servers/store-member.ts'
import { LEAD_KEY } from '../../../support/servers/store-program.ts'

/** An extended run uses the default, for which the guide gives the times. */
const TTL_MS = IS_FULL_MATRIX ? 15_000 : 10_000

test('any member can lead, without being a node of Consul', { skip: without('consul') }, async (t) => {
  const server = await ConsulAgent.start(t)
  await using cluster = await Cluster.create({ bind: '127.0.0.1:0', threads: 'none' })
  await using store = consul(cluster, { url: server.url })
  assert.equal(await store.lead('job', () => 'done'), 'done')
  const leads = [1, 2].map((number) => store.lead('job', () => number))
  assert.deepEqual(await Promise.all(leads), [1, 2])
})

test('drain() waits for the work and the release', { skip: without('consul') }, async (t) => {
  const server = await ConsulAgent.start(t)
  await using cluster = await Cluster.create({ bind: '127.0.0.1:0', threads: 'none' })
  await using store = consul(cluster, { url: server.url })
  assert.ok(await isReleasedByDrain(store, cluster))
})

test('a ttl below that of the configuration is refused, with what is taken', {
  skip: without('consul'),
}, async (t) => {
  const server = await ConsulAgent.start(t, { settings: { session_ttl_min: '30s' } })
  await using cluster = await Cluster.create({ bind: '127.0.0.1:0', threads: 'none' })
  await using store = consul(cluster, { url: server.url })
  await assert.rejects(
    store.lead('job', () => 'led'),
    { code: 'ERR_STORE_REFUSED', message: /must be between \[30s=24h0m0s\]/ },
  )
  for (const ttl of [30_000, 600_000]) assert.equal(await store.lead('job', () => 'led', { ttl }), 'led')
})

test('the next node leads after a leave, and after a stop', { skip: without('consul') }, async (t) => {
  const server = await ConsulAgent.start(t)
  const start = async (nodeName: string) => {
    const member = await StoreMember.start(t)
    await member.call('start', { bind: `${freshIp()}:8301`, threads: 'one' }, { datacenter: 'dc1', nodeName })
    await member.call('join', [server.ip])
    await member.call('useConsul', { url: server.url })
    await member.call('registered')
    return member
  }
  const written = async () => {
    const answer = await fetch(`${server.url}/v1/kv/${LEAD_KEY}?raw`)
    return answer.status === 200 ? Number(await answer.text()) : 0
  }
  const next = async (what: string, before: number): Promise<number> => {
    const from = performance.now()
    const token = await eventually(
      `a leader after ${what}`,
      async () => {
        const last = await written()
        return last !== before && last
      },
      { within: 60_000 },
    )
    t.diagnostic(`${what}: next write after ${((performance.now() - from) / 1_000).toFixed(1)} s`)
    assert.ok(token > before, `${token} after ${before}`)
    return token
  }

  const one = await start('one')
  await one.call('leadFrom', 'job', TTL_MS)
  const first = await next('the start', 0)
  const two = await start('two')
  await two.call('leadFrom', 'job', TTL_MS)
  const leaving = one.call('end', 'drain')
  const second = await next('a drain', first)
  await leaving

  const three = await start('three')
  await three.call('leadFrom', 'job', TTL_MS)
  two.signal('SIGSTOP')
  const third = await next('a stop', second)
  two.signal('SIGCONT')
  const hasEnded = async () => (await two.call('terms')).some(({ endedAt }) => endedAt > 0)
  await eventually('the stopped one learns it', hasEnded)
  const after = await written()
  assert.ok(after >= third, 'a former term has written')
})
