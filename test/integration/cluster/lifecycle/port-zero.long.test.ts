/**
 * Port 0: a member gets one port for TCP and UDP, even when hundreds start at once. Also clusters
 * of both address families.
 */
import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { networkInterfaces } from 'node:os'
import { type TestContext, test } from 'node:test'
import { Cluster } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { LOAD_TOLERANT } from '../../../support/local.ts'
import { startMember } from '../../../support/members.ts'
import { freePort, freshIp } from '../../../support/networks/addresses.ts'
import { listed } from '../../../support/processes/pool.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'

test('gives 500 members that start at once a port each', async (t) => {
  const ip = freshIp()
  const members = await Promise.all(
    Array.from({ length: 500 }, (_, i) =>
      Cluster.create({ nodeName: `n${i}`, bind: `${ip}:0`, threads: 'none' }),
    ),
  )
  t.after(() => Promise.all(members.map((member) => member.shutdown())))
  const ports = new Set(members.map((member) => member.localMember().port))
  assert.equal(ports.size, 500)
  assert.ok(!ports.has(0))
})

test('joins a Serf agent over IPv6', {
  skip: withoutSerf,
}, async (t) => {
  const agent = await SerfAgent.start(t, { name: 'agent', bind: `[::1]:${await freePort('127.0.0.1')}` })
  const six = await Cluster.create({ nodeName: 'six', bind: '[::1]:0', ...LOAD_TOLERANT })
  t.after(() => six.shutdown())
  const both = await Cluster.create({
    nodeName: 'both',
    bind: '[::]:0',
    advertise: '::1',
    trustedNetwork: true,
    ...LOAD_TOLERANT,
  })
  t.after(() => both.shutdown())
  await six.join([agent.address])
  await both.join([`[::1]:${six.localMember().port}`])
  await Promise.all([agent.sees('six', 'alive'), agent.sees('both', 'alive'), listed(six, 'both', 'alive')])
  for (const member of [six, both])
    await eventually('probes over IPv6', async () => (await member.paths()).every(({ direct }) => direct > 0))
  assert.deepEqual(
    (await agent.members()).map(({ status }) => status),
    ['alive', 'alive', 'alive'],
  )
  assert.equal(six.member('agent')?.address, '::1')
})

test('binds to a host name or an interface of this machine', async (t) => {
  const loopback = Object.entries(networkInterfaces()).find(([, infos]) =>
    infos?.some(({ address }) => address === '127.0.0.1'),
  )
  assert.ok(loopback !== undefined)
  for (const bind of ['localhost:0', `${loopback[0]}:0`]) {
    const logged: string[] = []
    const say = (line: string) => logged.push(line)
    const logger = { debug: say, info: say, warn: say, error: say }
    const cluster = await startMember(t, { nodeName: 'named', bind, trustedNetwork: true, logger })
    assert.equal(cluster.localMember().address, '127.0.0.1')
    assert.ok(
      logged.some((line) => line.includes('binding 127.0.0.1: an address of the')),
      logged.join('\n'),
    )
  }
  await assert.rejects(Cluster.create({ bind: 'nobody.invalid:0', trustedNetwork: true }), {
    code: 'ERR_INVALID_OPTION',
    option: 'bind',
    value: 'nobody.invalid',
  })
})

/** A link-local address of this machine, with its interface. */
function linkLocal(): string | undefined {
  for (const [name, infos] of Object.entries(networkInterfaces())) {
    const found = infos?.find(({ address, internal }) => address.startsWith('fe80:') && !internal)
    if (found !== undefined) return `${found.address}%${name}`
  }
  return undefined
}

const link = linkLocal()
test('probes members at link-local addresses over UDP and TCP', {
  skip: link === undefined && 'no interface of this host has a link-local address',
}, async (t) => {
  const start = async (nodeName: string, bind: string, advertise?: string) => {
    const cluster = await Cluster.create({
      ...{ nodeName, bind, ...LOAD_TOLERANT, threads: 'none', probeInterval: 300, probeTimeout: 100 },
      ...(advertise && { advertise }),
      trustedNetwork: true,
    })
    t.after(() => cluster.shutdown())
    return cluster
  }
  const ip = `${link}`.split('%')[0]
  const one = await start('one', `[${link}]:0`)
  const two = await start('two', `[${link}]:0`)
  const all = await start('all', '[::]:0', ip)
  const seed = `[${link}]:${one.localMember().port}`
  await two.join([seed])
  await all.join([seed])
  assert.deepEqual(
    all.members().map(({ address }) => address),
    [ip, ip, ip],
  )
  for (const cluster of [one, two, all]) {
    await eventually('all are probed over UDP', async () =>
      (await cluster.paths()).every(({ direct }) => direct > 0),
    )
  }
})

/**
 * A port at another address that forwards to a member, as address translation does in
 * front of a container.
 */
async function mappedTo(t: TestContext, ip: string, to: () => { address: string; port: number }) {
  const tcp = createServer((socket) => {
    const { address, port } = to()
    const inside = connect(port, address)
    socket.pipe(inside).pipe(socket)
    for (const one of [socket, inside]) one.on('error', () => socket.destroy())
  })
  tcp.listen(0, ip)
  await once(tcp, 'listening')
  const bound = tcp.address()
  assert.ok(bound !== null && typeof bound === 'object')
  const udp = createSocket('udp4')
  udp.on('message', (packet) => {
    const { address, port } = to()
    udp.send(packet, port, address)
  })
  udp.bind(bound.port, ip)
  await once(udp, 'listening')
  t.after(() => {
    udp.close()
    tcp.close()
  })
  return `${ip}:${bound.port}`
}

test('probes a member at its advertised address behind a mapped port', {
  skip: withoutSerf,
}, async (t) => {
  let inside = { address: '', port: 0 }
  const outside = await mappedTo(t, freshIp(), () => inside)
  const bind = `${freshIp()}:7946`
  inside = { address: bind.split(':')[0], port: 7946 }
  const hidden = await Cluster.create({
    ...{ nodeName: 'hidden', bind, advertise: outside, ...LOAD_TOLERANT, threads: 'none' },
  })
  t.after(() => hidden.shutdown())
  assert.equal(`${hidden.localMember().address}:${hidden.localMember().port}`, outside)
  const agent = await SerfAgent.start(t, { name: 'agent' })
  await agent.join([outside])
  const ours = await Cluster.create({
    ...{
      nodeName: 'ours',
      bind: `${freshIp()}:0`,
      ...LOAD_TOLERANT,
      threads: 'none',
      probeInterval: 300,
      probeTimeout: 200,
    },
  })
  t.after(() => ours.shutdown())
  await ours.join([agent.address])
  await listed(hidden, 'ours', 'alive')
  await agent.sees('hidden', 'alive')
  await eventually('it is probed over UDP, where it is advertised', async () => {
    const path = (await ours.paths()).find(({ name }) => name === 'hidden')
    return (path?.direct ?? 0) >= 3
  })
  await eventually('and probes over UDP itself', async () =>
    (await hidden.paths()).every(({ direct }) => direct >= 1),
  )
  const seen = (await agent.members()).find(({ name }) => name === 'hidden')
  assert.deepEqual([seen?.addr, seen?.status], [outside, 'alive'])
  assert.equal(ours.member('hidden')?.status, 'alive')
})
