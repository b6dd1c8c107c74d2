/** The option `cluster` of `lead()`, for a member that finds its peers without etcd. */
import { describe } from 'node:test'
import { etcd } from 'folkmoot/etcd'
import { EtcdServer } from '../helpers/servers/etcd-server.ts'
import { testMemberEndings } from '../helpers/servers/member-endings.ts'
import { without } from '../helpers/servers/programs.ts'

describe('lead() on etcd with a member', { skip: without('etcd') }, () => {
  testMemberEndings(async (t) => etcd({ url: (await EtcdServer.start(t)).url }))
})
