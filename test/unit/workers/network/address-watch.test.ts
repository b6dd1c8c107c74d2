import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { AddressChange } from '../../../../src/mail/mail.ts'
import { AddressWatch, type WatchSettings } from '../../../../workers/network/address-watch.ts'
import type { Interfaces } from '../../../../workers/network/interfaces.ts'

class MadeUpMachine {
  readonly reported: AddressChange[] = []
  /** The addresses of the machine, each time they changed beside the advertised one. */
  readonly besides: string[] = []
  readonly watch: AddressWatch
  /** Addresses by interface. The first one has the default route. */
  addresses: Record<string, string>
  /** Addresses that can be bound although their interface is down. */
  bindable: string[] = []
  names: Record<string, string> = {}
  /** How often the interfaces were listed. */
  listings = 0
  #now = 0
  #current = ''

  constructor(addresses: Record<string, string>, current: string, settings: Partial<WatchSettings> = {}) {
    this.addresses = addresses
    const all = { advertiseIp: '', bindIp: '0.0.0.0', dnsServers: [], cidrsAllowed: [], ...settings }
    const report = (change: AddressChange) => {
      if (change.ip === this.#current) this.besides.push(...change.boundIps)
      else this.reported.push(change)
    }
    const routed = () => Object.values(this.addresses).find((address) => !address.startsWith('127.'))
    this.watch = new AddressWatch(all, report, {
      configuration: () => ({
        interfaces: this.#list(),
        routed,
        resolve: async (name) => [this.names[name]],
      }),
      sourceFor: (ip) => ([...Object.values(this.addresses), ...this.bindable].includes(ip) ? ip : routed()),
      canBind: async (ip) => this.bindable.includes(ip),
      now: () => this.#now,
    })
    this.advertise(current)
  }

  #list(): Interfaces {
    this.listings += 1
    return Object.fromEntries(
      Object.entries(this.addresses).map(([name, address]) => [
        name,
        [{ address, family: 'IPv4', internal: name === 'lo', netmask: '', mac: '', cidr: null }],
      ]),
    )
  }

  advertise(ip: string): void {
    this.#current = ip
    this.watch.setCurrent(ip)
  }

  /** Polls or checks once a second for this number of seconds. Returns the changes that were reported. */
  async check(seconds: number, how: 'poll' | 'scan' | 'onLoss' = 'poll'): Promise<string[]> {
    this.reported.length = 0
    for (let i = 0; i < seconds; i++) {
      this.#now += 1_000
      await this.watch[how]()
      await nextTurn()
    }
    return [
      ...new Set(
        this.reported.map(({ ip, goneFor }) => `${ip} ${goneFor === undefined ? 'better' : 'gone'}`),
      ),
    ]
  }
}

test('reports another address of the same interface at once', async () => {
  const machine = new MadeUpMachine({ eth0: '10.0.0.3' }, '10.0.0.3')
  assert.deepEqual(await machine.check(10), [])
  machine.addresses = { eth0: '10.0.0.77' }
  assert.deepEqual(await machine.check(1), ['10.0.0.77 gone'])
  assert.deepEqual(machine.reported, [{ ip: '10.0.0.77', goneFor: 1_000, boundIps: ['10.0.0.77'] }])
  machine.advertise('10.0.0.77')
  assert.deepEqual(await machine.check(10), [])
})

test('keeps the address while its interface is restarted', async () => {
  const machine = new MadeUpMachine({ eth0: '10.0.0.3', eth1: '10.5.0.3' }, '10.0.0.3')
  await machine.check(1)
  machine.addresses = { eth1: '10.5.0.3' }
  assert.deepEqual(await machine.check(3), [])
  machine.addresses = { eth0: '10.0.0.3', eth1: '10.5.0.3' }
  assert.deepEqual(await machine.check(10), [])
  machine.addresses = { eth1: '10.5.0.3' }
  assert.deepEqual(await machine.check(5), ['10.5.0.3 gone'])
})

test('keeps the address without a cable, if it can still be bound', async () => {
  const machine = new MadeUpMachine({ eth0: '10.0.0.3', eth1: '10.5.0.3' }, '10.0.0.3')
  await machine.check(1)
  machine.bindable = ['10.0.0.3']
  machine.addresses = { eth1: '10.5.0.3' }
  assert.deepEqual(await machine.check(30, 'onLoss'), ['10.5.0.3 better'])
})

test('replaces loopback by the first real address, but not the other way', async () => {
  const machine = new MadeUpMachine({ lo: '127.0.0.1' }, '127.0.0.1')
  assert.deepEqual(await machine.check(10), [])
  machine.addresses = { lo: '127.0.0.1', eth0: '10.0.0.3' }
  assert.deepEqual(await machine.check(1), ['10.0.0.3 gone'])
  machine.advertise('10.0.0.3')
  await machine.check(1)
  machine.addresses = { lo: '127.0.0.1' }
  assert.deepEqual(await machine.check(10), [])
})

test('reports a better address, if cidrsAllowed permits it', async () => {
  const machine = new MadeUpMachine({ eth1: '10.5.0.3' }, '10.5.0.3', { cidrsAllowed: ['10.0.0.0/8'] })
  await machine.check(1)
  machine.addresses = { eth0: '192.168.0.3', eth1: '10.5.0.3' }
  assert.deepEqual(await machine.check(10), [])
  machine.addresses = { eth0: '10.0.0.3', eth1: '10.5.0.3' }
  assert.deepEqual(await machine.check(60), ['10.0.0.3 better'])
})

