/** What remains when acknowledgements never come, and when a server closes while it waits for them. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Server } from 'socket.io'
import { eventually } from '../../support/eventually.ts'
import { blocksOf } from '../docs/pages.ts'
import { Deployment, TIMEOUT_MS, withoutRedis } from './local-servers.ts'

async function migrating(deployment: Deployment) {
  const recipe = blocksOf(join('docs', 'guide', 'socket-io.md')).find(({ code }) =>
    code.includes('function both('),
  )
  const { both } = await import(`data:text/javascript,${encodeURIComponent(recipe?.code ?? '')}`)
  const adapter = both(await (await deployment.member()).adapter(), await deployment.redisAdapter())
  return deployment.serve({ adapter })
}

for (const [name, start, skip] of [
  ['a server', (deployment: Deployment) => deployment.server(), false],
  ['a server that migrates from Redis', migrating, withoutRedis],
] as const)
  test(`${name} disconnects and refuses clients at io.close(), and completes its requests`, {
    skip,
  }, async (t) => {
    const deployment = new Deployment(t)
    const [closing, other] = [await start(deployment), await deployment.server()]
    closing.io.of('/second')
    const [ann, bob] = [await closing.client('ann'), await other.client('bob')]
    const asked = new Promise<(value: string) => void>((resolve) => bob.socket.on('confirm', resolve))
    const request = closing.io.to('bob').timeout(TIMEOUT_MS).emitWithAck('confirm')
    const respond = await asked
    const closed = closing.io.close()
    await eventually('Ann is disconnected', () => ann.socket.disconnected, { within: TIMEOUT_MS / 2 })
    for (const transport of ['websocket', 'polling'])
      await assert.rejects(closing.client('cay', { transports: [transport] }))
    respond('yes')
    assert.deepEqual(await request, ['yes'])
    await closed
  })

test('releases the callbacks of unanswered acknowledgements on every server', async (t) => {
  const servers = await new Deployment(t).pair('Folkmoot')
  const clients = await Promise.all(servers.map(({ client }, i) => client(`user-${i}`)))
  // That is where Socket.IO keeps them.
  const kept = (io: Server) =>
    [...io.of('/').sockets.values()].map((socket) => Reflect.get(socket, 'acks').size)
  const asked = clients.map(({ socket }) => new Promise<() => void>((resolve) => socket.on('slow', resolve)))
  const patient = servers[0].io.timeout(TIMEOUT_MS).emitWithAck('slow')
  await assert.rejects(servers[0].io.timeout(20).emitWithAck('unanswered'), /timed out/)
  servers[0].io.emit('news', 'end')
  for (const { received } of clients) await received()
  const isReleased = () => `${servers.map(({ io }) => kept(io))}` === '1,1'
  await eventually('only the patient request is kept', isReleased, { within: TIMEOUT_MS / 2 })
  for (const respond of await Promise.all(asked)) respond()
  assert.equal((await patient).length, 2)
})

for (const call of ['drain', 'leave', 'shutdown'] as const)
  test(`${call === 'shutdown' ? 'reports' : 'delivers'} a burst that waits for room at a ${call}`, async (t) => {
    const deployment = new Deployment(t)
    // The adapter then holds back what exceeds 2 MiB.
    const member = { messagingMemoryLimit: 32 * 2 ** 20 }
    const [ending, other] = [await deployment.server({}, 'current', member), await deployment.server()]
    const ann = await other.client('ann')
    for (let i = 0; i < 100; i++) ending.io.emit('news', 'x'.repeat(100_000))
    ending.io.emit('news', 'end')
    await ending.cluster[call]()
    await ending.cluster.shutdown()
    const isReported = deployment.warnings.some((text) => /discarded broadcasts of Socket.IO/.test(text))
    assert.equal(isReported, call === 'shutdown')
    if (!isReported) assert.equal((await ann.received()).length, 100)
  })
