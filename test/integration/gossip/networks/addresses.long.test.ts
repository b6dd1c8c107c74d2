/**
 * The address that a member advertises by default, on machines with different networks. Two members
 * must reach each other there.
 */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { pair, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import { listsExactly } from '../../../support/processes/test-member.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'

interface Case {
  what: string
  ipv6?: false
  /** `ip` commands for the first machine and for the second. */
  setUp: [string, string]
  docker?: true
  options?: ClusterOptions
  /** The address at which the first member is joined. */
  seed: string
  /** The addresses that both members advertise. */
  advertised: [string, string]
  warning?: RegExp
  /** A variant of another case, which only an extended run plays. */
  isVariant?: true
}

const BOTH = { bind: '[::]:7946' }
const PUBLIC_AND_PRIVATE: Case['setUp'] = [
  'addr add 51.15.20.7/24 dev eth0; route add default via 51.15.20.1; addr add 10.88.0.10/24 dev eth1',
  'addr add 51.15.20.8/24 dev eth0; route add default via 51.15.20.1; addr add 10.88.0.11/24 dev eth1',
]
const CASES: Case[] = [
  {
    what: 'no default route',
    setUp: ['addr add 172.30.7.2/24 dev eth0', 'addr add 172.30.7.3/24 dev eth0'],
    seed: '172.30.7.2',
    advertised: ['172.30.7.2', '172.30.7.3'],
  },
  {
    what: 'a public network with the default route, and a private one with the seed',
    setUp: PUBLIC_AND_PRIVATE,
    seed: '10.88.0.10',
    advertised: ['10.88.0.10', '10.88.0.11'],
  },
  {
    what: 'a private network, and a public one with the seed',
    isVariant: true,
    setUp: PUBLIC_AND_PRIVATE,
    seed: '51.15.20.7',
    advertised: ['51.15.20.7', '51.15.20.8'],
    warning: /public address 51\.15\.20\.[78] without encryption keys/,
  },
  {
    what: 'a public address, and docker0 with the same address on each host',
    setUp: [
      'addr add 51.15.20.7/24 dev eth0; route add default via 51.15.20.1',
      'addr add 51.15.20.8/24 dev eth0; route add default via 51.15.20.1',
    ],
    docker: true,
    seed: '51.15.20.7',
    advertised: ['51.15.20.7', '51.15.20.8'],
    warning: /^warn .*public address 51\.15\.20\.[78] without encryption keys/m,
  },
  {
    what: 'link-local IPv6 alone',
    setUp: [
      'addr flush dev eth0; addr add fe80::1/64 dev eth0',
      'addr flush dev eth0; addr add fe80::2/64 dev eth0',
    ],
    options: BOTH,
    seed: '[fe80::1%eth0]:7946',
    advertised: ['fe80::1', 'fe80::2'],
  },
  {
    what: 'both families wanted, IPv4 alone there',
    ipv6: false,
    setUp: ['addr add 172.30.7.2/24 dev eth0', 'addr add 172.30.7.3/24 dev eth0'],
    options: BOTH,
    seed: '172.30.7.2',
    advertised: ['172.30.7.2', '172.30.7.3'],
  },
  {
    what: 'both families wanted, IPv4 and link-local IPv6 there',
    isVariant: true,
    setUp: ['addr add 172.30.7.2/24 dev eth0', 'addr add 172.30.7.3/24 dev eth0'],
    options: BOTH,
    seed: '172.30.7.2',
    advertised: ['172.30.7.2', '172.30.7.3'],
  },
  {
    what: 'both families wanted, both on the first host and IPv4 alone on the second',
    isVariant: true,
    setUp: [
      'addr add 172.30.7.2/24 dev eth0; addr add fd00::2/64 dev eth0',
      'addr flush dev eth0; addr add 172.30.7.3/24 dev eth0',
    ],
    options: BOTH,
    seed: '172.30.7.2',
    advertised: ['172.30.7.2', '172.30.7.3'],
  },
  {
    what: 'both families wanted, a private IPv4 and IPv6 on the second host, IPv6 alone on the first',
    setUp: [
      'addr add 2a01:4f8::2/64 dev eth0',
      'addr add 172.30.7.3/24 dev eth0; addr add 2a01:4f8::3/64 dev eth0',
    ],
    options: BOTH,
    seed: '[2a01:4f8::2]:7946',
    advertised: ['2a01:4f8::2', '2a01:4f8::3'],
    warning: /public address 2a01:4f8::/,
  },
  {
    what: 'both families wanted, IPv6 alone there',
    isVariant: true,
    setUp: ['addr add fd00::2/64 dev eth0', 'addr add fd00::3/64 dev eth0'],
    options: BOTH,
    seed: '[fd00::2]:7946',
    advertised: ['fd00::2', 'fd00::3'],
  },
]

/** Both members of a case, joined. */
async function start(t: TestContext, { ipv6, setUp, docker, options, seed }: Case): Promise<MemberProcess[]> {
  const hosts = pair(t, { ipv6: ipv6 ?? true })
  if (setUp[0].includes('eth1')) hosts[0].connect(hosts[1], 'eth1')
  for (const [i, host] of hosts.entries()) {
    host.configure(setUp[i])
    if (docker) host.addDocker('172.17.0.1/16')
  }
  // One thread each, since it starts sooner and the choice of the address is the same.
  const [one, two] = await Promise.all(
    hosts.map(({ namespace }, i) =>
      MemberProcess.start(t, { namespace, threads: 'none', ...options, nodeName: `m${i}` }),
    ),
  )
  await two.join([seed])
  return [one, two]
}

describe('the advertised address', { concurrency: 2, skip: withoutNamespaces }, () => {
  for (const one of CASES.filter(({ isVariant }) => IS_FULL_MATRIX || !isVariant)) {
    test(`is reachable with ${one.what}`, async (t) => {
      const members = await start(t, one)
      const wanted = one.advertised.map((ip, i) => `m${i} ${ip} alive`)
      for (const member of members) {
        await listsExactly(member, ...wanted)
        const log = member.log.map(({ level, text }) => `${level} ${text}`).join('\n')
        if (one.warning) assert.match(log, one.warning)
        else assert.doesNotMatch(log, /public address/)
      }
    })
  }
})
