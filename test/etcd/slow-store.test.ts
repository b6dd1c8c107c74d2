/** A real etcd that responds slowly or not at all. */
import { describe } from 'node:test'
import { etcd } from 'folkmoot/etcd'
import { EtcdServer } from '../support/servers/etcd-server.ts'
import { keptLog } from '../support/servers/fake-store.ts'
import { without } from '../support/servers/programs.ts'
import { relayTo } from '../support/servers/relay.ts'
import { testSlowStore } from '../support/servers/slow-store.ts'

describe('a slow etcd', { skip: without('etcd') }, () => {
  testSlowStore({
    async connect(t) {
      const relay = await relayTo(t, (await EtcdServer.start(t)).url)
      return { store: etcd({ url: relay.url, logger: keptLog().logger }), relay }
    },
    write: /kv\/txn/,
  })
})