test('accepts an advertised host name with an address of another machine', async () => {
  const machine = new MadeUpMachine({ eth0: '10.0.0.3' }, '51.15.20.7', { advertiseIp: 'me.example.org' })
  machine.names = { 'me.example.org': '51.15.20.7' }
  assert.deepEqual(await machine.check(10), [])
})

test('finds the new address of the interface that the sockets are bound to', async () => {
  for (const [advertiseIp, advertised] of [
    ['', '10.0.0.77'],
    ['51.15.20.7', '51.15.20.7'],
  ]) {
    const settings = { bindIp: '10.0.0.3', bindName: 'eth0', advertiseIp }
    const machine = new MadeUpMachine({ eth0: '10.0.0.3' }, '10.0.0.3', settings)
    assert.deepEqual(await machine.check(5), [])
    machine.addresses = {}
    assert.deepEqual(await machine.check(5), [])
    machine.addresses = { eth0: '10.0.0.77' }
    assert.deepEqual(await machine.check(5), [`${advertised} gone`])
    assert.deepEqual(machine.reported, [
      { ip: advertised, goneFor: 6_000, boundIps: [], bindIp: '10.0.0.77' },
    ])
  }
})

test('binds an interface as soon as it has an address', async () => {
  const settings = { bindIp: '127.0.0.1', bindName: 'eth0' }
  const machine = new MadeUpMachine({ lo: '127.0.0.1' }, '127.0.0.1', settings)
  assert.deepEqual(await machine.check(5), [])
  machine.addresses = { lo: '127.0.0.1', eth0: '10.0.0.3' }
  assert.deepEqual(await machine.check(5), ['10.0.0.3 gone'])
  assert.equal(machine.reported[0].bindIp, '10.0.0.3')
})

test('reports addresses that come and go beside its own, also if the options fix it', async () => {
  for (const settings of [{}, { advertiseIp: '10.0.0.3' }]) {
    const machine = new MadeUpMachine({ eth0: '10.0.0.3' }, '10.0.0.3', settings)
    await machine.check(2)
    assert.deepEqual(machine.besides, [])
    machine.addresses = { eth0: '10.0.0.3', vip: '10.0.0.100' }
    assert.deepEqual(await machine.check(60), [])
    assert.deepEqual(machine.besides.splice(0), ['10.0.0.3', '10.0.0.100'])
    machine.addresses = { eth0: '10.0.0.3' }
    await machine.check(1, 'scan')
    assert.deepEqual(machine.besides, ['10.0.0.3'])
  }
})

const FORMS: Record<string, [current: string, settings: Partial<WatchSettings>]> = {
  'the default options': ['10.0.0.3', {}],
  'an advertised address': ['10.0.0.3', { advertiseIp: '10.0.0.3' }],
  'the advertised address of a NAT': ['51.15.20.7', { advertiseIp: '51.15.20.7' }],
  'an advertised interface': ['10.0.0.3', { advertiseIp: 'eth0' }],
  'an advertised host name': ['51.15.20.7', { advertiseIp: 'me.example.org' }],
  'a bound interface': ['10.0.0.3', { bindIp: '10.0.0.3', bindName: 'eth0' }],
  'a bound interface behind a NAT': [
    '51.15.20.7',
    { bindIp: '10.0.0.3', bindName: 'eth0', advertiseIp: '51.15.20.7' },
  ],
  'the bound name localhost': ['127.0.0.1', { bindIp: '127.0.0.1', bindName: 'localhost' }],
}

for (const [name, [current, settings]] of Object.entries(FORMS))
  test(`lists the interfaces once a minute with ${name}`, async () => {
    const machine = new MadeUpMachine({ lo: '127.0.0.1', eth0: '10.0.0.3' }, current, settings)
    machine.names = { 'me.example.org': '51.15.20.7', localhost: '127.0.0.1' }
    await machine.check(180)
    assert.equal(machine.listings, 3)
  })

test('checks every second from the loss of a probe until a cable is back', async () => {
  for (const settings of [{}, { advertiseIp: '10.0.0.3' }]) {
    const machine = new MadeUpMachine({ eth0: '10.0.0.3' }, '10.0.0.3', settings)
    await machine.check(2)
    machine.bindable = ['10.0.0.3']
    machine.addresses = {}
    await machine.check(1, 'onLoss')
    machine.addresses = { eth0: '10.0.0.3' }
    await machine.check(1)
    assert.deepEqual(machine.besides, ['10.0.0.3'])
  }
})

test('lists the interfaces at most once a second for lost probes', async () => {
  const machine = new MadeUpMachine({ eth0: '10.0.0.3' }, '10.0.0.3')
  await machine.check(1, 'onLoss')
  machine.watch.onLoss()
  assert.equal(machine.listings, 1)
})

test('notices at the next poll that a floating seed has moved away, and then rests', async () => {
  const fixed = { eth0: '10.0.0.3', lo: '127.0.0.1' }
  const rejoin = { seeds: ['10.0.0.100:7946', '10.0.0.3', '127.0.0.1'] }
  const machine = new MadeUpMachine({ ...fixed, vip: '10.0.0.100' }, '10.0.0.3', { rejoin })
  await machine.check(5)
  machine.addresses = fixed
  await machine.check(1)
  assert.ok(machine.besides.includes('10.0.0.3') && !machine.besides.includes('10.0.0.100'))
  machine.listings = 0
  await machine.check(30)
  assert.equal(machine.listings, 0)
})
