import assert from 'node:assert/strict'
import { test } from 'node:test'
import { validateOptions } from '../../../../src/options/options.ts'
import {
  addressToAdvertise,
  addressToBind,
  boundIps,
  type Machine,
} from '../../../../workers/network/addresses.ts'
import { Ipv6Zones } from '../../../../workers/network/ipv6-zones.ts'
import { Udp } from '../../../../workers/network/udp.ts'
import { imitate } from '../../../support/platform.ts'

const info = (address: string, name = '') => ({
  address,
  internal: name === 'lo',
  family: address.includes(':') ? ('IPv6' as const) : ('IPv4' as const),
  netmask: '',
  mac: '00:00:00:00:00:00',
  cidr: null,
  scopeid: address.startsWith('fe80:') ? 12 : 0,
})

/** Whether two addresses are in one network: the same but for their last part. */
const isNear = (one: string, other: string) => one.replace(/[^.:]+$/, '') === other.replace(/[^.:]+$/, '')

/** A fake machine with these interfaces, routes and host names. */
function machineWith(
  interfaces: Record<string, string[]>,
  routes: string[],
  names: Record<string, string[]> = {},
): Machine {
  return {
    interfaces: Object.fromEntries(
      Object.entries(interfaces).map(([name, ips]) => [name, ips.map((ip) => info(ip, name))]),
    ) as never,
    routed: (family, peer) => {
      const ownNetwork = Object.values(interfaces)
        .flat()
        .find((ip) => peer !== undefined && isNear(ip, peer))
      return ownNetwork ?? routes.find((ip) => ip.includes(':') === (family === 'IPv6'))
    },
    isInternal: (name) => name === 'docker0',
    isInterface: (name) => name === 'wg0',
    resolve: async (name) => {
      if (name === 'later.example.org') throw Object.assign(new Error('no answer'), { code: 'EAI_AGAIN' })
      if (names[name] === undefined) throw new Error('ENOTFOUND')
      return names[name]
    },
  }
}

