/** What the operations of a pause or a partition do to clients when they run afterwards. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { start } from './deployment.ts'
import { Client } from './web.ts'

test('a host that returns after 3 minutes makes only the clients of its room reconnect', async (t) => {
  const { sim, webs, cutOff, heal } = await start(t, {}, {}, {})
  const [away, ...healthy] = webs
  const players = healthy.map(({ io }) => new Client(io, 'game'))
  const guest = new Client(healthy[0].io, 'lobby')
  await cutOff(away)
  away.io.to('lobby').emit('news', 'Ann has left')
  await sim.advance('3m')
  away.io.emit('news', 'recent')
  await heal()
  for (const player of players) assert.deepEqual([player.isConnected, player.news], [true, ['recent']])
  assert.deepEqual([guest.isConnected, guest.isDismissed, guest.news], [false, false, []])
})

for (const fault of ['pause', 'cutOff'] as const) {
  test(`${fault}: a later client reads no older message, and an earlier one reads all`, async (t) => {
    const { sim, webs, heal, ...faults } = await start(t, {}, {}, {})
    const [writer, , away] = webs
    const earlier = new Client(away.io, '방')
    await sim.advance('1s')
    await faults[fault](away)
    await sim.advance('2s')
    writer.io.to('방').emit('news', '비밀')
    writer.io.in('방').socketsJoin('admins')
    await sim.advance('3s')
    away.node.resume()
    // Applications that move a client to another room often take it out of its own room too.
    away.io.on('connection', (socket) => socket.leave(socket.id))
    const later = new Client(away.io, '방')
    await heal()
    writer.io.to('admins').emit('news', 'for admins')
    writer.io.to('방').emit('news', 'new')
    await sim.advance('1s')
    assert.deepEqual(earlier.news, ['비밀', 'for admins', 'new'])
    assert.deepEqual([later.isConnected, later.news], [true, ['new']])
  })

  test(`${fault}: an older removal makes a later client reconnect, and does not end its session`, async (t) => {
    const { sim, webs, heal, ...faults } = await start(t, {}, {}, {})
    const [admin, , away] = webs
    const earlier = new Client(away.io, 'user:1')
    await sim.advance('1s')
    await faults[fault](away)
    await sim.advance('2s')
    admin.io.in('user:1').disconnectSockets()
    admin.io.in('user:2').socketsLeave('team')
    admin.io.to('team').emit('news', 'secret')
    await sim.advance('3s')
    away.node.resume()
    const later = [new Client(away.io, 'user:1'), new Client(away.io, 'user:2', 'team')]
    await heal()
    assert.ok(earlier.isDismissed)
    for (const { isConnected, isDismissed, news } of later)
      assert.deepEqual(
        { isConnected, isDismissed, news },
        { isConnected: false, isDismissed: false, news: [] },
      )
  })

  test(`${fault}: a user reads nothing that one server writes after another has removed her`, async (t) => {
    const { sim, webs, heal, ...faults } = await start(t, {}, {}, {})
    const away = webs[2]
    const users = [0, 1].map((i) => new Client(away.io, `user:${i}`))
    await sim.advance('1s')
    await faults[fault](away)
    await sim.advance('2s')
    const steps = [
      (i: number) => webs[1 - i].io.in(`user:${i}`).socketsJoin(`team:${i}`),
      (i: number) => webs[i].io.to(`team:${i}`).emit('news', 'welcome'),
      (i: number) => webs[i].io.in(`user:${i}`).socketsLeave(`team:${i}`),
      (i: number) => webs[1 - i].io.to(`team:${i}`).emit('news', 'secret'),
    ]
    for (const step of steps) {
      for (const i of [0, 1]) step(i)
      await sim.advance('1s')
    }
    await heal()
    webs[0].io.to(['team:0', 'team:1']).emit('news', 'later secret')
    await sim.advance('1s')
    for (const user of users) assert.deepEqual([user.isConnected, user.news], [true, ['welcome']])
  })
}

test('a fetched join does not undo a later leave, and concerns no other user of that room', async (t) => {
  const { sim, webs, cutOff, heal } = await start(t, {}, {})
  const [other, away] = webs
  const [ann, bob] = [new Client(away.io, 'ann'), new Client(away.io, 'bob')]
  await cutOff(away)
  other.io.in(['ann', 'bob']).socketsJoin('team')
  await sim.advance('2s')
  away.io.in('ann').socketsLeave('team')
  await heal()
  other.io.to('team').emit('news', 'secret')
  await sim.advance('1s')
  assert.deepEqual([ann.isConnected, ann.news], [false, []])
  assert.deepEqual([bob.isConnected, bob.news], [true, ['secret']])
})

test('a join that has waited in a socket does not overtake the later leave of its sender', async (t) => {
  const { sim, webs, pause, heal } = await start(t, {}, {}, {})
  const [admin, , away] = webs
  const ann = new Client(away.io, 'ann')
  await sim.advance('1s')
  const failure = pause(away)
  admin.io.in('ann').socketsJoin('team')
  await failure
  await sim.advance('2s')
  admin.io.in('ann').socketsLeave('team')
  await sim.advance('2s')
  await heal()
  admin.io.to('team').emit('news', 'secret')
  await sim.advance('1s')
  assert.deepEqual([ann.isConnected, ann.news], [true, []])
})

test('an earlier client misses nothing if the clock has stood still in a pause', async (t) => {
  const { sim, webs, pause, heal } = await start(t, {}, {}, {})
  const [writer, , away] = webs
  const pausedAt = sim.now
  await pause(away)
  await sim.advance('2s')
  writer.io.emit('news', 'kept')
  await sim.advance('20s')
  away.node.jumpClock(pausedAt - sim.now)
  await heal()
  assert.deepEqual([away.client.isConnected, away.client.news], [true, ['kept']])
})
