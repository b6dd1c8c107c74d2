/** The public calls that accept an unknown option warn of it, and still work. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type Cluster, type ClusterOptions, MemoryNetwork, typed } from '../../../src/index.ts'
import { ignoredClusterOptions } from '../../../src/options/ignored-options.ts'
import { simulate } from '../../../src/simulator/process/index.ts'

const KEY = Buffer.alloc(32, 1).toString('base64')
const OTHER_KEY = Buffer.alloc(32, 2).toString('base64')
const schema = {
  '~standard': { version: 1, vendor: 'test', validate: (value: unknown) => ({ value }) },
} as const

/** Adds options that the types do not allow. */
const plus = <Options extends object>(options: Options, more: object): Options => ({ ...options, ...more })

async function warningsOf(t: TestContext, call: (cluster: Cluster) => unknown, options: ClusterOptions = {}) {
  const warnings: string[] = []
  const logger = { debug() {}, info() {}, warn: (line: string) => warnings.push(line), error() {} }
  const sim = await simulate({ nodes: 1, options: { ...options, logger, encryptionKeys: [KEY] } })
  t.after(() => sim.end())
  await sim.settled(Promise.resolve(call(sim.nodes[0].cluster)))
  return warnings.join('\n')
}

const CALLS: [RegExp, (cluster: Cluster) => unknown][] = [
  [/nearest: the option tags/, (cluster) => cluster.nearest(plus({}, { tags: {} }))],
  [/pings: the option buffer/, (cluster) => cluster.pings(plus({}, { buffer: 1 }))],
  [
    /handle: the option threads/,
    (cluster) =>
      cluster.handle(
        'query',
        'q',
        plus({ module: import.meta.resolve('../../../src/index.ts') }, { threads: 2 }),
      ),
  ],
  [/shutdown: the option restarts/, (cluster) => cluster.shutdown(plus({}, { restarts: true }))],
  [/shutdown: the option restart /, (cluster) => cluster.shutdown(plus({}, { restart: 'true' }))],
  [/keys.list: the option timeout/, (cluster) => cluster.keys.list(plus({}, { timeout: 1 }))],
  [/keys.install: the option except/, (cluster) => cluster.keys.install(OTHER_KEY, plus({}, { except: [] }))],
  [/keys.rotate: the option graceMs/, (cluster) => cluster.keys.rotate(OTHER_KEY, plus({}, { graceMs: 1 }))],
  [/typed: the option topic /, (cluster) => typed(cluster, plus({}, { topic: {} }))],
  [/typed: the schema of cart/, (cluster) => typed(cluster, plus({}, { topics: { cart: schema } }))],
  [
    /typed: load: the option reply/,
    (cluster) => typed(cluster, plus({}, { queries: { load: { reply: schema } } })),
  ],
]

for (const [warning, call] of CALLS)
  test(`warns: ${warning.source}`, async (t) => assert.match(await warningsOf(t, call), warning))

test('does not warn of correct options, or of the argument of a listener', async (t) => {
  const warnings = await warningsOf(t, async (cluster) => {
    typed(cluster, { events: { deploy: schema }, topics: { cart: { request: schema, response: schema } } })
    await cluster.nearest({ count: 1, filter: {} })
    await cluster.keys.list({ relayFactor: 0 })
    await cluster.keys.rotate(OTHER_KEY, { grace: 0, except: [] })
    for (const argument of ['SIGTERM', new Event('abort')])
      await Reflect.apply(cluster.shutdown, cluster, [argument])
  })
  assert.equal(warnings, '')
})

test('Cluster.create() warns of an unknown part of a reap rule', async (t) => {
  const reapRules = [plus({ tags: {}, after: 1 }, { status: 'left' })]
  assert.match(await warningsOf(t, () => undefined, { reapRules }), /reapRules: the option status/)
})

test('finds unknown parts of the options that name a module', () => {
  const admit = { module: plus({ url: 'file:///admit.js' }, { exports: 'veto' }) }
  const transport = plus({ module: 'file:///transport.js' }, { name: 'mine' })
  assert.match(ignoredClusterOptions({ admit, transport }).join('\n'), /option exports.*\n.*option name/)
})

test('the simulator and MemoryNetwork emit process warnings', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => undefined)
  new MemoryNetwork(plus({}, { delay: 1 }))
  const sim = await simulate(plus({ nodes: 0 }, { members: 5, pool: 'split', weather: { lost: 0.5 } }))
  t.after(() => sim.end())
  sim.reject(plus({}, { target: 1 }))
  const names = mock.calls.map(({ arguments: [line] }) => /the option (\w+)/.exec(String(line))?.[1])
  assert.deepEqual(names, ['delay', 'members', 'pool', 'lost', 'target'])
})