const two = machineWith(
  { lo: ['127.0.0.1', '::1'], eth0: ['172.17.0.2'], eth1: ['10.1.2.3', 'fe80::7', 'fd00::7'] },
  ['10.1.2.3', 'fd00::7'],
  {
    'me.example.org': ['203.0.113.7', '2001:db8::7'],
  },
)
const CASES: readonly (readonly [
  what: string,
  bindIp: string,
  advertiseIp: string,
  Machine,
  ip: string,
  reason: RegExp,
])[] = [
  ['bound to one address', '10.0.0.1', '', two, '10.0.0.1', /^$/],
  ['bound to a zoned one', 'fe80::7%eth1', '', two, 'fe80::7', /^$/],
  ['told which', '0.0.0.0', '203.0.113.7', two, '203.0.113.7', /^$/],
  ['two NICs: the one with the default route', '0.0.0.0', '', two, '10.1.2.3', /default route/],
  ['two NICs, the other by its name', '0.0.0.0', 'eth0', two, '172.17.0.2', /interface eth0/],
  ['auto although bound to one', '172.17.0.2', 'auto', two, '10.1.2.3', /default route/],
  ['both families', '::', '', two, 'fd00::7', /default route/],
  ['both families by interface, not the link alone', '::', 'eth1', two, 'fd00::7', /interface eth1/],
  [
    'both families, IPv4 alone here',
    '::',
    '',
    machineWith({ eth0: ['10.0.0.5'] }, ['10.0.0.5']),
    '10.0.0.5',
    /default route/,
  ],
  ['by host name', '0.0.0.0', 'me.example.org', two, '203.0.113.7', /host name me/],
  [
    'a public address only',
    '0.0.0.0',
    '',
    machineWith({ eth0: ['203.0.113.7'] }, ['203.0.113.7']),
    '203.0.113.7',
    /default route/,
  ],
  [
    '100.64/10',
    '0.0.0.0',
    '',
    machineWith({ eth0: ['100.64.0.9'] }, ['100.64.0.9']),
    '100.64.0.9',
    /default route/,
  ],
  [
    'no default route: a private address',
    '0.0.0.0',
    '',
    machineWith({ eth0: ['8.8.8.8'], eth1: ['10.1.1.1'] }, []),
    '10.1.1.1',
    /first private/,
  ],
  ['no network at all', '0.0.0.0', '', machineWith({ lo: ['127.0.0.1'] }, []), '127.0.0.1', /loopback/],
  [
    'a private network beside the default route',
    '0.0.0.0',
    '',
    machineWith({ eth0: ['51.15.20.7'], eth1: ['10.0.0.5'] }, ['51.15.20.7']),
    '10.0.0.5',
    /first private address.* on eth1/,
  ],
  [
    'docker0 is no network beside it',
    '0.0.0.0',
    '',
    machineWith({ docker0: ['172.17.0.1'], eth0: ['51.15.20.7'] }, ['51.15.20.7']),
    '51.15.20.7',
    /default route/,
  ],
  [
    'private and public by a narrow margin',
    '0.0.0.0',
    '',
    machineWith({ eth0: ['172.32.0.1'], eth1: ['172.31.0.1'] }, []),
    '172.31.0.1',
    /first private address.* on eth1/,
  ],
  [
    'docker0 alone',
    '0.0.0.0',
    '',
    machineWith({ lo: ['127.0.0.1'], docker0: ['172.17.0.1'] }, []),
    '127.0.0.1',
    /no other/,
  ],
  [
    'a bridge that leads to the gateway',
    '0.0.0.0',
    '',
    machineWith({ docker0: ['172.17.0.9'] }, ['172.17.0.9']),
    '172.17.0.9',
    /default route/,
  ],
  [
    '240/4 is private',
    '0.0.0.0',
    '',
    machineWith({ eth0: ['51.15.20.7'], eth1: ['240.0.3.4'] }, ['51.15.20.7']),
    '240.0.3.4',
    /private/,
  ],
  [
    'an address that many hosts have on their loopback',
    '0.0.0.0',
    '',
    machineWith({ lo: ['127.0.0.1', '10.9.9.9'], eth0: ['51.15.20.7'] }, ['51.15.20.7']),
    '51.15.20.7',
    /default route/,
  ],
  [
    'an unspecified address as the answer about routes',
    '0.0.0.0',
    '',
    machineWith({ eth0: ['10.1.2.3'] }, ['0.0.0.0']),
    '10.1.2.3',
    /private/,
  ],
  [
    'self-assigned',
    '0.0.0.0',
    '',
    machineWith({ eth0: ['169.254.3.4'] }, []),
    '169.254.3.4',
    /first address/,
  ],
  [
    'both families, a public IPv6 and a private IPv4',
    '::',
    '',
    machineWith({ eth0: ['2a01:4f8::7', '192.168.1.5'] }, ['2a01:4f8::7', '192.168.1.5']),
    '192.168.1.5',
    /default route/,
  ],
  [
    'both families, link-local alone',
    '::',
    '',
    machineWith({ eth0: ['fe80::7'] }, []),
    'fe80::7',
    /first address/,
  ],
  [
    'both families, nothing',
    '::',
    '',
    machineWith({ lo: ['127.0.0.1', '::1'] }, []),
    '127.0.0.1',
    /loopback/,
  ],
  ['an interface without an address yet', '0.0.0.0', 'wg0', two, '127.0.0.1', /wg0 has no address yet/],
  [
    'a name about which no server answers',
    '0.0.0.0',
    'later.example.org',
    two,
    '10.1.2.3',
    /does not resolve yet/,
  ],
]

for (const [what, bindIp, advertiseIp, machine, ip, reason] of CASES) {
  test(`advertises the right address: ${what}`, async () => {
    const choice = await addressToAdvertise({ bindIp, advertiseIp }, machine)
    assert.equal(choice.ip, ip)
    assert.match(choice.reason, reason)
  })
}

test('advertises only addresses that cidrsAllowed permits', async () => {
  const allowed = async (cidrsAllowed: string[]) =>
    (await addressToAdvertise({ bindIp: '0.0.0.0', advertiseIp: '', cidrsAllowed }, two)).ip
  assert.deepEqual(
    [await allowed(['172.16.0.0/12']), await allowed(['192.168.0.0/16'])],
    ['172.17.0.2', '127.0.0.1'],
  )
})

