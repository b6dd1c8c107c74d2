/**
 * Joins over real sockets and a real name server: names, SRV records, the own address, addresses
 * that never answer, and cancelled joins.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { type ClusterOptions, JoinFailed } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { FakeDns } from '../../../support/fake-dns.ts'
import { addressOf, DETECTING } from '../../../support/local.ts'
import { startMember } from '../../../support/members.ts'
import { freshIp } from '../../../support/networks/addresses.ts'

const member = (t: TestContext, options: ClusterOptions = {}) =>
  startMember(t, { bind: `${freshIp()}:0`, ...options })

/** A server that accepts connections and never answers. */
async function startSilentServer(t: TestContext): Promise<{ endpoint: string; sockets: Set<Socket> }> {
  const sockets = new Set<Socket>()
  const server = createServer((socket) => {
    sockets.add(socket)
    socket.on('error', () => undefined)
    socket.resume()
    socket.once('close', () => sockets.delete(socket))
  })
  const ip = freshIp()
  server.listen(0, ip)
  await once(server, 'listening')
  t.after(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  const address = server.address()
  return { endpoint: `${ip}:${address !== null && typeof address === 'object' ? address.port : 0}`, sockets }
}

test('joins a member by its name, and by an SRV name with its port', async (t) => {
  const one = await member(t, { nodeName: 'one' })
  const { address, port } = one.localMember()
  const dns = await FakeDns.start(t, {
    ips: { 'one.example.org': [address, freshIp()] },
    services: { '_serf._udp.example.org': [{ target: 'one.example.org', port }] },
  })
  const two = await member(t, { nodeName: 'two', dnsServers: [dns.address] })
  const { reached, outcomes } = await two.join(['_serf._udp.example.org'])
  assert.deepEqual([reached, outcomes[0].reached, outcomes[0].addresses.length], [1, true, 2])
  assert.equal(two.member('one')?.status, 'alive')
  const three = await member(t, { nodeName: 'three', dnsServers: [dns.address] })
  assert.equal((await three.join([`one.example.org:${port}`])).reached, 1)
})

test('does not join itself by name', async (t) => {
  const dns = await FakeDns.start(t, { ips: { 'self.example.org': [] } })
  const lone = await member(t, { nodeName: 'lone', dnsServers: [dns.address] })
  dns.records = { ips: { 'self.example.org': [lone.localMember().address] } }
  const seed = `self.example.org:${lone.localMember().port}`
  await assert.rejects(lone.join([seed]), (error) => {
    assert.ok(error instanceof JoinFailed)
    assert.deepEqual(error.outcomes[0].addresses, [addressOf(lone)])
    assert.match(error.outcomes[0].error, /our own address/)
    return true
  })
})

test('joins although 32 other seeds never answer', async (t) => {
  const holes = await Promise.all(Array.from({ length: 32 }, () => startSilentServer(t)))
  const good = await member(t, { nodeName: 'good' })
  const newcomer = await member(t, { nodeName: 'newcomer' })
  const { reached, outcomes } = await newcomer.join([
    ...holes.map(({ endpoint }) => endpoint),
    addressOf(good),
  ])
  // If the join had waited for these addresses, they would have an outcome. The bound of two
  // seconds is tested in virtual time.
  assert.equal(reached, 1)
  assert.equal(outcomes.filter(({ error }) => error === 'no answer yet').length, 32)
})

test('rejects a cancelled join with the reason of its signal', async (t) => {
  const hole = await startSilentServer(t)
  const lone = await member(t, { nodeName: 'lone' })
  const aborter = new AbortController()
  const join = lone.join([hole.endpoint], { signal: aborter.signal })
  await eventually('a connection', () => hole.sockets.size === 1)
  aborter.abort(new Error('enough'))
  await assert.rejects(join, /enough/)
  await eventually('the connection is gone', () => hole.sockets.size === 0, { within: 5_000 })
  assert.equal((await lone.stats()).gossip.streams, 0)
})

test('rejects a join with more than 1,024 seeds', async (t) => {
  const lone = await member(t, { nodeName: 'lone' })
  await assert.rejects(lone.join(Array.from({ length: 1_025 }, (_, i) => `10.0.0.1:${i + 1}`)), {
    code: 'ERR_INVALID_ARGUMENT',
  })
})

for (const threads of ['none', 'per-actor'] as const) {
  test(`reports whether a member is in a cluster (threads: ${threads})`, async (t) => {
    const one = await member(t, { nodeName: 'one', threads, ...DETECTING })
    assert.equal(one.connection, 'isolated')
    const received: string[] = []
    one.on('connection', ({ previous, connection }) => received.push(`${previous} ${connection}`))
    const two = await member(t, { nodeName: 'two', threads, rejoin: { seeds: [addressOf(one)] } })
    assert.notEqual(two.connection, 'isolated', 'it has a seed to try')
    await eventually('both are joined', () => one.connection === 'joined' && two.connection === 'joined')
    const three = await member(t, { nodeName: 'three', threads })
    await three.join([addressOf(one)])
    assert.equal(three.connection, 'joined')
    await Promise.all([two.leave(), three.leave()])
    assert.deepEqual([two.connection, three.connection], ['joined', 'joined'])
    await eventually('it is alone again', () => one.connection === 'isolated')
    await eventually('all was heard', () => received.length === 2)
    assert.deepEqual(received, ['isolated joined', 'joined isolated'])
  })
}

test('resolves its advertised name again while alone', async (t) => {
  const [before, after] = [freshIp(), freshIp()]
  const dns = await FakeDns.start(t, { ips: { 'me.example.org': [before] } })
  const named = await member(t, {
    ...{ nodeName: 'named', bind: '0.0.0.0:0', advertise: 'me.example.org', dnsServers: [dns.address] },
    trustedNetwork: true,
    rejoin: { minInterval: 200, maxInterval: 500 },
    ...DETECTING,
  })
  const seed = await member(t, { nodeName: 'seed', ...DETECTING })
  const endpoint = addressOf(seed)
  await named.join([endpoint])
  await eventually('the seed has it', () => seed.member('named')?.address === before)
  dns.records = { ips: { 'me.example.org': [after] } }
  await seed.shutdown()
  await eventually('it is alone and has moved', () => named.localMember().address === after)
  const again = await member(t, { nodeName: 'again', bind: endpoint, ...DETECTING })
  await eventually('it is found there', () => again.member('named')?.address === after)
  await eventually('and acks', async () => (await again.paths())[0]?.direct > 0)
})
