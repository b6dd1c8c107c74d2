/** Whenever the result of `owner()` or `subscribers()` changes, for any reason, a listener gets an event. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { MemberFilter, Subscription } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'
import { SeededRandom } from '../../../src/util/random.ts'

const KEYS = Array.from({ length: 24 }, (_, i) => `key-${i}`)
const FILTERS: MemberFilter[] = [
  {},
  { tags: { role: 'web' } },
  { ready: true },
  { status: 'alive', ready: undefined },
]
const SEEDS = 12
const STEPS = 40

/** A cache that an application keeps up to date by an event, while it listens. */
class Follower {
  events = 0
  checks = 0
  #last: { result: string; events: number } | undefined
  readonly listener = () => void this.events++

  forget(): void {
    this.#last = undefined
  }

  async see(result: string, wait: () => Promise<void>, what: string): Promise<void> {
    const last = this.#last
    this.#last = { result, events: this.events }
    if (last === undefined || last.result === result) return
    await wait()
    this.checks += 1
    assert.ok(this.events > last.events, `${what}: no event between ${last.result} and ${result}`)
  }
}

async function play(seed: number): Promise<number[]> {
  const random = new SeededRandom(seed)
  const pick = <Item>(items: readonly Item[]): Item => items[random.below(items.length)]
  const sim = await simulate({ seed, nodes: 3 })
  const [{ cluster }] = sim.nodes
  const [owners, subscribers] = [new Follower(), new Follower()]
  const filter = FILTERS[seed % FILTERS.length]
  const subscriptions: Subscription[] = []
  const other = () => pick(sim.nodes.slice(1))
  const running = () => pick(sim.nodes.filter((node) => node.isUp && node.cluster.state === 'alive'))
  let isListening = false
  const actions: Record<string, () => unknown> = {
    start: () =>
      sim.nodes.length < 6 && sim.start(1, { ready: random.below(2) === 0 }).catch(() => undefined),
    kill: () => other().kill(),
    restart: () => {
      const node = other()
      node.kill()
      return node.restart().catch(() => undefined)
    },
    tags: () =>
      void running()
        .cluster.setTags({ role: pick(['web', 'db']) })
        .catch(() => undefined),
    ready: () =>
      void running()
        .cluster.setReady()
        .catch(() => undefined),
    drain: () =>
      void running()
        .cluster.drain({ until: new Promise(() => undefined), deadline: 86_400_000 })
        .catch(() => undefined),
    subscribe: () => subscriptions.push(running().cluster.subscribe('job', () => undefined)),
    unsubscribe: () => subscriptions.splice(random.below(subscriptions.length), 1)[0]?.close(),
    partition: () => sim.partition([other()]),
    heal: () => sim.heal(),
    listen: () => {
      isListening = !isListening
      cluster[isListening ? 'on' : 'off']('owners-changed', owners.listener)
      cluster[isListening ? 'on' : 'off']('subscribers-changed', subscribers.listener)
      for (const follower of [owners, subscribers]) follower.forget()
    },
  }
  const look = async (what: string) => {
    const ranks = KEYS.map((key) => cluster.owner(key, { ...filter, tags: filter.tags ?? {} })).map(
      (one) => one && [one.name, one.tags],
    )
    if (isListening) await owners.see(JSON.stringify(ranks), () => sim.advance(1), what)
    const found = await sim.settled(cluster.subscribers('job', filter))
    if (isListening)
      await subscribers.see(JSON.stringify([found, found.unreachable]), () => sim.advance(1), what)
  }
  try {
    for (let step = 0; step < STEPS; step++) {
      const name =
        !isListening && random.below(3) === 0 ? 'listen' : pick([...Object.keys(actions), 'subscribe'])
      await actions[name]()
      for (const wait of [0, pick([1, 20, 600, 12_000])]) {
        await sim.advance(wait)
        await look(`seed ${seed}, step ${step}, ${name}`)
      }
    }
    return [owners.checks, subscribers.checks]
  } finally {
    await sim.end()
  }
}