test('advertises the source address of packets to the first seed with a route of use', async () => {
  const swarm = machineWith(
    { eth0: ['10.0.3.6', '10.0.3.100'], eth1: ['172.18.0.3'], docker0: ['172.17.0.1'] },
    ['172.18.0.3'],
  )
  const [eth0] = Object.values(swarm.interfaces)
  const moving = { ...swarm.interfaces, eth0: eth0?.map((one, i) => ({ ...one, cidr: ['a/24', 'a/32'][i] })) }
  const advertised = async (...seeds: string[]) => {
    const machine = { ...swarm, interfaces: moving }
    return (await addressToAdvertise({ bindIp: '0.0.0.0', advertiseIp: '', rejoin: { seeds } }, machine)).ip
  }
  assert.deepEqual(
    [
      await advertised(),
      await advertised('10.0.3.7:7946'),
      await advertised('tasks.web', 'web-2/10.0.3.7'),
      // This machine itself, also by an address that moves.
      await advertised('10.0.3.6'),
      await advertised('10.0.3.100'),
      // Reached by addresses that other machines cannot use.
      await advertised('127.0.0.1:7950', '172.17.0.2', 'fd00::1'),
    ],
    ['172.18.0.3', '10.0.3.6', '10.0.3.6', '10.0.3.6', '10.0.3.6', '172.18.0.3'],
  )
})

test('advertises no loopback address for the name of the host', async () => {
  const names = { w1: ['127.0.1.1'], w2: ['127.0.1.1', '10.1.2.3'], localhost: ['127.0.0.1'] }
  const host = machineWith({ eth0: ['10.1.2.3'] }, ['10.1.2.3'], names)
  const advertised = async (advertiseIp: string, bindIp = '0.0.0.0') =>
    (await addressToAdvertise({ bindIp, advertiseIp }, host)).ip
  assert.deepEqual(
    [
      await advertised('w1'),
      await advertised('w2'),
      await advertised('w1', '10.1.2.4'),
      await advertised('localhost'),
    ],
    ['10.1.2.3', '10.1.2.3', '10.1.2.4', '127.0.0.1'],
  )
  await assert.rejects(addressToBind({ bindIp: 'w1', dnsServers: [] }, host), /resolves to 127\.0\.1\.1/)
})

test('refuses names of interfaces if the system does not list them', async () => {
  const hardened = { ...machineWith({}, ['10.1.2.3']), unlisted: 'AF_NETLINK is missing' }
  const wanted = { code: 'ERR_INVALID_OPTION', message: /"wg0", but must be an IP address here: AF_NETLINK/ }
  await assert.rejects(addressToBind({ bindIp: 'wg0', dnsServers: [] }, hardened), wanted)
  await assert.rejects(addressToAdvertise({ bindIp: '0.0.0.0', advertiseIp: 'wg0' }, hardened), wanted)
  assert.equal((await addressToAdvertise({ bindIp: '0.0.0.0', advertiseIp: '' }, hardened)).ip, '10.1.2.3')
})

test('never advertises an unspecified address', async () => {
  for (const advertise of ['0.0.0.0', '0.0.0.0:9000', '::', '[::]:9000', '[::ffff:0.0.0.0]:9000']) {
    const { advertiseIp, bindIp, advertisePort } = validateOptions({ advertise, bind: '0.0.0.0' }, 'a')
    assert.equal((await addressToAdvertise({ advertiseIp, bindIp }, two)).ip, '10.1.2.3')
    assert.equal(advertisePort, advertise.endsWith(':9000') ? 9000 : 0)
  }
})

test('binds IPv4 only if the system has no IPv6', async () => {
  const old = { ...two, hasIpv6: async () => false }
  assert.equal((await addressToBind({ bindIp: '::', dnsServers: [] }, old)).ip, '0.0.0.0')
  assert.equal((await addressToBind({ bindIp: '::', dnsServers: [] }, two)).ip, '::')
})

test('rejects a name without an address', async () => {
  await assert.rejects(addressToAdvertise({ bindIp: '0.0.0.0', advertiseIp: 'nobody' }, two), {
    code: 'ERR_INVALID_OPTION',
  })
  await assert.rejects(addressToAdvertise({ bindIp: '::1', advertiseIp: 'eth0' }, two), {
    code: 'ERR_INVALID_OPTION',
  })
})

