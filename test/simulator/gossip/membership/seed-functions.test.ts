/** Seeds that are functions. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Seed } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'

const logger = { debug() {}, info() {}, warn() {}, error() {} }

function hanging() {
  const signals: AbortSignal[] = []
  const seed: Seed = ({ signal }) => new Promise(() => signals.push(signal))
  return { seed, aborted: () => signals.map(({ aborted }) => aborted) }
}

test('keeps the addresses of a function that throws while another returns some', async (t) => {
  let listed: string[] | undefined = []
  const registry = () => listed ?? Promise.reject(new Error('the registry is down'))
  const options = { logger, seeds: [registry, () => ['127.0.0.9']] }
  const sim = await simulate({ nodes: 2, pool: 'apart', options })
  t.after(() => sim.end())
  const [one, two] = sim.nodes
  sim.partition([one], [two])
  listed = [one.address]
  await sim.advance('1m')
  listed = undefined
  await sim.advance('2m')
  sim.heal()
  await sim.until(() => sim.isOneView)
})

test('joins by one function while another hangs', async (t) => {
  const sim = await simulate({ nodes: 1, pool: 'apart' })
  t.after(() => sim.end())
  const [node] = await sim.start(1, { logger, seeds: [hanging().seed, () => [sim.nodes[0].address]] })
  assert.equal(await sim.settled(node.cluster.waitForJoin(), '2s'), 'joined')
})

test("aborts a function's signal at its timeout and at the shutdown", async (t) => {
  const { seed, aborted } = hanging()
  const sim = await simulate({ nodes: 1, options: { logger, seeds: [seed] } })
  t.after(() => sim.end())
  await sim.until(() => aborted().length === 2)
  assert.deepEqual(aborted(), [true, false])
  await sim.settled(sim.nodes[0].cluster.shutdown())
  assert.deepEqual(aborted(), [true, true])
})

test('aborts it with the signal of join(), but not after it has returned', async (t) => {
  const sim = await simulate({ nodes: 2, pool: 'apart' })
  t.after(() => sim.end())
  const { seed, aborted } = hanging()
  let returned: AbortSignal | undefined
  const quick: Seed = ({ signal }) => {
    returned = signal
    return [sim.nodes[1].address]
  }
  const controller = new AbortController()
  const joined = sim.nodes[0].cluster.join([seed, quick], { signal: controller.signal })
  await sim.advance('1s')
  controller.abort()
  await assert.rejects(sim.settled(joined, 1), (error) => error === controller.signal.reason)
  assert.deepEqual([aborted(), returned?.aborted], [[true], false])
})

test('keeps the functions of the options, and the last 16 of join()', async (t) => {
  const called = new Set<number | 'option'>()
  const sim = await simulate({ nodes: 1, pool: 'apart' })
  t.after(() => sim.end())
  const seedOf = (id: number | 'option') => () => {
    called.add(id)
    return [sim.nodes[0].address]
  }
  const ofOptions = seedOf('option')
  const [{ cluster }] = await sim.start(1, { seeds: [ofOptions] })
  await sim.settled(cluster.join([ofOptions]))
  for (let id = 0; id < 40; id++) await sim.settled(cluster.join([seedOf(id)]))
  called.clear()
  await sim.advance('2m')
  assert.deepEqual([...called], ['option', ...Array.from({ length: 16 }, (_, i) => 24 + i)])
})

test('logs an empty list at the level info, since the first member of a cluster finds nobody', async (t) => {
  const lines: string[] = []
  const keep = (level: string) => (text: string) => lines.push(`${level} ${text}`)
  const options = { logger: { ...logger, info: keep('info'), warn: keep('warn') }, seeds: [() => []] }
  const sim = await simulate({ nodes: 1, options })
  t.after(() => sim.end())
  await sim.advance('1m')
  assert.deepEqual(
    lines.filter((line) => line.includes('seeds')),
    ['info seeds: a function: it names no address'],
  )
})
