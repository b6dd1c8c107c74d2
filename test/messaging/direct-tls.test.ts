/**
 * TLS on the direct connection of a link with keys. The members are real, and a test gives one end other
 * options for `node:tls` to make a peer that misbehaves.
 */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { Socket } from 'node:net'
import { devNull } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import tls, { type ConnectionOptions, type TLSSocket, type TlsOptions } from 'node:tls'
import type { Cluster } from 'folkmoot'
import { eventually } from '../helpers/eventually.ts'
import { addressOf, folderOf } from '../helpers/local.ts'
import { tolerantMember } from '../helpers/members.ts'
import { ENCRYPTIONS, PATIENT, remoteMember } from './members.ts'

const OPTIONS = { ...ENCRYPTIONS['with keys'], threads: 'none' } as const
const BURST = 100
const withoutOpenssl = spawnSync('openssl', ['version']).error !== undefined && 'needs openssl'
const { connect, createServer } = tls

interface Changes {
  client?(options: ConnectionOptions, raw: Socket): ConnectionOptions
  server?(options: TlsOptions): TlsOptions
}

/** Records the sockets of both ends in this process, and applies the changes to their options. */
function watchTls(t: TestContext, changes: Changes = {}) {
  const clients: { raw: Socket; secured: TLSSocket; key: string; sessions: Buffer[] }[] = []
  const servers: { raw: Socket; secured?: TLSSocket }[] = []
  t.mock.method(tls, 'connect', (options: ConnectionOptions) => {
    const raw = options.socket
    assert.ok(raw instanceof Socket)
    const secured = connect({ ...options, ...changes.client?.(options, raw) })
    const sessions: Buffer[] = []
    secured.on('session', (session) => sessions.push(session))
    const key = Buffer.from(Object(options.pskCallback?.(null)).psk).toString('hex')
    clients.push({ raw, secured, key, sessions })
    return secured
  })
  t.mock.method(tls, 'createServer', (options: TlsOptions, onSecure: (socket: TLSSocket) => void) => {
    const server = createServer({ ...options, ...changes.server?.(options) }, onSecure)
    return server.prependListener('connection', (raw: Socket) => {
      const index = servers.push({ raw }) - 1
      server.prependListener('secureConnection', (secured) => Object.assign(servers[index], { secured }))
    })
  })
  return { clients, servers }
}

const pathsOf = (cluster: Cluster): string => String(cluster.links().map(({ path }) => path))

/** A receiver, and callers whose bursts of numbered messages and requests make their links busy. */
async function members(t: TestContext) {
  const receiver = await tolerantMember(t, { nodeName: 'receiver', ...OPTIONS })
  const seen: string[] = []
  const sent: string[] = []
  receiver.subscribe('echo', ({ payload }) => payload)
  receiver.subscribe('news', (message) => void seen.push(message.text()))
  receiver.on('messages-lost', () => seen.push('messages-lost'))
  const addCaller = async (nodeName: string) => {
    const caller = await tolerantMember(t, { nodeName, ...OPTIONS })
    await caller.join([addressOf(receiver)])
    return caller
  }
  const burst = async (caller: Cluster) => {
    for (let i = 0; i < BURST; i++) {
      sent.push(String(sent.length))
      await caller.publish('news', sent.at(-1), { name: 'receiver' })
    }
    assert.equal((await caller.request('receiver', 'echo', 'text', PATIENT)).text(), 'text')
    await eventually('the messages', () => seen.length >= sent.length, { every: 5 })
  }
  const burstUntil = (caller: Cluster, what: string, isMet: () => boolean) =>
    eventually(what, () => burst(caller).then(isMet), { every: 5 })
  const move = (caller: Cluster) => burstUntil(caller, 'the move', () => pathsOf(caller) === 'direct')
  return { receiver, caller: await addCaller('caller'), addCaller, burst, burstUntil, move, seen, sent }
}

test('moves a link with keys to TLS 1.3 with an ephemeral key exchange', async (t) => {
  const { clients } = watchTls(t)
  const { caller, move, seen, sent } = await members(t)
  await move(caller)
  const [{ secured }] = clients
  const before = secured.bytesWritten
  const large = randomBytes(2 ** 24)
  assert.ok(large.equals((await caller.request('receiver', 'echo', large, PATIENT)).payload))
  assert.ok(secured.bytesWritten - before > large.length)
  assert.equal(secured.getProtocol(), 'TLSv1.3')
  assert.deepEqual(seen, sent)
})