test('binds addresses, interfaces and host names of this machine', async () => {
  const here = machineWith(
    { lo: ['127.0.0.1', '::1'], eth0: ['fe80::7', 'fd00::7', '10.1.2.3'], link: ['fe80::9'] },
    [],
    {
      'web-1': ['203.0.113.7', '10.1.2.3'],
      other: ['203.0.113.7'],
    },
  )
  const bound: [string, string, RegExp][] = [
    ['10.9.9.9', '10.9.9.9', /^$/],
    ['fe80::7%eth0', 'fe80::7%eth0', /^$/],
    ['eth0', '10.1.2.3', /interface eth0/],
    ['link', `fe80::9%${process.platform === 'win32' ? 12 : 'link'}`, /interface link/],
    ['wg0', '127.0.0.1', /wg0 has no address yet/],
    ['web-1', '10.1.2.3', /host name web-1/],
  ]
  for (const [bindIp, ip, reason] of bound) {
    const choice = await addressToBind({ bindIp, dnsServers: [] }, here)
    assert.equal(choice.ip, ip)
    assert.match(choice.reason, reason)
  }
  for (const name of ['eth1', 'other', 'auto'])
    await assert.rejects(addressToBind({ bindIp: name, dnsServers: [] }, here), {
      code: 'ERR_INVALID_OPTION',
      option: 'bind',
    })
})

// On Windows, `uv_ip6_addr` reads the zone as a number (libuv, `src/uv-common.c`).
test('uses the index of an interface as the zone on Windows', async (t) => {
  imitate(t, 'win32')
  const { ip } = await addressToBind(
    { bindIp: 'Wi-Fi', dnsServers: [] },
    machineWith({ 'Wi-Fi': ['fe80::9'] }, []),
  )
  assert.equal(ip, 'fe80::9%12')
})

test('removes zones from link-local addresses, and adds them again', () => {
  const bound = new Ipv6Zones()
  bound.bind('fe80::1%eth0')
  assert.equal(bound.strip('fe80::2%eth0'), 'fe80::2')
  assert.deepEqual(
    [bound.add('fe80::2'), bound.add('10.0.0.1'), bound.add('fd00::1')],
    ['fe80::2%eth0', '10.0.0.1', 'fd00::1'],
  )
  const both = new Ipv6Zones()
  both.bind('::')
  assert.equal(both.add('fe80::2'), 'fe80::2', 'nothing is known')
  assert.equal(both.strip('fe80::2%eth0'), 'fe80::2')
  assert.equal(both.add('fe80::3%eth1'), 'fe80::3%eth1')
  assert.deepEqual(
    [both.add('fe80::2'), both.add('fe80::3'), both.add('fe80::4')],
    ['fe80::2%eth0', 'fe80::3%eth1', 'fe80::4%eth1'],
  )
  for (let i = 0; i < 2_000; i++) both.strip(`fe80::1:${i.toString(16)}%eth2`)
  assert.equal(both.add('fe80::2'), 'fe80::2%eth2', 'the oldest was forgotten')
})

test('finds an address of the real machine', async () => {
  assert.notEqual((await addressToAdvertise({ bindIp: '0.0.0.0', advertiseIp: '' })).ip, '0.0.0.0')
  assert.ok(boundIps('0.0.0.0').includes('127.0.0.1'))
  assert.deepEqual(boundIps('127.0.0.1'), [])
})

test('sends to IPv4 and IPv6 from one socket', async (t) => {
  const received: string[] = []
  const events = {
    packet: (bytes: Uint8Array, ip: string) => received.push(`${Buffer.from(bytes)} ${ip}`),
    unsent: () => undefined,
  }
  const [both, four, six] = [new Udp(events), new Udp(events), new Udp(events)]
  t.after(() => Promise.all([both.close(), four.close(), six.close()]))
  await both.bind('::', 47_821)
  await four.bind('127.0.0.1', 47_822)
  await six.bind('::1', 47_823)
  four.send(Buffer.from('four'), '127.0.0.1', 47_821, 0)
  six.send(Buffer.from('six'), '::1', 47_821, 0)
  both.send(Buffer.from('to four'), '127.0.0.1', 47_822, 0)
  both.send(Buffer.from('to six'), '::1', 47_823, 0)
  for (let waited = 0; received.length < 4 && waited < 20_000; waited += 10)
    await new Promise((done) => setTimeout(done, 10))
  assert.deepEqual(received.sort(), ['four 127.0.0.1', 'six ::1', 'to four 127.0.0.1', 'to six ::1'])
})
