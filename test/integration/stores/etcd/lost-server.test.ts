/** A real etcd of three members, one of which stops responding. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { etcd } from 'folkmoot/etcd'
import { EtcdServer } from '../../../support/servers/etcd-server.ts'
import { keptLog } from '../../../support/servers/fake-store.ts'
import { testLostServer } from '../../../support/servers/lost-server.ts'
import { without } from '../../../support/servers/programs.ts'

test('after the loss of one of three etcd members', { skip: without('etcd') }, async (t) => {
  const members = await EtcdServer.startThree(t)
  const urls = members.map(({ url }) => url)
  const { logger } = keptLog()
  await testLostServer(t, {
    connect: async () => etcd({ url: urls, logger }),
    silence: () => members[0].server.signal('SIGSTOP'),
    hasSettled: () => true,
  })

  await t.test('no concurrent call of a seed function fails', async () => {
    await members[0].server.kill()
    await using store = etcd({ url: urls.slice(0, 2) })
    const outcomes = await Promise.allSettled(Array.from({ length: 10 }, () => store.seeds('shop')()))
    assert.deepEqual(
      outcomes.filter(({ status }) => status === 'rejected'),
      [],
    )
  })
})
