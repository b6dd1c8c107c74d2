/** The option `cluster` of `lead()`, for a member that finds its peers without etcd. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { etcd } from 'folkmoot/etcd'
import { startMember } from '../helpers/members.ts'
import { EtcdServer } from '../helpers/servers/etcd-server.ts'
import { isReleasedByDrain, testMemberEndings } from '../helpers/servers/member-endings.ts'
import { without } from '../helpers/servers/programs.ts'

describe('lead() on etcd with a member', { skip: without('etcd') }, () => {
  testMemberEndings(async (t) => etcd({ url: (await EtcdServer.start(t)).url }))

  test('after meet(), drain() waits for the work and the release', async (t) => {
    await using store = etcd({ url: (await EtcdServer.start(t)).url })
    const cluster = await startMember(t)
    await store.meet(cluster, 'web')
    assert.ok(await isReleasedByDrain(store, cluster))
  })
})
