/** `create()` with seeds, in real processes. `simulator/create.test.ts` has its timing. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import Fastify from 'fastify'
import type { ClusterOptions } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { plant } from '../../../support/faults/faults.ts'
import { addressOf, folderOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'
import { outputOf, startScript } from './scripts.ts'

const OURS = { encryptionKeys: ['AAECAwQFBgcICQoLDA0ODw=='] }
const THEIRS = { encryptionKeys: ['Dw4NDAsKCQgHBgUEAwIBAA=='] }
const tags = { role: 'web' }
const logger = { debug() {}, info() {}, warn() {}, error() {} }

const run = (t: TestContext, name: string, options: ClusterOptions) => outputOf(startScript(t, name, options))
const member = (t: TestContext, options: ClusterOptions = {}) =>
  tolerantMember(t, { nodeName: 'seed', logger, ...options })

/** A seed that is no member. */
async function port(t: TestContext, onSocket: (socket: Socket) => void): Promise<string> {
  const ip = freshIp()
  const server = createServer((socket) => {
    t.after(() => socket.destroy())
    onSocket(socket.on('error', () => undefined))
  })
  t.after(() => void server.close())
  await once(server.listen(7946, ip), 'listening')
  return `${ip}:7946`
}

test('a message that is published right after create() arrives', async (t) => {
  const seed = await member(t)
  let received = 0
  seed.subscribe('news', () => void received++)
  assert.equal(await run(t, 'publish and drain', { seeds: [addressOf(seed)] }), 'done')
  assert.equal(received, 1)
})

test('so does one of a member that has only a snapshot, or only rejoin.seeds', async (t) => {
  const seed = await member(t)
  let received = 0
  seed.subscribe('news', () => void received++)
  const stored = { snapshotPath: join(folderOf(t, 'snapshot-'), 'snapshot'), rejoinAfterLeave: true }
  const seeds = [addressOf(seed)]
  for (const [i, options] of [{ ...stored, seeds }, stored, { rejoin: { seeds } }].entries()) {
    assert.equal(await run(t, 'publish and drain', options), 'done')
    assert.equal(received, i + 1)
  }
})

test('with only rejoin.seeds, a taken name is left to the vote', async (t) => {
  const seeds = [addressOf(await member(t))]
  await member(t, { nodeName: 'web', seeds })
  await assert.doesNotReject(member(t, { nodeName: 'web', rejoin: { seeds } }))
})

test('requestOwner() right after create() calls the owners that the others compute', async (t) => {
  const seed = await member(t, { tags })
  seed.subscribe('cart', () => '')
  const owners = seed
    .waitFor({ tags }, 2)
    .then(() => Array.from({ length: 60 }, (_, i) => seed.owner(`user-${i}`, { tags })?.name))
  const called = await run(t, 'call the owners', { tags, seeds: [addressOf(seed)] })
  assert.match(called, /seed/)
  assert.deepEqual(called.split(','), await owners)
})

test('the first join emits owners-changed after create()', async (t) => {
  const seed = await member(t)
  assert.equal(await run(t, 'wait for new owners', { seeds: [addressOf(seed)] }), '2')
})

test('rejects if the name is taken, also while a seed is down, and leaves nothing running', async (t) => {
  const seed = await member(t)
  await member(t, { nodeName: 'script', seeds: [addressOf(seed)] })
  const seeds = [addressOf(seed), `${freshIp()}:7946`]
  assert.equal(await run(t, 'connect', { seeds }), 'ERR_JOIN_REFUSED name')
  assert.equal(seed.member('script')?.status, 'alive')
})

test('rejects if the name is taken, also while a seed function fails', async (t) => {
  const seeds = [addressOf(await member(t)), () => Promise.reject(new Error('no list'))]
  await assert.rejects(member(t, { seeds }), { code: 'ERR_JOIN_REFUSED', reason: 'name' })
})

