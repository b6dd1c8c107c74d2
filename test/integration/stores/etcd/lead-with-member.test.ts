/** The option `cluster` of `lead()`, for a member that finds its peers without etcd. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { etcd } from 'folkmoot/etcd'
import { startMember } from '../../../support/members.ts'
import { EtcdServer } from '../../../support/servers/etcd-server.ts'
import { isReleasedByDrain, testMemberEndings } from '../../../support/servers/member-endings.ts'
import { without } from '../../../support/servers/programs.ts'

describe('lead() on etcd with a member', { skip: without('etcd') }, () => {
  testMemberEndings(async (t) => etcd({ url: (await EtcdServer.start(t)).url }))

  test('after meet(), drain() waits for the work and the release', async (t) => {
    await using store = etcd({ url: (await EtcdServer.start(t)).url })
    const cluster = await startMember(t)
    await store.meet(cluster, 'web')
    assert.ok(await isReleasedByDrain(store, cluster))
  })
})
