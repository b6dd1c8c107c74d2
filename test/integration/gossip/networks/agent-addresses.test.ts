/**
 * The address that an agent advertises by its flags, on a machine without a default route and with
 * an interface that has no address.
 */
import { describe, test } from 'node:test'
import { pair, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { listsExactly } from '../../../support/processes/test-member.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'

type Case = readonly [flags: string, address: string]

const CASES: readonly Case[] = [
  ['', '172.30.7.2'],
  ['-bind=[::]:7946', 'fd00::2'],
  ['-iface=eth0', '172.30.7.2'],
  ['-advertise=eth0.100:7946', '127.0.0.1'],
]
const RELEASE_CASES: readonly Case[] = [
  ['-bind=:7946', '172.30.7.2'],
  ['-bind=eth0:7946', '172.30.7.2'],
  ['-bind=eth0.100:7946', '127.0.0.1'],
  ['-iface=eth0 -bind=[::]:7946', '172.30.7.2'],
  ['-advertise=0.0.0.0:7946', '172.30.7.2'],
  ['-advertise=[::]:7946', '172.30.7.2'],
  ['-advertise=eth0:7946', '172.30.7.2'],
  ['-advertise=10.1.2.3:7946', '10.1.2.3'],
]

describe('an agent reports its address', { concurrency: 2, skip: withoutNamespaces || withoutSerf }, () => {
  for (const [flags, address] of [...CASES, ...(IS_FULL_MATRIX ? RELEASE_CASES : [])]) {
    test(`advertises ${address} ${flags === '' ? 'without flags' : `with ${flags}`}`, async (t) => {
      const [host, other] = pair(t)
      host.connect(other, 'eth0.100')
      host.configure('addr flush dev eth0.100; addr add 172.30.7.2/24 dev eth0; addr add fd00::2/64 dev eth0')
      const agent = await SerfAgent.run(t, {
        program: 'folkmoot',
        name: 'a',
        namespace: host.namespace,
        flags: flags.split(' ').filter(Boolean),
      })
      await listsExactly(agent, `a ${address} alive`)
    })
  }
})
