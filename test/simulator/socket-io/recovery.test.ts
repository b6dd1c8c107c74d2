/** What a server does about operations that it has missed. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { start } from './deployment.ts'
import { Client, closeServer, startServer } from './web.ts'

const MEGABYTE = 'x'.repeat(2 ** 20)

for (const [name, options] of Object.entries({ 'a server': {}, 'an emitter': { emitOnly: true } })) {
  test(`fetches the last operations of ${name} after a partition`, async (t) => {
    const { webs, cutOff, heal } = await start(t, {}, options)
    const [reader, writer] = webs
    await cutOff(reader)
    for (const news of ['하나', 'two']) writer.io.emit('news', news)
    await heal()
    assert.deepEqual(reader.client.news, ['하나', 'two'])
    assert.ok(reader.client.isConnected)
  })

  test(`finds that the last operations of ${name} were dropped from a full queue`, async (t) => {
    const { sim, webs } = await start(t, {}, options)
    const [reader, writer] = webs
    reader.node.block()
    for (let i = 0; i < 60; i++) writer.io.to('nobody').emit('news', MEGABYTE)
    await sim.advance('5s')
    writer.io.emit('news', 'last')
    await sim.advance('5s')
    reader.node.unblock()
    await sim.until(() => !reader.client.isConnected, '10s')
  })
}

test('fetches from an emitter without the tags that has sent only during a partition', async (t) => {
  const tags = { role: 'web' }
  const { webs, cutOff, heal } = await start(t, { tags }, { tags, emitOnly: true })
  const [reader, writer] = webs
  await cutOff(reader)
  writer.io.emit('news', 'only')
  await heal()
  assert.deepEqual(reader.client.news, ['only'])
})

test('lets no volatile broadcast and no fetch overtake a lost socketsLeave()', async (t) => {
  const { sim, webs, cutOff, heal } = await start(t, {}, {})
  const [reader, writer] = webs
  reader.io.local.socketsJoin('private')
  await cutOff(reader)
  writer.io.socketsLeave('private')
  const fetches: Promise<unknown[]>[] = []
  writer.node.cluster.on('member-join', () => {
    writer.io.volatile.to('private').emit('news', 'secret')
    writer.io.volatile.emit('news', 'public')
    fetches.push(writer.io.in('private').fetchSockets())
  })
  await heal()
  assert.deepEqual(reader.client.news, ['public'])
  assert.deepEqual(await sim.settled(Promise.all(fetches)), [[]])
})

test('disconnects nobody for lost volatile broadcasts, or for a loss on another topic', async (t) => {
  const { webs, cutOff, heal, losses } = await start(t, {}, {})
  const [reader, writer] = webs
  reader.node.cluster.subscribe('other', () => undefined)
  await cutOff(reader)
  writer.io.emit('news', 'kept')
  for (let i = 0; i < 5; i++) {
    writer.io.volatile.emit('news', MEGABYTE)
    void writer.node.cluster.publish('other', MEGABYTE)
  }
  await heal()
  assert.deepEqual(reader.client.news, ['kept'])
  assert.equal(losses(), 0)
})

for (const limit of ['4 MiB', '2 minutes'])
  test(`beyond ${limit}, only the server that has missed operations disconnects its clients`, async (t) => {
    const { sim, webs, cutOff, heal, losses } = await start(t, {}, {}, {})
    const [reader, writer] = webs
    const notes: string[] = []
    reader.io.on('note', (note) => notes.push(note))
    await cutOff(reader)
    writer.io.serverSideEmit('note', 'gone')
    if (limit === '2 minutes') await sim.advance('121s')
    else for (let i = 0; i < 4; i++) writer.io.to('nobody').emit('news', MEGABYTE)
    writer.io.serverSideEmit('note', 'kept')
    await heal()
    assert.deepEqual(
      webs.map(({ client }) => client.isConnected),
      [false, true, true],
    )
    assert.deepEqual(notes, ['kept'])
    assert.equal(losses(), 1)
  })

test('disconnects at most every 30 s, and then only the clients that were there at the loss', async (t) => {
  const { sim, webs, cutOff, heal } = await start(t, {}, {})
  const [reader, writer] = webs
  const lose = async () => {
    await cutOff(reader)
    writer.io.to('nobody').emit('news', MEGABYTE.repeat(4))
    await heal()
  }
  const closedAt: number[] = []
  reader.client.on('close', () => closedAt.push(sim.now))
  await lose()
  const second = new Client(reader.io).on('close', () => closedAt.push(sim.now))
  await lose()
  const later = new Client(reader.io)
  await sim.until(() => !second.isConnected)
  assert.equal(Math.round(closedAt[1] - closedAt[0]), 30_000)
  await sim.advance('1m')
  assert.ok(later.isConnected)
})

test('a server that starts in a partition gets what was sent since its start, and nothing older', async (t) => {
  const { sim, webs, cutOff, heal } = await start(t, {}, {})
  const [reader, writer] = webs
  await sim.settled(closeServer(reader.io))
  await cutOff(reader)
  for (let i = 0; i < 5; i++) writer.io.emit('news', MEGABYTE)
  await sim.advance('1s')
  const client = new Client(await sim.settled(startServer(reader.node.cluster)))
  await sim.advance(20)
  writer.io.emit('news', 'since')
  await heal()
  assert.deepEqual(client.news, ['since'])
  assert.ok(client.isConnected)
})

test('a new server disconnects nobody beside a worker that opens an emitter for each job', async (t) => {
  const { sim, webs, add, losses } = await start(t, { emitOnly: true })
  const [worker] = webs
  worker.io.emit('news', 'old')
  await sim.settled(closeServer(worker.io))
  const { client } = await add()
  const openEmitter = () => startServer(worker.node.cluster, { emitOnly: true })
  const runJobs = async () => {
    const first = await openEmitter()
    first.emit('news', 'first')
    await closeServer(first)
    const second = await openEmitter()
    second.emit('news', 'second')
  }
  await sim.settled(runJobs())
  await sim.advance('1s')
  assert.deepEqual([client.news, losses()], [['first', 'second'], 0])
})

test('runs the later operations if a listener of a fetched one throws', async (t) => {
  const { webs, cutOff, heal, warnings } = await start(t, {}, {})
  const [reader, writer] = webs
  reader.io.on('note', () => assert.fail('a bug'))
  await cutOff(reader)
  writer.io.serverSideEmit('note')
  writer.io.emit('news', 'later')
  await heal()
  assert.deepEqual(reader.client.news, ['later'])
  assert.ok(warnings.includes('socket.io: a listener failed: a bug'))
})

test('disconnects its clients if the sender crashes before it has responded', async (t) => {
  const { sim, webs, cutOff } = await start(t, {}, {})
  const [reader, writer] = webs
  await cutOff(reader)
  writer.io.emit('news', 'lost')
  let isJumpSeen = false
  reader.node.cluster.subscribe('socket.io', () => {
    isJumpSeen = true
    writer.node.pause()
  })
  sim.heal()
  await sim.until(() => isJumpSeen)
  writer.node.kill()
  await sim.until(() => !reader.client.isConnected, '20s')
})

test('fetches nothing from a server whose tags leave this one out', async (t) => {
  const { sim, webs, losses } = await start(t, {}, { tags: { role: 'admin' } })
  const [outsider, admin] = webs
  admin.io.emit('news', 'for admins')
  assert.equal((await sim.settled(outsider.io.fetchSockets())).length, 2)
  await sim.advance('1s')
  assert.deepEqual(outsider.client.news, [])
  assert.equal(losses(), 0)
})
