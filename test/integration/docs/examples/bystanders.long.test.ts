/** A short run of each example beside the bystanders. The stage `release` adds restarts and crashes. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { describe, test } from 'node:test'
import { health } from 'folkmoot/dashboard'
import { presence } from 'folkmoot/presence'
import { createAdapter } from 'folkmoot/socket.io'
import { Server } from 'socket.io'
import { eventually } from '../../../support/eventually.ts'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { startBystanders } from './bystanders.ts'
import { ChatClient } from './chat-room.ts'
import { http, skip, startInstances } from './instances.ts'
import { onLoopback, startProduction } from './programs.ts'

const KEYS = Array.from({ length: 60 }, (_, i) => `key-${i}`)

describe('beside an agent, a worker and another service', { skip }, () => {
  test('the production example answers every request', { skip: WITHOUT_POSTGRES }, async (t) => {
    const [{ url }] = await startProduction(t, 2)
    const failures: string[] = []
    for (const key of KEYS) await http('GET', `${url}/users/${key}`).catch((error) => failures.push(error))
    assert.equal(failures.length, 0, `${failures.length} of ${KEYS.length} failed: ${failures[0]}`)
    await http('GET', `${url}/readyz`)
  })

  test('rooms are created, and keep their state through a drain', async (t) => {
    const [staying, leaving] = await startInstances(t, 'rooms', { count: 2 })
    const send = (method: string) =>
      Promise.all(KEYS.map(async (key) => JSON.parse(await http(method, `${staying.url}/${key}?text=hi`))))
    assert.ok((await send('POST')).some(({ holder }) => holder === leaving.name))
    await leaving.stop()
    for (const room of await send('GET')) assert.deepEqual(room, { holder: staying.name, messages: ['hi'] })
    await staying.stop()
    assert.doesNotMatch(staying.output, /deadline/, 'the last instance waits for no bystander')
  })

  test('the cache reads each key once', async (t) => {
    const [cache] = await startInstances(t, 'cache', { count: 1 })
    const reads = () => cache.output.match(/reads key-/g)?.length
    let round = 0
    // The joins of the bystanders can still clear the cache.
    await eventually('a round without a read', async () => {
      const before = reads()
      const marker = `marker-${round++}`
      for (const key of [...KEYS.slice(0, 10), marker]) await http('GET', `${cache.url}/${key}`)
      await eventually('the log of the round', () => cache.output.includes(`reads ${marker}\n`))
      return reads() === before
    })
  })

  test('the job keeps running', async (t) => {
    const [job] = await startInstances(t, 'job', { count: 1, env: { PERIOD_MS: '250' } })
    const runs = () => job.output.split('runs the job').length
    const before = runs()
    await eventually('three more runs', () => runs() >= before + 3)
  })

  test('the chat lists its users, and delivers their messages', async (t) => {
    const instances = await startInstances(t, 'chat', { count: 2 })
    const clients = instances.map(({ url, name }) => new ChatClient(url, name))
    for (const client of clients) t.after(() => client.close())
    await eventually('both users', () => clients.every(({ online }) => online.length === 2))
    await clients[0].send('hello')
    await eventually('the message', () => clients[1].received.includes('hello'))
  })

  test('presence, Socket.IO and the health checks work', async (t) => {
    const tags = { role: 'web' }
    const one = await tolerantMember(t, { nodeName: 'one', tags, ready: false })
    await startBystanders(t, addressOf(one))

    const { url, env } = await onLoopback()
    const server = createServer(health(one)).listen(Number(env.PORT), env.HOST)
    t.after(() => server.close().closeAllConnections())
    await once(server, 'listening')
    const ready = one.waitFor({ tags }, 2).then(() => one.setReady())
    await http('GET', `${url}/healthz`)
    assert.equal((await fetch(`${url}/readyz`)).status, 503, 'no bystander counts as the second instance')
    const two = await tolerantMember(t, { nodeName: 'two', tags, seeds: [addressOf(one)] })
    await ready
    await http('GET', `${url}/readyz`)

    for (const [topic, options] of Object.entries({ filtered: { tags }, unfiltered: {} })) {
      const here = await presence(one, topic, options)
      here.add('ann', null)
      const there = await presence(two, topic, options)
      await eventually(`the ${topic} entry`, () => there.count('ann') === 1)
      await eventually(`a complete ${topic} presence`, () => there.unreachable.length === 0)

      const servers: Server[] = []
      for (const member of [one, two]) {
        const adapter = await createAdapter(member, { ...options, topic, requestsTimeout: 60_000 })
        const io = new Server(createServer(), { adapter })
        io.on('who', (respond) => respond(member.localMember().name))
        servers.push(io)
      }
      assert.deepEqual(await servers[1].serverSideEmitWithAck('who'), ['one'], topic)
      await Promise.all(servers.map((io) => io.close()))
    }
  })
})