test('refuses a key exchange in a group that it has not offered, and so needs one', async (t) => {
  const { servers } = watchTls(t, { client: () => ({ ecdhCurve: 'P-256' }) })
  const { caller, burstUntil } = await members(t)
  await burstUntil(caller, 'the end of the handshake', () => servers[0]?.raw.destroyed)
  assert.equal(servers[0].secured, undefined)
})

test('reads both ends of a TLS connection without a buffer for each record', async (t) => {
  const { caller, move } = await members(t)
  await move(caller)
  const { mock } = t.mock.method(Socket.prototype, 'push')
  assert.equal((await caller.request('receiver', 'echo', 'a needle', PATIENT)).text(), 'a needle')
  assert.ok(!mock.calls.some((call) => String(call.arguments[0]).includes('a needle')))
})

test('uses no TLS without keys', async (t) => {
  const { clients } = watchTls(t)
  const [one, two] = await Promise.all(
    ['one', 'two'].map((nodeName) => tolerantMember(t, { nodeName, threads: 'none' })),
  )
  two.subscribe('echo', () => '')
  await one.join([addressOf(two)])
  const isDirect = () => one.request('two', 'echo', '', PATIENT).then(() => pathsOf(one) === 'direct')
  await eventually('the move', isDirect, { every: 0 })
  assert.equal(clients.length, 0)
})

const FAILURES: Record<string, Changes> = {
  'the dialer has a wrong key': {
    client: () => ({ pskCallback: () => ({ psk: randomBytes(32), identity: 'folkmoot' }) }),
  },
  'the acceptor has a wrong key': { server: () => ({ pskCallback: () => randomBytes(32) }) },
  'the dialer has no key': { client: () => ({ pskCallback: () => null }) },
  'the dialer offers only TLS 1.2': {
    client: () => ({ minVersion: 'TLSv1.2', maxVersion: 'TLSv1.2', ciphers: 'PSK-AES128-GCM-SHA256' }),
  },
  'the dialer ends after its first message': {
    client: (_options, raw) => {
      process.nextTick(() => raw.destroy())
      return {}
    },
  },
  // The dialer has finished its handshake then, and the acceptor has not.
  'the last message of the dialer is lost with its connection': {
    server: ({ pskCallback }) => ({
      pskCallback: (socket, identity) => {
        process.nextTick(() => socket.destroy())
        return pskCallback?.(socket, identity) ?? null
      },
    }),
  },
  // Its handshake goes to a socket that never connects.
  'the dialer stalls': { client: () => ({ socket: new Socket() }) },
}

for (const [name, changes] of Object.entries(FAILURES))
  test(`stays on the relay and loses nothing if ${name}`, async (t) => {
    const { clients, servers } = watchTls(t, changes)
    const { receiver, caller, burst, burstUntil, seen, sent } = await members(t)
    await burstUntil(caller, 'a handshake', () => clients.length > 0)
    await burst(caller)
    await eventually('both ends have closed', () => clients[0].raw.destroyed && servers[0].raw.destroyed)
    await burst(caller)
    assert.deepEqual([pathsOf(caller), pathsOf(receiver), clients.length], ['relayed', 'relayed', 1])
    assert.deepEqual(seen, sent)
  })

test('has a key for each link, and refuses that of another', async (t) => {
  const { clients, servers } = watchTls(t, {
    client: () =>
      clients.length === 0
        ? {}
        : { pskCallback: () => ({ psk: Buffer.from(clients[0].key, 'hex'), identity: 'folkmoot' }) },
  })
  const { caller, addCaller, move, burstUntil } = await members(t)
  await move(caller)
  await burstUntil(await addCaller('second'), 'the end of the handshake', () => servers[1]?.raw.destroyed)
  assert.notEqual(clients[0].key, clients[1].key)
  assert.equal(servers[1].secured, undefined)
})

test('resumes no session', async (t) => {
  const { clients, servers } = watchTls(t, {
    client: () => (clients.length === 0 ? {} : { session: clients[0].sessions[0], pskCallback: () => null }),
  })
  const { caller, addCaller, move, burstUntil } = await members(t)
  await move(caller)
  assert.ok(clients[0].sessions.length > 0)
  await burstUntil(await addCaller('second'), 'the end of the handshake', () => servers[1]?.raw.destroyed)
  assert.equal(servers[1].secured, undefined)
})

