/** A real etcd that responds slowly or not at all. */
import { describe } from 'node:test'
import { etcd } from 'folkmoot/etcd'
import { EtcdServer } from '../../../support/servers/etcd-server.ts'
import { keptLog } from '../../../support/servers/fake-store.ts'
import { without } from '../../../support/servers/programs.ts'
import { testSlowStore } from '../../../support/servers/slow-store.ts'

describe('a slow etcd', { skip: without('etcd') }, () => {
  testSlowStore({
    start: async (t) => (await EtcdServer.start(t)).url,
    connect: (_t, url) => etcd({ url, logger: keptLog().logger }),
    write: /kv\/txn/,
  })
})
