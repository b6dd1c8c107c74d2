/** The programs that users copy exit when they must, whatever their clients do. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ClusterOptions } from 'folkmoot'
import { addressOf } from '../../../support/local.ts'
import { startLocal } from '../../workers/share/local-members.ts'
import { blocksOf } from '../pages.ts'
import { skip } from './instances.ts'
import { FOLKMOOT_KEY, importOf, onLoopback, recipe, start } from './programs.ts'

const EXAMPLES = ['server.mjs', 'cache.mjs', 'rooms.mjs', 'auction.mjs', 'job.mjs']
const RECIPES = ['fastify.mjs', 'nest.mts', 'service.mjs']
/** A late response to a ping moves no name, and the next push/pull shows the conflict again. */
const STEADFAST = { deadNodeReclaimTime: 0, pushPullInterval: 1_000 }

/** Starts the program as the member `web`, and a member that it joins. */
async function joined(t: TestContext, file: string, addition = '') {
  const label = ['server.mjs', 'fastify.mjs'].includes(file) ? 'web.production' : undefined
  const options: ClusterOptions = { label, encryptionKeys: [FOLKMOOT_KEY] }
  const member = (nodeName: string) => startLocal(t, { nodeName, ...STEADFAST, ...options })
  const [peer, { url, env }] = [await member('peer'), await onLoopback()]
  const SEEDS = addressOf(peer)
  const variables = { ...env, NAME: 'web', CLUSTER_PORT: '0', SEEDS, ENVIRONMENT: 'production', FOLKMOOT_KEY }
  const code = EXAMPLES.includes(file) ? importOf(file) : recipe(file)
  const program = start(t, `${code}\n${addition}`, { args: ['web', SEEDS], env: variables })
  const printed = await program.prints(/web is ready|(http:\/\/|^)127\.0\.0\.1:\d+(?=\n)/)
  const [web] = await peer.waitFor({ name: 'web', ready: true }, 1)
  const served = web.tags.http
    ? `http://127.0.0.1:${web.tags.http}`
    : printed.startsWith('http')
      ? printed
      : url
  return { program, peer, member, web, url: new URL(served) }
}

describe('exits after its drain although clients are silent', { skip, concurrency: 2 }, () => {
  for (const file of [...EXAMPLES, ...RECIPES].filter((file) => file !== 'job.mjs'))
    test(file, async (t) => {
      const { program, peer, url } = await joined(t, file)
      for (const text of ['', 'GET / HTTP/1.1\r\n']) {
        const socket = connect(Number(url.port), url.hostname).on('error', () => undefined)
        t.after(() => socket.destroy())
        await once(socket.resume(), 'connect')
        socket.write(text)
      }
      // The server has accepted the earlier connections when it responds.
      assert.ok((await fetch(url)).status < 500)
      program.child.kill('SIGTERM')
      await program.exits(0)
      await peer.waitFor({ name: 'web', status: 'left' }, 1)
    })
})

/**
 * Holds back the response to a request until the server has begun to close, and makes it larger than the
 * buffers of the kernel. The server keeps connections alive for as long as Fastify does.
 */
const LATE_RESPONSE_BYTES = 2 ** 24
const LATE_RESPONSE = `
  import { subscribe as onHttp } from 'node:diagnostics_channel'
  onHttp('http.server.request.start', ({ response, server }) => {
    server.keepAliveTimeout = 72_000
    const { end, writeHead } = response
    response.writeHead = () => response
    response.end = () => {
      response.removeHeader('content-length')
      writeHead.call(response, 200, { 'content-length': ${LATE_RESPONSE_BYTES} })
      console.log('the request is under way')
      const timer = setInterval(() => {
        if (server.listening) return
        clearInterval(timer)
        // The first turns of close() are over.
        setTimeout(() => end.call(response, Buffer.alloc(${LATE_RESPONSE_BYTES})), 200)
      }, 10)
    }
  })
  console.log('responses are late')`

describe('finishes its drain although a client keeps its connection', { skip, concurrency: 2 }, () => {
  for (const file of [...EXAMPLES, ...RECIPES].filter((file) => file !== 'job.mjs'))
    test(file, async (t) => {
      const { program, url } = await joined(t, file, LATE_RESPONSE)
      await program.prints(/responses are late/)
      const socket = connect(Number(url.port), url.hostname)
      t.after(() => socket.destroy())
      socket.write('GET / HTTP/1.1\r\nhost: web\r\n\r\n')
      await program.prints(/the request is under way/)
      program.child.kill('SIGTERM')
      // A slow client must get its whole response, which closeIdleConnections() would cut off.
      for await (const _chunk of socket) await sleep(5)
      assert.ok(socket.bytesRead > LATE_RESPONSE_BYTES, `${socket.bytesRead} bytes`)
      await program.exits(0)
      assert.doesNotMatch(program.output(), /drain: /)
    })
})

describe('closes a silent WebSocket before it leaves', { skip, concurrency: 2 }, () => {
  const snippet = blocksOf('docs/guide/socket-io.md').find(({ code }) => code.includes('handleSignals('))
  const programs = {
    'chat.mjs': importOf('chat.mjs'),
    'socket-io.md': `import { Cluster } from 'folkmoot'
      const { HOST, PORT, SEEDS } = process.env
      const cluster = await Cluster.create({ nodeName: 'web', bind: HOST + ':0', seeds: [SEEDS], tags: { role: 'web' } })
      ${snippet?.code.replace('new Server(3000,', "new Server((await import('node:http')).createServer().listen(PORT, HOST),")}
      console.log('web is ready')`,
  }
  for (const [name, code] of Object.entries(programs))
    test(name, async (t) => {
      const [peer, { env }] = [await startLocal(t, { nodeName: 'peer' }), await onLoopback()]
      const program = start(t, code, {
        env: { ...env, NAME: 'web', CLUSTER_PORT: '0', SEEDS: addressOf(peer) },
      })
      await program.prints(/web is ready/)
      await peer.waitFor({ name: 'web' }, 1)
      const socket = connect(Number(env.PORT), env.HOST).on('error', () => undefined)
      t.after(() => socket.destroy())
      const headers = [
        'host: web',
        'connection: upgrade',
        'upgrade: websocket',
        'sec-websocket-version: 13',
        `sec-websocket-key: ${Buffer.alloc(16).toString('base64')}`,
      ]
      socket.write(`GET /socket.io/?EIO=4&transport=websocket HTTP/1.1\r\n${headers.join('\r\n')}\r\n\r\n`)
      assert.match(String(await once(socket, 'data')), /^HTTP\/1.1 101/)
      socket.resume()
      program.child.kill('SIGTERM')
      await peer.waitFor({ name: 'web', status: 'left' }, 1)
      assert.ok(socket.readableEnded || socket.destroyed)
      await program.exits(0)
    })
})

describe('exits with 1 when its member has lost its name', { skip, concurrency: 2 }, () => {
  for (const file of [...EXAMPLES, ...RECIPES])
    test(file, async (t) => {
      const { program, peer, member, web } = await joined(t, file)
      await peer.leave()
      const [rival, ...voters] = await Promise.all(['web', 'b', 'c'].map(member))
      for (const voter of voters) await voter.join([addressOf(rival)])
      await rival.waitFor({ status: 'alive' }, 3)
      voters[0].join([`${web.address}:${web.port}`]).catch(() => undefined)
      await program.exits(1)
    })
})
