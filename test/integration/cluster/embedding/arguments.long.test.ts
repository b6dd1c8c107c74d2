/**
 * Arguments belong to the caller: once a call has returned, the package does not read them again.
 * Each row lends its arguments to a call, and then uses what the call has set up.
 */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Cluster, handleSignals, type Message, type StandardSchema, typed } from 'folkmoot'
import { serveAgent } from 'folkmoot/agent'
import { connect } from 'folkmoot/client'
import { consul, consulPool } from 'folkmoot/consul'
import { dashboard, health } from 'folkmoot/dashboard'
import { etcd } from 'folkmoot/etcd'
import { objects } from 'folkmoot/objects'
import { registerTracing } from 'folkmoot/opentelemetry'
import { postgres } from 'folkmoot/postgres'
import { presence } from 'folkmoot/presence'
import { simulate } from 'folkmoot/simulator'
import { createAdapter } from 'folkmoot/socket.io'
import pg from 'pg'
import { ConsulModel } from '../../../simulator/stores/consul-model.ts'
import { checkout } from '../../../support/checkout.ts'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, LOAD_TOLERANT } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { EtcdServer } from '../../../support/servers/etcd-server.ts'
import { keptLog, standIn } from '../../../support/servers/fake-store.ts'
import { PostgresServer, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { without } from '../../../support/servers/programs.ts'
import { Deployment } from '../../socket-io/local-servers.ts'

/** Returns the value for one call. After that call, its bytes become zeros and each read of it is noted. */
type Lend = <Value>(value: Value) => Value

function lender(lateReads: string[]): Lend {
  function lend<Value>(value: Value): Value
  function lend(root: unknown): unknown {
    let hasReturned = false
    // This runs before anything that the call awaits.
    queueMicrotask(() => {
      hasReturned = true
    })
    const watch = (value: unknown, path: string): unknown => {
      if (value instanceof Uint8Array) queueMicrotask(() => value.fill(0))
      const isList = Array.isArray(value)
      if (!isList && (!(value instanceof Object) || value.constructor !== Object)) return value
      const entries = Object.entries(value).map(([key, inner]) => [key, watch(inner, `${path}.${key}`)])
      const note = (what: string | symbol) => hasReturned && lateReads.push(`${path}.${String(what)}`)
      return new Proxy(Object.assign(isList ? [] : {}, Object.fromEntries(entries)), {
        get(target, key) {
          note(key)
          return Reflect.get(target, key)
        },
        ownKeys(target) {
          note('(keys)')
          return Reflect.ownKeys(target)
        },
      })
    }
    return watch(root, 'argument')
  }
  return lend
}

type Row = (lend: Lend, t: TestContext) => Promise<unknown>

const TAGS = { role: 'web' }
const bytesOf = (text: string) => Buffer.from(text)
const member = (t: TestContext, nodeName = 'one') => tolerantMember(t, { nodeName, tags: TAGS })
const handlers = new URL('../../../support/programs/handlers.js', import.meta.url)
/** It copies its input at once, and responds later. */
const SLOW_SCHEMA: StandardSchema = {
  '~standard': { version: 1, vendor: 'test', validate: async (value) => ({ value: { ...Object(value) } }) },
}

/** A member that answers queries and requests with their payload, and lists what it has received. */
async function echoing(t: TestContext) {
  const cluster = await member(t)
  const received: string[] = []
  cluster.on('user-event', (event) => received.push(event.text()))
  cluster.on('query', (query) => query.respond(query.payload))
  cluster.subscribe('topic', (message) => received.push(message.text()) && message.payload)
  return { cluster, first: () => eventually('it has received something', () => received.at(0), { every: 5 }) }
}

async function clientOf(t: TestContext, cluster: Cluster, lend: Lend) {
  const agent = await serveAgent(cluster, lend({ address: '127.0.0.1:0', token: 'secret' }))
  t.after(() => agent.close())
  const client = await connect(agent.address, lend({ token: 'secret', timeout: 60_000 }))
  t.after(() => client.shutdown())
  return client
}

/** Three writes that wait for each other. */
function writeThrice(lend: Lend) {
  return ({ write }: { write(changes: Record<string, string>): Promise<void> }) =>
    Promise.all(['1', '2', '3'].map((row) => write(lend({ row }))))
}

async function consulUrl(t: TestContext): Promise<string> {
  const model = new ConsulModel(() => 0)
  return standIn(t, (asked) =>
    model.answer({ ...asked, method: asked.method === 'GET' ? 'GET' : 'PUT', timeout: 0 }, 0),
  )
}

/** Nothing speaks TLS at this address, so each connection reads the certificates and then fails. */
async function brokenTlsUrl(t: TestContext): Promise<string> {
  return (await standIn(t, () => 'cut')).replace('http:', 'https:')
}

const ROWS: Record<string, Record<string, Row>> = {
  folkmoot: {
    async 'Cluster.create()'(lend, t) {
      const seed = addressOf(await member(t))
      const cluster = await Cluster.create(
        lend({
          ...LOAD_TOLERANT,
          nodeName: 'two',
          bind: '127.0.0.1:0',
          threads: 'none',
          tags: TAGS,
          fixedTags: { zone: 'a' },
          seeds: [async () => [seed]],
          confirmedBy: { tags: TAGS },
          admit: { tags: { role: ['web'] } },
          reapRules: [{ tags: TAGS, after: 1_000 }],
          metricLabels: { zone: 'a' },
        }),
      )
      t.after(() => cluster.shutdown())
      await cluster.waitForJoin(lend({}))
      await cluster.metrics()
    },
    async 'join() and waitFor()'(lend, t) {
      const [one, two] = [await member(t), await member(t, 'two')]
      const both = one.waitFor(lend({ tags: TAGS }), 2, lend({}))
      await two.join(lend([addressOf(one), async () => [addressOf(one)]]), lend({ ignoreOldEvents: true }))
      await both
    },
    async 'userEvent() and events()'(lend, t) {
      const { cluster, first } = await echoing(t)
      const events = cluster.events(lend({ types: ['user-event'], buffer: 8 }))
      await cluster.userEvent('event', lend(bytesOf('sent')), lend({ coalesce: false }))
      await events.next()
      assert.equal(await first(), 'sent')
    },
    async 'query(), respond() and handle()'(lend, t) {
      const cluster = await member(t)
      cluster.on('query', (query) => query.name === 'own' && query.respond(lend(Buffer.from(query.payload))))
      cluster.handle('query', 'handled', lend({ module: handlers }))
      for (const name of ['own', 'handled']) {
        const query = cluster.query(
          name,
          lend(bytesOf('sent')),
          lend({ nodes: ['one'], tags: TAGS, timeout: 60_000 }),
        )
        const { value } = await query.responses().next()
        assert.match(value?.text() ?? '', /sent/)
      }
    },
    async 'publish(), subscribe(), messages() and subscribers()'(lend, t) {
      const { cluster, first } = await echoing(t)
      cluster.subscribe('topic', () => undefined, lend({ prefix: 'a', concurrency: 1 }))
      const messages = cluster.messages('topic', lend({ subject: 'ab', buffer: 8 }))
      cluster.on('subscribers-changed', () => undefined)
      await cluster.subscribers('topic', lend({ tags: TAGS }))
      await cluster.publish(
        'topic',
        lend(bytesOf('sent')),
        lend({ tags: TAGS, subject: 'ab', headers: { a: '1' } }),
      )
      await messages.next()
      await (await member(t, 'two')).join([addressOf(cluster)])
      assert.equal(await first(), 'sent')
    },
    async 'request()'(lend, t) {
      const [{ cluster }, two] = [await echoing(t), await member(t, 'two')]
      await two.join([addressOf(cluster)])
      const options = { headers: { a: '1' }, key: 'key', timeout: 60_000 }
      const reply = await two.request(lend({ name: 'one' }), 'topic', lend(bytesOf('sent')), lend(options))
      assert.equal(reply.text(), 'sent')
    },
    async 'setTags(), nearest(), forceLeave(), drain() and shutdown()'(lend, t) {
      const cluster = await member(t)
      await cluster.setTags(lend({ role: 'db' }))
      await cluster.nearest(lend({ count: 2, filter: { tags: TAGS } }))
      await assert.rejects(cluster.forceLeave('nobody', lend({ prune: true })), {
        code: 'ERR_UNKNOWN_MEMBER',
      })
      await cluster.drain(lend({ deadline: 60_000, until: async () => undefined }))
      await cluster.shutdown(lend({ restart: false }))
    },
    async keys(lend, t) {
      const [first, second] = [randomBytes(32), randomBytes(32)]
      const { keys } = await tolerantMember(t, { encryptionKeys: [first] })
      await keys.install(lend(Buffer.from(second)), lend({ relayFactor: 0 }))
      await keys.use(lend(Buffer.from(second)), lend({ relayFactor: 0 }))
      await keys.remove(lend(Buffer.from(first)), lend({ relayFactor: 0 }))
      await keys.setLocal(lend({ encryptionKeys: [Buffer.from(second)] }))
      await keys.rotate(lend(Buffer.from(first)), lend({ grace: 0, except: ['nobody'] }))
      assert.deepEqual(Object.keys((await keys.list(lend({ relayFactor: 0 }))).keys), [
        first.toString('base64'),
      ])
    },
    async 'handleSignals()'(lend, t) {
      const handlers = handleSignals(
        await member(t),
        lend({ signals: ['SIGHUP'], drain: { deadline: 60_000, until: () => undefined } }),
      )
      await nextTurn()
      await handlers.close()
    },
    async 'the calls of typed()'(lend, t) {
      const { cluster } = await echoing(t)
      const pair = { request: SLOW_SCHEMA }
      const calls = typed(cluster, {
        events: { event: SLOW_SCHEMA },
        queries: { query: pair },
        topics: { topic: pair },
      })
      await calls.userEvent('event', lend({ n: 1 }), lend({ coalesce: false }))
      await (await calls.query('query', lend({ n: 1 }), lend({ nodes: ['one'] }))).started
      await calls.publish('topic', lend({ n: 1 }), lend({ headers: { a: '1' } }))
      await calls.request(lend({ name: 'one' }), 'topic', lend({ n: 1 }), lend({ headers: { a: '1' } }))
      await typed(cluster, { tags: SLOW_SCHEMA }).setTags(lend({ role: 'db' }))
    },
  },
  'folkmoot/agent': {
    'serveAgent()': async (lend, t) => (await clientOf(t, await member(t), lend)).stats(),
  },
  'folkmoot/client': {
    async 'join(), waitFor(), setTags() and forceLeave()'(lend, t) {
      const client = await clientOf(t, await member(t), lend)
      const seed = addressOf(await member(t, 'two'))
      const both = client.waitFor(lend({ tags: TAGS }), 2)
      await client.join(lend([seed]), lend({ ignoreOldEvents: true }))
      await both
      await client.setTags(lend({ role: 'db' }))
      await client.forceLeave('nobody', lend({ prune: true }))
    },
    async 'userEvent(), query() and events()'(lend, t) {
      const { cluster, first } = await echoing(t)
      const client = await clientOf(t, cluster, lend)
      const events = client.events(lend({ types: ['user-event'] }))
      await client.userEvent('event', lend(bytesOf('sent')), lend({ coalesce: false }))
      await events.next()
      assert.equal(await first(), 'sent')
      const query = client.query(
        'query',
        lend(bytesOf('sent')),
        lend({ nodes: ['one'], tags: TAGS, timeout: 60_000 }),
      )
      assert.equal((await query.responses().next()).value?.text(), 'sent')
    },
    async 'keys and agent'(lend, t) {
      const client = await clientOf(t, await tolerantMember(t, { encryptionKeys: [randomBytes(32)] }), lend)
      const key = randomBytes(32)
      await client.keys.install(lend(Buffer.from(key)), lend({}))
      assert.equal((await client.keys.list(lend({}))).keys[key.toString('base64')], 1)
      await client.agent.members(lend({ tags: TAGS }))
      const lines = client.agent.monitor(lend({ signal: AbortSignal.abort() }))
      await nextTurn()
      await lines.next()
    },
  },
  'folkmoot/dashboard': {
    async 'dashboard() and health()'(lend, t) {
      const cluster = await member(t)
      const page = dashboard(cluster, lend({ open: true, path: '/page' }))
      const checks = health(cluster, lend({ expect: 1 }))
      const server = createServer((request, response) =>
        page(request, response, () => checks(request, response)),
      )
      await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
      t.after(() => server.close().closeAllConnections())
      for (const path of ['/page/', '/ready'])
        await (await fetch(`http://127.0.0.1:${Object(server.address()).port}${path}`)).text()
    },
  },
  'folkmoot/objects': {
    async 'objects() and request()'(lend, t) {
      const cluster = await member(t)
      const options = lend({
        tags: TAGS,
        open: () => 1,
        handle: (_: number, message: Message) => message.text(),
        save() {},
      })
      const kind = objects(cluster, 'kind', options)
      // The kind has no view yet, so this call is repeated.
      const reply = await kind.request('key', lend({ n: 1 }), lend({ headers: { a: '1' } }))
      assert.deepEqual(reply.json(), { n: 1 })
    },
  },
  'folkmoot/presence': {
    async 'presence(), add() and update()'(lend, t) {
      const [one, two] = [await member(t), await member(t, 'two')]
      const online = await presence(one, 'online', lend({ tags: TAGS }))
      online.add('key', lend({ n: 1 })).update(lend({ n: 2 }))
      await two.join([addressOf(one)])
      const remote = await presence(two, 'online')
      await eventually('the entry has arrived', () => remote.size === 1)
    },
  },
  'folkmoot/socket.io': {
    async 'createAdapter() and its operations'(lend, t) {
      const deployment = new Deployment(t)
      const serve = async () => {
        const { cluster } = await deployment.member({ tags: TAGS })
        const adapter = await createAdapter(cluster, lend({ tags: TAGS, requestsTimeout: 60_000 }))
        return (await deployment.serve({ adapter })).io
      }
      const [one, two] = [await serve(), await serve()]
      two.on('ask', (_, ack) => ack('done'))
      one.to(lend(['room'])).emit('event', lend({ n: 1 }))
      assert.deepEqual(await one.serverSideEmitWithAck('ask', lend({ n: 1 })), ['done'])
    },
  },
  'folkmoot/opentelemetry': {
    async 'registerTracing()'(lend, t) {
      t.after(registerTracing(lend({ topicNames: true })))
      const { cluster } = await echoing(t)
      await cluster.request(lend({ name: 'one' }), 'topic', lend({ n: 1 }), lend({ headers: { a: '1' } }))
    },
  },
  'folkmoot/consul': {
    async 'consulPool(), consul() and setServices()'(lend, t) {
      const pool = consulPool(lend({ datacenter: 'dc1', nodeName: 'one', tags: { zone: 'a' } }))
      const cluster = await tolerantMember(t, { ...pool, bind: '127.0.0.1:0', threads: 'one' })
      const { lines, logger } = keptLog()
      const services = [{ name: 'shop', tags: ['v2'], meta: { a: '1' } }]
      const url = [await brokenTlsUrl(t)]
      const node = consul(cluster, {
        url: lend(url),
        ...lend({ tls: { ca: [] } }),
        services: lend(services),
        logger,
      })
      void node.setServices(lend(services))
      const reports = () => lines.filter((line) => line.includes('unavailable')).length
      await eventually('it has tried to connect', () => reports() > 0)
    },
    async 'lead() and write()'(lend, t) {
      const cluster = await member(t)
      const url = await consulUrl(t)
      await consul(cluster, lend({ url: [url] })).lead('job', writeThrice(lend), lend({ ttl: 60_000 }))
    },
  },
  'folkmoot/etcd': {
    async 'etcd()'(lend, t) {
      const url = await brokenTlsUrl(t)
      await using store = etcd(
        lend({ url: [url], user: { name: 'shop', password: 'secret' }, tls: { ca: [] } }),
      )
      await nextTurn()
      await assert.rejects(store.seeds('shop')(), { code: 'ERR_STORE_UNAVAILABLE' })
    },
    async 'meet(), lead() and write()'(lend, t) {
      const missing = without('etcd')
      if (missing) return t.skip(missing)
      const server = await EtcdServer.start(t)
      await using store = etcd({ url: server.url })
      await store.meet(await member(t), 'shop', lend({}))
      await store.lead('job', writeThrice(lend), lend({ ttl: 60_000 }))
    },
  },
  'folkmoot/postgres': {
    async 'postgres(), lead() and write()'(lend, t) {
      if (WITHOUT_POSTGRES) return t.skip(WITHOUT_POSTGRES)
      const pool = new pg.Pool({ connectionString: (await PostgresServer.start(t)).url() })
      await postgres(pool, lend({ schema: 'public' })).lead('job', writeThrice(lend), lend({ ttl: 60_000 }))
      await pool.end()
    },
  },
  'folkmoot/simulator': {
    async 'simulate(), weather, start() and restart()'(lend) {
      await using simulation = await simulate(
        lend({ nodes: 2, options: { tags: TAGS }, weather: { delay: [1, 2] } }),
      )
      simulation.weather = lend({ delay: [2, 3] })
      await simulation.start(1, lend({ tags: { role: 'db' } }))
      simulation.nodes[0].kill()
      await simulation.nodes[0].restart(lend({ tags: { role: 'db' } }))
    },
  },
}

/** Their calls return their result at once, or take only objects that stay in use, such as a registry. */
const KEEP_NO_DATA = /^folkmoot\/(wire|msgpack|metrics\/.*|workers\/.*|package\.json)$/

test('the table has every entry point', () => {
  const { exports } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'))
  const entryPoints = Object.keys(exports).map((path) => path.replace('.', 'folkmoot'))
  assert.deepEqual(Object.keys(ROWS).sort(), entryPoints.filter((name) => !KEEP_NO_DATA.test(name)).sort())
})

for (const [entryPoint, rows] of Object.entries(ROWS))
  describe(`${entryPoint} reads no argument after the call`, () => {
    for (const [calls, row] of Object.entries(rows))
      test(calls, async (t) => {
        const lateReads: string[] = []
        await row(lender(lateReads), t)
        assert.deepEqual([...new Set(lateReads)], [])
      })
  })

test('changes of the keys that wait for each other have a limit', async (t) => {
  const { keys } = await tolerantMember(t)
  const changes = Array.from({ length: 1_024 }, () => keys.setLocal({}))
  await assert.rejects(keys.setLocal({}), { code: 'ERR_INVALID_ARGUMENT', message: /already waiting/ })
  await Promise.all(changes)
  await keys.setLocal({})
})
