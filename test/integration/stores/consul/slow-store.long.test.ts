/** A real Consul that responds slowly or not at all, or gets another certificate. */
import { before, describe, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { consul } from 'folkmoot/consul'
import { tolerantMember } from '../../../support/members.ts'
import { ConsulAgent } from '../../../support/servers/consul-server.ts'
import { keptLog } from '../../../support/servers/fake-store.ts'
import { without } from '../../../support/servers/programs.ts'
import { testSlowStore } from '../../../support/servers/slow-store.ts'
import { testManyNamesOverTls, testReplacedAuthority } from '../../../support/servers/tls-front.ts'
import { suiteScope } from '../../../support/suite-scope.ts'

describe('Consul behind a proxy', { skip: without('consul') }, () => {
  const scope = suiteScope()
  const { logger } = keptLog()
  let agent: ConsulAgent
  let cluster: Cluster
  before(async () => {
    agent = await ConsulAgent.start(scope)
    cluster = await tolerantMember(scope)
  })

  testSlowStore({
    start: async () => agent.url,
    connect: (_t, url) => consul(cluster, { url, logger }),
    write: /v1\/txn/,
  })

  test('300 names are led over TLS', (t) =>
    testManyNamesOverTls(t, agent.url, (options) => consul(cluster, { ...options, logger })))

  test('a replaced tls.ca is used', (t) =>
    testReplacedAuthority(t, agent.url, (options) => consul(cluster, { ...options, logger })))
})
