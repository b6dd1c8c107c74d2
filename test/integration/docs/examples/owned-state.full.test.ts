/** docs/examples/owned-state.mjs in virtual time. */
import assert from 'node:assert/strict'
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { type Cluster, RequestFailed } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'
import { programFolder } from '../../../support/local.ts'
import { SEED } from '../../../support/scale.ts'
import { root } from '../pages.ts'

interface Counters {
  ask(key: string, amount: number): Promise<{ count: number }>
  handOver(): Promise<void>
}

const file = join(programFolder(), 'owned-state.mjs')
copyFileSync(join(root, 'docs', 'examples', 'owned-state.mjs'), file)
const { ownedState } = await import(pathToFileURL(file).href)

const MAX_CONCURRENT_MOVES = 256
const tags = { role: 'counters' }
const options = {
  topic: 'counters',
  tags,
  create: () => ({ count: 0 }),
  apply(state: { count: number }, amount: number) {
    state.count += amount
    return state
  },
}

const keysOf = (length: number) => Array.from({ length }, (_, i) => `key-${i}`)

/** Three instances that keep a counter for each key, beside another service and a starting instance. */
async function counting(t: TestContext) {
  const services = new Map<string, Counters>()
  const bystanders = [{ role: 'billing' }, { ...tags, starting: 'true' }]
  const sim = await simulate({
    seed: SEED,
    nodes: 5,
    options: { tags, logger: { debug() {}, info() {}, warn() {}, error() {} } },
    program(cluster, { name }) {
      const bystander = bystanders.pop()
      if (bystander === undefined) services.set(name, ownedState(cluster, options))
      else void cluster.setTags(bystander)
    },
  })
  t.after(() => sim.end())
  const nodes = sim.nodes.filter(({ name }) => services.has(name))
  const agree = () =>
    sim.until(() => nodes.every(({ cluster }) => cluster.members({ tags, ready: true }).length === 3))
  await agree()

  type Node = (typeof nodes)[number]
  const serviceOf = ({ name }: Node) => services.get(name) ?? assert.fail(name)
  async function add(node: Node, keys: string[], amount: number): Promise<number[]> {
    const { ask } = serviceOf(node)
    return Promise.all(keys.map(async (key) => (await ask(key, amount)).count))
  }
  async function drain(node: Node): Promise<void> {
    const { how } = await node.cluster.drain({ until: serviceOf(node).handOver })
    assert.equal(how, 'done')
  }
  const counts = async (node: Node, keys: string[]) => [...new Set(await sim.settled(add(node, keys, 0)))]
  return { sim, nodes, agree, add, drain, counts }
}

/** Makes the member's requests fail in this way, until the result is restored. */
function failRequests(t: TestContext, cluster: Cluster, reason: RequestFailed['reason'], mayHaveRun = false) {
  const error = new RequestFailed({ member: 'other', topic: 'counters' }, reason, mayHaveRun)
  return t.mock.method(cluster, 'request', () => Promise.reject(error)).mock
}

test('applies each command once during a rolling restart on a slow network', async (t) => {
  const { sim, nodes, agree, add, drain, counts } = await counting(t)
  const idle = keysOf(1_000)
  const busy = idle.splice(0, 12)
  await sim.settled(add(nodes[0], idle, 1))
  sim.weather = { ...sim.weather, delay: [20, 150] }
  let rounds = 0
  for (const [i, node] of nodes.entries()) {
    let isRestarting = true
    async function sendTraffic() {
      for (; isRestarting; rounds++) await add(nodes[(i + 1) % 3], busy, 1)
    }
    const traffic = sendTraffic()
    await sim.settled(drain(node))
    await sim.settled(node.cluster.shutdown())
    node.kill()
    await node.restart()
    await agree()
    isRestarting = false
    await sim.settled(traffic)
  }
  assert.deepEqual(await counts(nodes[0], busy), [rounds])
  assert.deepEqual(await counts(nodes[0], idle), [1])
})

test('returns the result of each concurrent command as it was at that command', async (t) => {
  const { sim, nodes, add } = await counting(t)
  assert.deepEqual(await sim.settled(add(nodes[0], ['key', 'key', 'key'], 1)), [1, 2, 3])
})

test('keeps all state when two instances drain together, and lets the last one leave', async (t) => {
  const { sim, nodes, add, drain, counts } = await counting(t)
  const keys = keysOf(60)
  await sim.settled(add(nodes[0], keys, 1))
  await sim.settled(Promise.all(nodes.slice(1).map(drain)))
  assert.deepEqual(await counts(nodes[0], keys), [1])
  await sim.settled(drain(nodes[0]))
})

test('hands over to an instance whose event loop is blocked for longer than a request waits', async (t) => {
  const { sim, nodes, add, drain, counts } = await counting(t)
  const keys = keysOf(60)
  await sim.settled(add(nodes[0], keys, 1))
  nodes[1].block()
  const drained = drain(nodes[0])
  await sim.advance('12s')
  nodes[1].unblock()
  await sim.settled(drained)
  assert.deepEqual(await counts(nodes[1], keys), [1])
})

test("keeps only the owner's copy after a network partition", async (t) => {
  const { sim, nodes, agree, add, drain, counts } = await counting(t)
  const [cutOff, other] = nodes
  const keys = keysOf(60).filter((key) => other.cluster.owner(key, { tags })?.name === other.name)
  await sim.settled(add(other, keys, 1))
  sim.partition(
    [cutOff],
    sim.nodes.filter((node) => node !== cutOff),
  )
  await sim.until(() => cutOff.cluster.members({ status: 'alive' }).length === 1)
  await sim.settled(add(cutOff, keys, 100))
  sim.heal()
  await agree()
  await sim.advance('10s')
  // A copy that had stayed behind would now come back.
  await sim.settled(drain(other))
  assert.deepEqual(await counts(cutOff, keys), [1])
})

for (const reason of ['full', 'timeout', 'broken'] as const)
  test(`does not repeat a command after ${reason}`, async (t) => {
    const { sim, nodes, add } = await counting(t)
    const requests = failRequests(t, nodes[0].cluster, reason, reason === 'broken')
    await assert.rejects(sim.settled(add(nodes[0], ['key'], 1)), { reason })
    assert.equal(requests.callCount(), 1)
  })

test('keeps its state while the next owner refuses it, and then hands it over', async (t) => {
  const { sim, nodes, add, drain, counts } = await counting(t)
  const keys = keysOf(2_000).filter((key) => {
    const [owner, next] = nodes[0].cluster.owners(key, 2, { tags })
    return owner.name === nodes[0].name && next.name === nodes[1].name
  })
  assert.ok(keys.length > MAX_CONCURRENT_MOVES)
  await sim.settled(add(nodes[0], keys, 1))
  const requests = failRequests(t, nodes[0].cluster, 'full')
  const drained = drain(nodes[0])
  await sim.until(() => requests.callCount() > 0)
  await sim.advance(200)
  assert.equal(requests.callCount(), MAX_CONCURRENT_MOVES)
  requests.restore()
  await sim.settled(drained)
  assert.deepEqual(await counts(nodes[1], keys), [1])
})
