/** Code of the first guides, beside a failing service and on the ports that the text names. */
import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { freshIp } from '../../support/networks/addresses.ts'
import { blockWith, textOf } from './pages.ts'

test('the first request handler returns a user, and never an error page', async (t) => {
  const users = createServer(({ url }, response) => {
    const isKnown = url === '/42'
    response
      .writeHead(isKnown ? 200 : 503)
      .end(JSON.stringify(isKnown ? { name: '민지' } : { error: 'loading' }))
  }).listen(0, '127.0.0.1')
  t.after(() => users.close().closeAllConnections())
  await once(users, 'listening')
  const code = blockWith('docs/guide/messaging.md', 'users.internal').replace(
    'users.internal',
    `127.0.0.1:${Object(users.address()).port}`,
  )
  const cluster = await tolerantMember(t, { nodeName: 'web', tags: { role: 'web' } })
  cluster.on('handler-failed', () => undefined)
  new Function('cluster', code.slice(0, code.indexOf('const member')))(cluster)

  const user = (id: string) => cluster.request('web', 'user', id, { timeout: 60_000 })
  assert.deepEqual((await user('42')).json(), { name: '민지' })
  await assert.rejects(user('43'), { reason: 'threw', message: /503/ })
})

test('a busy link moves to the port that "Getting started" says to open', async (t) => {
  const page = 'docs/guide/getting-started.md'
  const [, first, second] =
    /Open port (\d+) for UDP and TCP, and port (\d+) for TCP/.exec(textOf(page)) ?? assert.fail()
  const ip = freshIp()
  // The member gets an address of loopback, and none of the example's seeds.
  const Cluster = {
    create: (options: ClusterOptions) =>
      tolerantMember(t, { ...options, bind: ip, seeds: [], threads: 'one' }),
  }
  const start = new Function(
    'Cluster',
    `return (async () => { ${blockWith(page, 'directPort').replace(/^import.*/gm, '')}; return cluster })()`,
  )
  const member = await start(Cluster)
  assert.equal(addressOf(member), `${ip}:${first}`)

  member.subscribe('echo', () => '')
  const caller = await tolerantMember(t, { nodeName: 'caller', threads: 'one' })
  await caller.join([addressOf(member)])
  const ports = new Set<number | undefined>()
  const onDialed = (message: unknown) => {
    const { socket } = Object(message)
    socket.once('connect', () => ports.add(socket.remotePort))
  }
  subscribe('net.client.socket', onDialed)
  t.after(() => unsubscribe('net.client.socket', onDialed))
  const request = () => caller.request(member.localMember().name, 'echo', '', { timeout: 60_000 })
  await eventually('a direct connection', async () => {
    await Promise.all(Array.from({ length: 500 }, request))
    return ports.has(Number(second))
  })
})