test('rejects if all other seeds refuse, and leaves nothing running', async (t) => {
  const bind = `${freshIp()}:7946`
  const seeds = [bind, addressOf(await member(t, THEIRS))]
  assert.equal(await run(t, 'connect', { ...OURS, bind, seeds }), 'ERR_JOIN_REFUSED key')
})

test('the port is free again when create() rejects', async (t) => {
  const options = { nodeName: 'web', bind: `${freshIp()}:7946`, seeds: [addressOf(await member(t, THEIRS))] }
  await assert.rejects(member(t, { ...options, ...OURS }), { code: 'ERR_JOIN_REFUSED' })
  assert.equal((await member(t, { ...options, ...THEIRS })).connection, 'joined')
})

test('a service starts although one of its seeds belongs to another cluster', async (t) => {
  const binds = [1, 2].map(() => `${freshIp()}:7946`)
  const seeds = [...binds, addressOf(await member(t, THEIRS))]
  const first = await member(t, { ...OURS, nodeName: 'first', bind: binds[0], seeds })
  assert.equal(first.connection, 'joining')
  await assert.rejects(first.waitForJoin(), { code: 'ERR_JOIN_REFUSED', reason: 'key' })
  assert.equal(await run(t, 'connect', { ...OURS, bind: binds[1], seeds }), 'joined')
})

test('a service starts although its only seed is a balancer without a backend', async (t) => {
  const balancer = await port(t, (socket) => socket.once('data', () => socket.end()))
  assert.equal(await run(t, 'connect', { seeds: [balancer] }), 'joining')
})

test('a seed function that hangs does not fail the start of Fastify', async (t) => {
  const app = Fastify()
  t.after(() => app.close())
  let hasStarted = false
  app.register(async () => {
    await member(t, { seeds: [() => new Promise(() => undefined)] })
    hasStarted = true
  })
  await app.ready()
  assert.ok(hasStarted)
})

test('a request that arrives beside a silent seed waits for the handler', async (t) => {
  const seed = await member(t)
  const seeds = [await port(t, () => undefined), addressOf(seed)]
  const reply = seed.waitFor({}, 2).then(() => seed.request('web', 'ping', '', { timeout: 60_000 }))
  const web = await member(t, { nodeName: 'web', seeds })
  web.subscribe('ping', () => 'pong')
  assert.equal((await reply).text(), 'pong')
})

test('a crash of the actors during the wait does not fail create()', async (t) => {
  const seed = await member(t)
  const faults = plant('web')
  let dials = 0
  const silent = await port(t, () => {
    if (++dials === 1) void seed.waitFor({}, 2).then(() => faults.inject('gossip', 'throw'))
  })
  const web = await member(t, { nodeName: 'web', seeds: [silent, addressOf(seed)] })
  await once(web, 'restarted')
  assert.equal(await web.waitForJoin(), 'joined')
})

for (const [title, keys, expected] of [
  ['has joined', OURS, 'joined'],
  ['is refused', THEIRS, 'ERR_JOIN_REFUSED key'],
] as const)
  test(`each process of a share ${title}`, async (t) => {
    const seeds = [addressOf(await member(t, OURS))]
    const options = { ...keys, bind: `${freshIp()}:7946`, share: folderOf(t, 's-'), seeds }
    const outputs = await Promise.all([1, 2, 3].map(() => run(t, 'connect', options)))
    assert.deepEqual(outputs, [expected, expected, expected])
  })

test('an agent with -retry-join keeps trying after a refusal', async (t) => {
  const bind = `${freshIp()}:7946`
  const foreign = await member(t, { ...THEIRS, bind })
  const flags = [`-retry-join=${bind}`, '-retry-interval=1s', `-encrypt=${OURS.encryptionKeys[0]}`]
  const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'agent', flags })
  await agent.prints('retrying')
  await foreign.shutdown()
  const seed = await member(t, { ...OURS, bind })
  await eventually('the agent joins', () => seed.member('agent')?.status === 'alive')
})