test('every change of owner() and subscribers() causes an event', async () => {
  const totals = [0, 0]
  for (let seed = 1; seed <= SEEDS; seed++)
    for (const [i, checks] of (await play(seed)).entries()) totals[i] += checks
  assert.ok(Math.min(...totals) > 3 * SEEDS, `only ${totals} changes`)
})

async function scene(t: TestContext, ready = true) {
  const sim = await simulate({ nodes: 2, options: { ready } })
  t.after(() => sim.end())
  const [a, b] = sim.nodes.map(({ cluster }) => cluster)
  const listen = (type: 'owners-changed' | 'subscribers-changed') => {
    const events: string[] = []
    a.on(type, (event: { type: string; topic?: string }) => events.push(event.topic ?? event.type))
    return events
  }
  return { sim, a, b, listen }
}

test('reports the crash of an owner that has joined while there was no listener', async (t) => {
  const { sim, a, listen } = await scene(t)
  a.once('owners-changed', () => undefined)
  for (let i = 0; i < 2; i++) {
    await sim.start(1)
    await sim.advance('10s')
  }
  const events = listen('owners-changed')
  sim.nodes[3].kill()
  await sim.advance('1m')
  assert.equal(events.length, 1)
})

test('reports the crash of the last owner to the first listener', async (t) => {
  const { sim, b, listen } = await scene(t, false)
  await sim.settled(b.setReady())
  await sim.advance('10s')
  const events = listen('owners-changed')
  sim.nodes[1].kill()
  await sim.advance('1m')
  assert.equal(events.length, 1)
})

test('reports the start of its own drain, also if the tags have no room for it', async (t) => {
  const { sim, a, listen } = await scene(t)
  const [owners, topics] = [listen('owners-changed'), listen('subscribers-changed')]
  await sim.settled(a.setTags({ full: 'x'.repeat(498) }))
  a.subscribe('job', () => undefined)
  await sim.settled(a.subscribers('job', { ready: true }))
  await sim.advance('1s')
  owners.length = 0
  a.drain({ until: new Promise(() => undefined) }).catch(() => undefined)
  await sim.advance('100ms')
  assert.deepEqual([a.localMember().tags.draining, owners.length, topics], [undefined, 1, ['job']])
})

test('reports once that a subscriber is gone, to a program that has polled before it listens', async (t) => {
  const { sim, a, b, listen } = await scene(t)
  await sim.settled(a.subscribers('job'))
  const subscription = b.subscribe('job', () => undefined)
  await sim.advance('1s')
  assert.equal((await sim.settled(a.subscribers('job'))).length, 1)
  const topics = listen('subscribers-changed')
  subscription.close()
  await sim.advance('1m')
  assert.deepEqual(topics, ['job'])
})

test('reports a subscriber to a listener that is added after the idle links have closed', async (t) => {
  const { sim, a, b, listen } = await scene(t)
  await sim.settled(a.subscribers('job'))
  await sim.advance('7m')
  assert.deepEqual(a.links(), [])
  const topics = listen('subscribers-changed')
  await sim.advance('2s')
  topics.length = 0
  b.subscribe('job', () => undefined)
  await sim.advance('1s')
  assert.deepEqual(topics, ['job'])
})

test('reports a topic that is no longer watched, and does not spin if the listener asks again', async (t) => {
  const { sim, a, listen } = await scene(t)
  const askWithFilters = () =>
    Promise.all(Array.from({ length: 17 }, (_, i) => a.subscribers('filtered', { tags: { n: String(i) } })))
  await sim.settled(Promise.all(Array.from({ length: 10_001 }, (_, i) => a.subscribers(`topic-${i}`))))
  await sim.settled(askWithFilters())
  const topics = listen('subscribers-changed')
  await sim.advance('11s')
  assert.deepEqual(topics.splice(0).sort(), ['filtered', 'topic-0', 'topic-1'])
  a.on('subscribers-changed', askWithFilters)
  await sim.settled(askWithFilters())
  await sim.advance('20s')
  assert.deepEqual(topics, ['filtered', 'filtered'])
})
