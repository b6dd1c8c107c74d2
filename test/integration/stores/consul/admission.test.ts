/**
 * Members with the options of `consulPool()` refuse the same nodes as Consul's agents, which would
 * refuse them otherwise.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { consul, consulPool } from 'folkmoot/consul'
import { addressOf } from '../../../support/local.ts'
import { startMember } from '../../../support/members.ts'
import { freshIp } from '../../../support/networks/addresses.ts'

test('lets in members without tags of Consul, but no node of another datacenter or with the id of another', async (t) => {
  const start = (options: Parameters<typeof Cluster.create>[0]) =>
    startMember(t, { ...options, bind: `${freshIp()}:0`, threads: 'none', hostStall: {} })
  // No Consul server is here to confirm a join.
  const node = await start({ ...consulPool({ datacenter: 'dc1', nodeName: 'web-1' }), confirmedBy: {} })
  const seed = addressOf(node)
  const { id = '' } = node.localMember().tags
  const refused = { code: 'ERR_JOIN_REFUSED', reason: 'rule' }
  await assert.rejects(
    (await start({ nodeName: 'x', tags: { role: 'node', dc: 'dc2' } })).join([seed]),
    refused,
  )
  await assert.rejects(
    (await start({ nodeName: 'y', tags: { role: 'node', dc: 'dc1', id } })).join([seed]),
    refused,
  )
  const plain = await start({ nodeName: 'plain' })
  await plain.join([seed])
  assert.deepEqual(
    node.members({ status: 'alive' }).map(({ name }) => name),
    ['plain', 'web-1'],
  )
  assert.throws(() => consul(plain, { services: [{ name: 'shop' }] }), { code: 'ERR_INVALID_ARGUMENT' })
})
