/** A sender ends while a server is away, so that nothing can be fetched from it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { start } from './deployment.ts'
import { Client } from './web.ts'

/** Covers the wait for operations that are under way, and the pause between two rounds of reconnects. */
const SETTLED = '60s'

for (const fault of ['pause', 'cutOff'] as const)
  for (const end of ['a deploy', 'a crash'])
    test(`${fault} and ${end}: only the clients that have missed broadcasts reconnect, once`, async (t) => {
      const { sim, webs, add, stop, heal, ...faults } = await start(t, {}, {}, {}, {})
      const [first, second, sender, away] = webs
      await faults[fault](away)
      await sim.advance('2s')
      sender.io.emit('news', 'missed')
      await sim.advance('1s')
      if (end === 'a deploy') await stop(sender)
      else sender.node.kill()
      await heal()
      const successor = await add()
      await sim.until(() => !away.client.isConnected, '15s')
      const returned = new Client(away.io)
      await sim.advance(SETTLED)
      for (const client of [first.client, second.client, successor.client, returned])
        assert.ok(client.isConnected)
    })

test('finds the loss of an emitter that has started and ended during the pause', async (t) => {
  const { sim, webs, add, pause, stop, heal } = await start(t, {}, {})
  const [healthy, away] = webs
  await pause(away)
  const job = await add({ emitOnly: true })
  job.io.emit('news', 'export-ready')
  await stop(job)
  await heal()
  await sim.until(() => !away.client.isConnected, '15s')
  assert.deepEqual([healthy.client.isConnected, healthy.client.news], [true, ['export-ready']])
})

test('finds the loss if all other servers have been replaced during the pause', async (t) => {
  const { sim, webs, add, pause, stop, heal } = await start(t, {}, {})
  const [sender, away] = webs
  await pause(away)
  await sim.advance('2s')
  sender.io.emit('news', 'missed')
  const successor = await add()
  await stop(sender)
  away.node.resume()
  await sim.settled(away.node.cluster.join([successor.node.address]))
  await heal()
  await sim.until(() => !away.client.isConnected, '15s')
  assert.ok(successor.client.isConnected)
})

test('a crash and a deploy under traffic disconnect nobody without an absence', async (t) => {
  const { sim, webs, add, stop, losses } = await start(t, {}, {}, {}, {})
  const [first, second, crashing, deployed] = webs
  const senders = new Set(webs)
  sim.weather = { delay: [1, 50] }
  const timer = setInterval(() => senders.forEach(({ io }) => void io.emit('news', 'tick')), 50)
  await sim.advance('1s')
  senders.delete(crashing)
  crashing.node.kill()
  senders.add(await add())
  senders.delete(deployed)
  await stop(deployed)
  await add()
  clearInterval(timer)
  await sim.advance(SETTLED)
  assert.deepEqual([first.client.isConnected, second.client.isConnected, losses()], [true, true, 0])
})

test('a sender that was quiet during the absence disconnects nobody, nor does one from before a start', async (t) => {
  const { sim, webs, add, pause, stop, heal, losses } = await start(t, {}, {}, {})
  const [, sender, away] = webs
  sender.io.emit('news', 'early')
  await sim.advance('1s')
  await pause(away)
  await stop(sender)
  await add()
  await heal()
  await sim.advance(SETTLED)
  assert.equal(losses(), 0)
})

test('a sender whose tags leave a server out causes no loss there', async (t) => {
  const tags = { role: 'admin' }
  const { sim, webs, add, cutOff, heal, losses } = await start(t, {}, { tags })
  const [outsider, admin] = webs
  const emitter = await add({ tags, emitOnly: true })
  emitter.io.emit('news', 'for admins')
  await cutOff(outsider)
  await heal()
  await sim.advance(SETTLED)
  assert.deepEqual([admin.client.news, outsider.client.news, losses()], [['for admins'], [], 0])
})
