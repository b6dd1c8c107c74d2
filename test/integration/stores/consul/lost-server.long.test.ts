/** Three real Consul servers, one of which stops responding. */
import { test } from 'node:test'
import { consul } from 'folkmoot/consul'
import { startMember } from '../../../support/members.ts'
import { ConsulAgent } from '../../../support/servers/consul-server.ts'
import { keptLog } from '../../../support/servers/fake-store.ts'
import { testLostServer } from '../../../support/servers/lost-server.ts'
import { without } from '../../../support/servers/programs.ts'

test('after the loss of one of three Consul servers', { skip: without('consul') }, async (t) => {
  const servers = await ConsulAgent.startThree(t)
  const [lost, , leader] = servers
  const cluster = await startMember(t)
  const { logger } = keptLog()
  await testLostServer(t, {
    connect: async () => consul(cluster, { url: servers.map(({ url }) => url), logger }),
    silence: () => lost.server.signal('SIGSTOP'),
    // Consul removes a dead server from the catalog, and ends the sessions of that node.
    hasSettled: async () => (await leader.health(lost.name)) === 'absent',
  })
})
