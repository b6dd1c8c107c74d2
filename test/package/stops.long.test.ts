/** Stops of services with real frameworks, and what their clients see. The programs are in `stop-programs/`. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { cpSync } from 'node:fs'
import { createServer } from 'node:http'
import { connect, createServer as createTcpServer } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { describe, type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { WebSocket, WebSocketServer } from 'ws'
import { blockWith } from '../integration/docs/pages.ts'
import { listen, portOf } from '../integration/system/server/local-service.ts'
import { takeName } from '../integration/system/server/name-conflict.ts'
import { StoppingProcess } from '../integration/system/server/stopping-process.ts'
import { eventually } from '../support/eventually.ts'
import { addressOf } from '../support/local.ts'
import { tolerantMember } from '../support/members.ts'
import { consumer, folderIn, nodeBinary, root, services, withoutRegistry } from './installations.ts'

const skip = await withoutRegistry()
const CLIENTS = ['graphql-sse', 'graphql-ws', 'trpc-sse', 'trpc-ws']

function fromGuide(page: string, pattern: RegExp, marker: string): string {
  return pattern.exec(blockWith(`docs/guide/${page}`, marker))?.[0] ?? assert.fail(`${page} has ${pattern}`)
}

const RESOLVER = fromGuide('recipes.md', /subscribe: async.*resolve: .*?,\n/s, 'buildSchema')
const IS_ENDLESS = fromGuide('graceful-shutdown.md', /isEndless: .*'/, 'isEndless')

async function programs(t: TestContext): Promise<(file: string, ...args: string[]) => StoppingProcess> {
  const folder = folderIn(t, await services())
  cpSync(join(await consumer(), 'node_modules'), join(folder, 'node_modules'), { recursive: true })
  cpSync(join(root, 'test', 'package', 'stop-programs'), folder, { recursive: true })
  // Some of the packages do not run on Node.js 20.
  const node = await nodeBinary('24')
  return (file, ...args) => new StoppingProcess(t, pathToFileURL(join(folder, file)), args, node)
}

/** A load balancer. It sends each connection to the port that `target` returns. */
async function balancer(t: TestContext, target: () => number): Promise<number> {
  const server = createTcpServer((client) => {
    t.after(() => client.destroy())
    pipeline(client, connect(target(), '127.0.0.1'), client, () => undefined)
  })
  t.after(() => server.close())
  await listen(server)
  return portOf(server)
}

describe('the subscriptions of GraphQL and tRPC move to another instance', { skip, concurrency: 2 }, () => {
  for (const [cause, isEndless, status] of [
    ['SIGTERM, with default options', '', 0],
    ['SIGTERM, with isEndless', IS_ENDLESS, 0],
    ['a lost name, with default options', '', 1],
  ] as const)
    test(`after ${cause}`, async (t) => {
      const start = await programs(t)
      const [first, second] = [0, 1].map(() => start('subscriptions.mjs', RESOLVER, isEndless))
      let port = await first.port()
      const nextPort = await second.port()
      const clients = start('subscribers.mjs', String(await balancer(t, () => port)))
      const receiveFrom = async ({ child }: StoppingProcess) => {
        for (const name of CLIENTS) await clients.printed(new RegExp(`${name} from ${child.pid}\n|has ended`))
      }
      await receiveFrom(first)
      port = nextPort
      if (status === 0) first.child.kill('SIGTERM')
      else await takeName(t, 'web', await first.printed(/^member (\S+)\n/m))
      assert.equal(await first.exited(), status)
      await receiveFrom(second)
      assert.deepEqual(clients.stdout.match(/.* has ended.*/g) ?? [], [])
      if (isEndless !== '') assert.doesNotMatch(first.stderr, /deadline/)
    })
})

/** Starts a service of `frameworks.mjs` with a running job. */
async function withJob(t: TestContext, framework: string, upstream = 0) {
  const caller = await tolerantMember(t, { nodeName: 'caller', threads: 'one' })
  const service = (await programs(t))('frameworks.mjs', framework, addressOf(caller), String(upstream))
  const url = `http://127.0.0.1:${await service.port()}`
  await caller.waitFor({ name: 'web' }, 1)
  const job = caller.request('web', 'job', '', { timeout: 120_000 }).then(
    (reply) => reply.text(),
    (error) => error.reason,
  )
  await service.printed(/the job runs/)
  const finishesWith = async (status: number | string) => {
    service.child.kill('SIGUSR2')
    assert.equal(await job, 'done')
    assert.equal(await service.exited(), status)
    await eventually('the departure', () => ['left', 'failed'].includes(caller.member('web')?.status ?? ''))
    assert.equal(caller.member('web')?.status, 'left')
    assert.doesNotMatch(service.stderr, /folkmoot/i)
  }
  return { service, url, finishesWith }
}

describe('a service finishes its job, leaves and exits', { skip, concurrency: 2 }, () => {
  for (const framework of ['Apollo', 'NestJS'])
    test(`although ${framework} sends a second SIGTERM`, async (t) => {
      const { service, finishesWith } = await withJob(t, framework)
      service.child.kill('SIGTERM')
      await service.printed(/sending SIGTERM/)
      await finishesWith('SIGTERM')
    })

  test('with the setting for Apollo, which serves queries during closeDelay', async (t) => {
    const { service, url, finishesWith } = await withJob(t, 'Apollo without its handler')
    const query = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: '{"query":"{ok}"}',
    }
    service.child.kill('SIGTERM')
    await assert.rejects(async () => {
      for (;;) assert.deepEqual(await (await fetch(url, query)).json(), { data: { ok: true } })
    }, /fetch failed/)
    await finishesWith(0)
  })

  test('with the setting for Hocuspocus', async (t) => {
    const { service, url, finishesWith } = await withJob(t, 'Hocuspocus without its handler')
    const socket = new WebSocket(url)
    t.after(() => socket.terminate())
    await once(socket, 'open')
    service.child.kill('SIGTERM')
    await once(socket, 'close')
    await finishesWith(0)
  })

  test('after http-proxy-middleware has passed on a WebSocket and an endless response', async (t) => {
    const upstream = createServer((_, response) => response.write('data: 안녕\n\n'))
    new WebSocketServer({ server: upstream }).on('connection', (socket) => {
      socket.on('error', () => undefined).on('message', (data) => socket.send(data))
    })
    t.after(() => upstream.close().closeAllConnections())
    await listen(upstream)
    const { service, url, finishesWith } = await withJob(t, 'http-proxy-middleware', portOf(upstream))
    const socket = new WebSocket(url).on('error', () => undefined).on('message', () => socket.send('again'))
    t.after(() => socket.terminate())
    await once(socket, 'open')
    const events = await fetch(`${url}/events`)
    socket.send('first')
    service.child.kill('SIGTERM')
    await assert.rejects(events.text(), { message: 'terminated' })
    await finishesWith(0)
  })
})
