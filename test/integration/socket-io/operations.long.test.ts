/** Each operation of the adapter, with Socket.IO servers in three processes and real clients. */
import assert from 'node:assert/strict'
import { after, before, type TestContext, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import type { Target } from '../../support/programs/socket-io-server.ts'
import { connect, startServer, type TestServer, usersSeenBy } from './servers.ts'

const servers: TestServer[] = []
const cleanUps: (() => unknown)[] = []
const file = { after: (cleanUp: () => unknown) => cleanUps.push(cleanUp) }

before(async () => {
  for (const nodeName of ['one', 'two', 'three'])
    servers.push(await startServer(file, { nodeName, seeds: servers.map(({ seed }) => seed) }))
})
after(() => Promise.all(cleanUps.map((cleanUp) => cleanUp())))

/** One client on each server. Ann and Bob are in the room `red`. */
async function scene(t: TestContext, nsp = '/') {
  const [one, two, three] = servers
  await eventually('no clients of other tests', async () => (await usersSeenBy(one, nsp)).length === 0, {
    every: 10,
  })
  const clients = await Promise.all([
    connect(t, one.url + nsp, 'ann', 'red'),
    connect(t, two.url + nsp, 'bob', 'red'),
    connect(t, three.url + nsp, 'cay'),
  ])
  /** What each client has received from the first server. */
  const received = async () => {
    await one.call('emit', { nsp }, 'end')
    return Promise.all(clients.map(({ newsBefore }) => newsBefore('end')))
  }
  return { one, two, three, clients, received }
}

test('lists all servers as soon as createAdapter() has resolved', async () => {
  assert.deepEqual(await Promise.all(servers.map(({ call }) => call('serverCount'))), [3, 3, 3])
})

test('broadcasts to all clients, to rooms, with except and locally', async (t) => {
  const { one, received } = await scene(t)
  const targets: Record<string, Target> = {
    all: {},
    red: { to: 'red' },
    notRed: { except: 'red' },
    redNotAnn: { to: 'red', except: 'ann' },
    local: { local: true },
  }
  for (const [name, target] of Object.entries(targets)) await one.call('emit', target, name)
  assert.deepEqual(await received(), [
    ['all', 'red', 'local'],
    ['all', 'red', 'redNotAnn'],
    ['all', 'notRed'],
  ])
})

test('broadcasts from a socket to all others', async (t) => {
  const { clients, received } = await scene(t)
  clients[0].socket.emit('shout', 'hello')
  await Promise.all(clients.slice(1).map(({ newsBefore }) => newsBefore('hello')))
  assert.deepEqual(await received(), [[], [], []])
})

test('gives remote clients the same values as local ones', async (t) => {
  const { one, received } = await scene(t)
  let deep: unknown = 'bottom'
  for (let i = 0; i < 50; i++) deep = [deep]
  const floats = Float32Array.of(1.5, 2.5)
  const large = 'ü'.repeat(200_000)
  await one.call('emit', {}, { bytes: Buffer.from([1, 2]), floats, raw: floats.slice().buffer })
  const json = { date: new Date(5), invalid: new Date(Number.NaN), big: 2 ** 40, deep, large }
  await one.call('emit', {}, json)
  await one.call('emit', {}, json, Buffer.alloc(1))
  await one.call('emitUnusual')
  const floatBytes = Buffer.from(floats.buffer)
  const twice = (value: unknown) => [value, value]
  const expected: unknown[] = [
    { bytes: Buffer.from([1, 2]), floats: floatBytes, raw: floatBytes },
    ...twice({ date: new Date(5).toJSON(), invalid: null, big: 2 ** 40, deep, large }),
    ...twice({ secret: 'hidden', set: {}, constructor: 1, list: [null] }),
  ]
  assert.deepEqual(await received(), [expected, expected, expected])
})

test('calls onAnyOutgoing() listeners on every server', async (t) => {
  const { one, received } = await scene(t)
  await one.call('emit', {}, { isTraced: true })
  await received()
  for (const { call } of servers) {
    const outgoing = (await call('log')).filter(([type]) => type === 'outgoing')
    assert.deepEqual(outgoing, [['outgoing', { isTraced: true }]])
  }
})

test('keeps the order of operations in one tick', async (t) => {
  const { one, received } = await scene(t)
  await one.call('emitInOrder', 'ann')
  await one.call('emitInOrder', 'cay')
  assert.deepEqual(await received(), [
    [1, 2, 'direct', 3, 1, 'direct', 3],
    [1, 3, 1, 3],
    [1, 3, 1, 2, 3],
  ])
})

test('collects acknowledgements', async (t) => {
  const { one } = await scene(t)
  const acks = async (target: Target) => (await one.call('emitWithAck', target)).sort()
  assert.deepEqual(await acks({}), ['ann', 'bob', 'cay'])
  assert.deepEqual(await acks({ except: 'red' }), ['cay'])
  assert.deepEqual(await acks({ to: 'nobody' }), [])
  assert.deepEqual(await acks({ local: true }), ['ann'])
  assert.equal(await one.call('askFetched', { to: 'bob' }), 'bob')
  await assert.rejects(one.call('emitWithAck', { timeout: 50 }, 'unknown'), /operation has timed out/)
})

test('fetches sockets with their data, rooms and handshake', async (t) => {
  const { three, clients } = await scene(t)
  const { id } = clients[1].socket
  assert.deepEqual(await three.call('fetchSockets', { to: 'red', except: 'ann' }), [
    { id, user: 'bob', rooms: [id, 'bob', 'red'], auth: { user: 'bob', rooms: ['bob', 'red'] } },
  ])
  assert.deepEqual(await usersSeenBy(three), ['ann', 'bob', 'cay'])
  assert.equal((await three.call('fetchSockets', { local: true })).length, 1)
})

test('makes sockets join and leave rooms, and disconnects them', async (t) => {
  const { one, clients } = await scene(t)
  const inBlue = async () => (await one.call('fetchSockets', { to: 'blue' })).map(({ user }) => user)
  await one.call('socketsJoin', { except: 'ann' }, 'blue')
  assert.deepEqual(await inBlue(), ['bob', 'cay'])
  await one.call('socketsLeave', { to: 'red' }, 'blue')
  assert.deepEqual(await inBlue(), ['cay'])
  await one.call('disconnectSockets', { to: 'red' })
  assert.deepEqual(await usersSeenBy(one), ['cay'])
  await eventually('the clients notice', () => clients.filter(({ socket }) => socket.connected).length === 1)
})

test('emits to the other servers, with and without acknowledgements', async () => {
  const [one, ...others] = servers
  const note = ['text', Buffer.from([7]), new Date(5)]
  await one.call('serverSideEmit', ...note)
  const pids = await one.call('serverSideEmitWithAck', 'who')
  assert.deepEqual(pids.sort(), others.map(({ child }) => child.pid).sort())
  const notes = async ({ call }: TestServer) => (await call('log')).filter(([type]) => type === 'note')
  assert.deepEqual(await Promise.all(servers.map(notes)), [[], [['note', ...note]], [['note', ...note]]])
})

for (const nsp of ['/admin', '/team-1']) {
  test(`keeps the namespace ${nsp} apart from others`, async (t) => {
    const { one, two, received } = await scene(t, nsp)
    const outsider = await connect(t, two.url, 'dan')
    await one.call('emit', { nsp }, 'inside')
    await one.call('emit', {}, 'outside')
    assert.deepEqual(await received(), [['inside'], ['inside'], ['inside']])
    assert.deepEqual(await outsider.newsBefore('outside'), [])
    assert.deepEqual(await usersSeenBy(one, nsp), ['ann', 'bob', 'cay'])
  })
}

test('does not wait for a server that lacks a dynamic namespace', async (t) => {
  const [one, two] = servers
  const nsp = '/team-2'
  await connect(t, two.url + nsp, 'bob')
  assert.deepEqual(await two.call('serverSideEmitWithAck', 'who', nsp), [])
  assert.deepEqual(await usersSeenBy(one, nsp), ['bob'])
  assert.deepEqual(await one.call('emitWithAck', { nsp }), ['bob'])
})

test('logs a broadcast that is too large for other servers', async () => {
  const [one] = servers
  await one.call('flood', 1, 17 * 2 ** 20)
  const isLogged = async () => /socket.io: a message was not sent/.test(String(await one.call('log')))
  await eventually('a warning', isLogged)
})

test('keeps the byte order mark of a long string', async (t) => {
  const { one, two, clients, received } = await scene(t)
  const csv = `\ufeff${'이름;도시\n'.repeat(20)}`
  clients[1].socket.on('export', (respond) => respond({ [csv]: csv }))
  assert.deepEqual(await one.call('emitWithAck', { to: 'bob' }, 'export'), [{ [csv]: csv }])

  await one.call('socketsJoin', { to: 'bob' }, csv)
  await one.call('emit', { to: csv }, [csv, Buffer.of(1)])
  assert.deepEqual(await received(), [[], [[csv, Buffer.of(1)]], []])
  assert.ok((await two.call('fetchSockets', { to: 'bob' }))[0].rooms.includes(csv))
})