test('issues no ticket with a key in it, and allows no early data', { skip: withoutOpenssl }, async (t) => {
  const { clients } = watchTls(t)
  const { caller, move } = await members(t)
  await move(caller)
  const [{ secured, sessions }] = clients
  // OpenSSL always sends an ID of 32 bytes. It names an entry of a cache that does not exist.
  assert.equal(secured.getTLSTicket()?.length, 32)
  const text = execFileSync('openssl', ['sess_id', '-inform', 'DER', '-text'], { input: sessions[0] })
  assert.match(String(text), /Max Early Data: 0\n/)
})

test('refuses a certificate, also a trusted one, and with NODE_TLS_REJECT_UNAUTHORIZED=0', {
  skip: withoutOpenssl,
}, async (t) => {
  const folder = folderOf(t)
  const [key, cert] = [join(folder, 'key.pem'), join(folder, 'certificate.pem')]
  const request = 'req -x509 -newkey ed25519 -nodes -subj /CN=localhost -addext'.split(' ')
  const names = 'subjectAltName=DNS:localhost,IP:127.0.0.1'
  execFileSync('openssl', [...request, names, '-config', devNull, '-keyout', key, '-out', cert], {
    stdio: 'ignore',
  })
  const { servers } = watchTls(t, {
    server: () => ({ key: readFileSync(key), cert: readFileSync(cert), pskCallback: () => null }),
  })
  // The impostor would go on, as if the handshake had used the key.
  t.mock.method(tls.TLSSocket.prototype, 'isSessionReused', () => true)
  const { receiver } = await members(t)
  const variables = { NODE_EXTRA_CA_CERTS: cert, NODE_TLS_REJECT_UNAUTHORIZED: '0', NODE_NO_WARNINGS: '1' }
  Object.assign(process.env, variables)
  const starting = remoteMember(t, receiver, 'trusting', OPTIONS)
  for (const name of Object.keys(variables)) delete process.env[name]
  const trusting = await starting
  const isOver = async () => {
    assert.ok(await trusting.call('request', 'receiver', 'echo', 2 ** 20, PATIENT.timeout))
    return servers[0]?.raw.destroyed || pathsOf(receiver) === 'direct'
  }
  await eventually('the end of the handshake', isOver)
  assert.ok(await trusting.call('request', 'receiver', 'echo', 1, PATIENT.timeout))
  assert.equal(pathsOf(receiver), 'relayed')
})

for (const end of ['clients', 'servers'] as const)
  test(`closes the link after a forged record on the socket of one of the ${end}`, async (t) => {
    const sockets = watchTls(t)
    const { receiver, caller, move } = await members(t)
    await move(caller)
    const victim = end === 'clients' ? receiver : caller
    sockets[end][0].raw.write(Buffer.concat([Buffer.of(23, 3, 3, 0, 32), Buffer.alloc(32)]))
    await eventually('the end of the link', () => !pathsOf(victim).includes('direct'))
    assert.equal((await victim.stats()).links['links.violations'], 1)
  })

test('replaces the link and its key when the key of the cluster is rotated, and loses nothing', async (t) => {
  const { clients } = watchTls(t)
  const { caller, move, burstUntil, seen, sent } = await members(t)
  await move(caller)
  const rotation = caller.keys.rotate(undefined, { grace: 100 })
  await burstUntil(caller, 'a new link', () => clients.length > 1 && pathsOf(caller) === 'direct')
  await rotation
  await eventually('the end of the old connection', () => clients[0].raw.destroyed)
  assert.notEqual(clients[0].key, clients[1].key)
  assert.deepEqual(seen, sent)
})

test('ends the link of a caller whose key was removed', async (t) => {
  const { servers } = watchTls(t)
  const { receiver, caller, move } = await members(t)
  await move(caller)
  await receiver.keys.setLocal({ encryptionKeys: [randomBytes(32).toString('base64')] })
  await eventually('the end of the connection', () => servers[0].raw.destroyed)
  await assert.rejects(caller.request('receiver', 'echo', '', PATIENT), { mayHaveRun: false })
})
