/** Bursts, large responses and unusual values. Where the Redis adapter passes, it runs as the control. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { Deployment, nested, serverCount, TIMEOUT_MS, users, withoutRedis } from './local-servers.ts'
import { v8Parser } from './v8-parser.ts'

for (const kind of ['Folkmoot', 'Redis'] as const) {
  const options = { skip: kind === 'Redis' && withoutRedis }

  test(`${kind}: passes on a deeply nested value, and lists a socket that has one`, options, async (t) => {
    const [one, two] = await new Deployment(t).pair(kind)
    const deep = nested(600)
    const ann = await two.client('ann', { auth: { deep } })
    const relayed = new Promise((resolve) => two.io.on('relay', resolve))
    one.io.serverSideEmit('relay', deep)
    assert.equal(JSON.stringify(await relayed), JSON.stringify(deep))
    const [{ handshake }] = await one.io.fetchSockets()
    assert.equal(JSON.stringify(handshake.auth.deep), JSON.stringify(deep))
    if (kind === 'Redis') return
    assert.deepEqual(await one.io.timeout(TIMEOUT_MS).emitWithAck('ask', deep), ['ann'])
    one.io.emit('news', 'end')
    assert.equal(JSON.stringify(await ann.received()), JSON.stringify([deep]))
  })

  test(`${kind}: a response does not overtake earlier broadcasts of its server`, options, async (t) => {
    const [caller, exporter] = await new Deployment(t).pair(kind)
    const ann = await caller.client('ann')
    exporter.io.on('export', (ack) => {
      for (let row = 0; row < 100; row++) exporter.io.emit('news', 'x'.repeat(2_000))
      ack()
    })
    await caller.io.serverSideEmitWithAck('export')
    caller.io.emit('news', 'end')
    assert.equal((await ann.received()).length, 100)
  })

  test(`${kind}: allRooms() lists the rooms of all servers`, options, async (t) => {
    const [one, two] = await new Deployment(t).pair(kind)
    const ids = [(await one.client('ann')).socket.id, (await two.client('bob')).socket.id]
    const { adapter } = one.io.of('/')
    assert.ok('allRooms' in adapter && typeof adapter.allRooms === 'function')
    assert.deepEqual(await adapter.allRooms(), new Set([...ids, 'ann', 'bob']))
  })
}

test('lists more than 16 MiB of sockets', async (t) => {
  const [one, two] = await new Deployment(t).pair('Folkmoot')
  const names = ['ann', 'bob', 'cay', 'dan', 'eve']
  two.io.on('connection', ({ data }) => Object.assign(data, { profile: 'x'.repeat(4_000_000) }))
  for (const name of names) await two.client(name)
  const sockets = await one.io.fetchSockets()
  assert.deepEqual(
    sockets.map(({ data }) => [data.user, data.profile.length]),
    names.map((name) => [name, 4_000_000]),
  )
})

test('lists thousands of rooms', async (t) => {
  const [one, two] = await new Deployment(t).pair('Folkmoot')
  await two.client('ann')
  two.io.local.socketsJoin(Array.from({ length: 1_498 }, (_, i) => `room ${i}`))
  const { adapter } = one.io.of('/')
  assert.ok('allRooms' in adapter && typeof adapter.allRooms === 'function')
  assert.equal((await adapter.allRooms()).size, 1_500)
})

test('lists a socket without the field that cannot be sent, and logs its ID', async (t) => {
  const deployment = new Deployment(t)
  const [one, two] = await deployment.pair('Folkmoot')
  const circular: Record<string, unknown> = {}
  circular.self = circular
  const ids = []
  for (const name of ['ann', 'bob', 'cay', 'dan']) ids.push((await two.client(name)).socket.id)
  const [, bob, cay, dan] = two.io.of('/').sockets.values()
  bob.data.circular = circular
  cay.data.large = 2n ** 70n
  dan.handshake.auth.circular = circular
  const listed = (await one.io.fetchSockets()).map(({ id, data, handshake }) => [
    id,
    data.user,
    handshake.auth.user,
  ])
  assert.deepEqual(listed, [
    [ids[0], 'ann', 'ann'],
    [ids[1], undefined, 'bob'],
    [ids[2], undefined, 'cay'],
    [ids[3], 'dan', undefined],
  ])
  assert.ok(deployment.warnings.join().includes(`socket ${bob.id} is listed without its data`))

  Object.assign(BigInt.prototype, { toJSON: () => 'large' })
  t.after(() => Reflect.deleteProperty(BigInt.prototype, 'toJSON'))
  assert.equal((await one.io.in('cay').fetchSockets())[0].data.large, 'large')
})

test('reports a value that cannot be sent, without an exception or a timeout', async (t) => {
  const deployment = new Deployment(t)
  const [one, two] = await deployment.pair('Folkmoot')
  const circular: unknown[] = []
  circular.push(circular)
  one.io.serverSideEmit('event', circular)
  assert.match(deployment.warnings.join(), /socket.io: a message was not sent/)
  await assert.rejects(one.io.serverSideEmitWithAck('event', circular), /circular|call stack/)
  await assert.rejects(one.io.serverSideEmitWithAck('event', Buffer.alloc(17 * 2 ** 20)), {
    code: 'ERR_MESSAGE_TOO_LARGE',
  })
  two.io.on('circle', (ack) => ack(circular))
  await assert.rejects(one.io.serverSideEmitWithAck('circle'), /member-2 could not respond/)
  two.io.on('throw', () => assert.fail('a bug'))
  await assert.rejects(one.io.serverSideEmitWithAck('throw'), /member-2 could not respond: a bug/)
})

test('gives remote clients the same values as local ones with another parser', async (t) => {
  const servers = await new Deployment(t).pair('Folkmoot', { parser: v8Parser })
  const clients = [await servers[0].client('ann'), await servers[1].client('bob')]
  const value = [new Map([['a', 1]]), new Set([1]), Float32Array.of(1.5), { gone: undefined }]
  const [{ io }] = servers
  io.emit('news', value)
  assert.deepEqual(
    await io
      .timeout(TIMEOUT_MS)
      .emitWithAck('ask', value)
      .then((acks) => acks.sort()),
    ['ann', 'bob'],
  )
  io.emit('news', 'end')
  for (const { received } of clients) assert.deepEqual(await received(), [value, value])
})

test('ignores other messages on its topic, and those that would take too much memory', async (t) => {
  const deployment = new Deployment(t)
  const [one, two] = await deployment.pair('Folkmoot')
  const { cluster } = await deployment.member()
  await two.client('bob')
  await cluster.waitFor({}, 3)
  const heard: unknown[] = []
  one.io.on('x', (value) => heard.push(value))
  const { pack } = await import('msgpackr')
  const sender = Buffer.from(`emitter-${cluster.processId.toString(16).padStart(8, '0')}`)
  const message = (...parts: Uint8Array[]) => Buffer.concat([sender, ...parts])
  const emit = (value: unknown) =>
    pack({ type: 9, nsp: '/', data: { opts: { rooms: [], except: [] }, packet: ['x', value] } })
  const maps = Buffer.concat([Buffer.of(0xdd, 0, 0x30, 0, 0), Buffer.alloc(0x30_0000, 0x80)])
  const shapes = [
    null,
    7,
    {},
    { type: 3 },
    { type: 9, nsp: '/', data: {} },
    { type: 100, data: { requestId: '1', items: [7] } },
  ]
  const payloads = [
    ...Array.from({ length: 200 }, (_, i) => `${i} is the number of this text message`),
    ...shapes.map((shape) => message(pack(shape))),
    message(emit(null).subarray(0, -1), maps),
    message(emit('valid')),
  ]
  for (const payload of payloads) await cluster.publish('socket.io', payload)
  await eventually('the valid message', () => heard.includes('valid'))
  assert.equal(heard.length, 1)
  assert.equal(await serverCount(one.io), 2)
  assert.deepEqual(await users(one.io), ['bob'])
  assert.match(deployment.warnings.join(), /a message from member-3 was ignored/)
})
