/** Handlers with `concurrency` that publish to each other make progress in a simulation too. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Message } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'

test('finishes jobs that go round a cycle twice, while a publisher keeps feeding it', async (t) => {
  const [jobs, hops] = [1_200, 4]
  const sim = await simulate({ nodes: 2 })
  t.after(() => sim.end())
  const send = (from: number, payload: Uint8Array) =>
    sim.nodes[from].cluster.publish(`step ${1 - from}`, payload, { name: sim.nodes[1 - from].name })
  let finished = 0
  for (const [i, { cluster }] of sim.nodes.entries()) {
    const handler = async ({ payload }: Message) => {
      await new Promise((resolve) => setTimeout(resolve, 1))
      if (++payload[0] < hops) await send(i, payload)
      else finished += 1
    }
    await sim.settled(cluster.subscribe(`step ${i}`, handler, { concurrency: 1 }).ready)
  }
  const feed = async () => {
    for (let i = 0; i < jobs; i++) await send(0, new Uint8Array(32_768))
  }
  void feed()
  await sim.advance('25s')
  assert.equal(finished, jobs)
})

test('finishes a cycle that needs more than half of its queues, before its handlers count as stuck', async (t) => {
  const parts = 11
  const sim = await simulate({ nodes: 2, options: { messagingMemoryLimit: 32 * 2 ** 20 } })
  t.after(() => sim.end())
  let handled = 0
  for (const [i, { cluster }] of sim.nodes.entries()) {
    const send = (payload: Uint8Array) =>
      cluster.publish(`step ${1 - i}`, payload, { name: sim.nodes[1 - i].name })
    const split = async ({ payload }: Message) => {
      if (payload[0]++ < 2) for (let part = 0; part < parts; part++) await send(payload)
      handled += 1
    }
    cluster.subscribe(`step ${i}`, split, { concurrency: 1 })
    void send(new Uint8Array(65_536))
  }
  await sim.advance('10s')
  assert.equal(handled, 2 * (1 + parts + parts ** 2))
})

test('finishes a cycle that leads through a request, before that times out', async (t) => {
  const parts = 40
  const sim = await simulate({ nodes: 2 })
  t.after(() => sim.end())
  const [a, b] = sim.nodes.map(({ cluster }) => cluster)
  let answered = 0
  const split = async ({ isRequest }: Message) => {
    for (let part = 0; !isRequest && part < parts; part++) await a.publish('part', new Uint8Array(65_536))
  }
  a.subscribe('job', split, { concurrency: 1 })
  b.subscribe('part', () => b.request('n1', 'job').then(() => answered++), { concurrency: 1 })
  void b.publish('job')
  await sim.advance('4s')
  assert.equal(answered, parts)
})

test('uses all of its concurrency once a cycle moves again', async (t) => {
  const [parts, handlerMs, concurrency] = [16, 700, 4]
  const sim = await simulate({ nodes: 2 })
  t.after(() => sim.end())
  let handled = 0
  for (const [i, { cluster }] of sim.nodes.entries()) {
    const send = (payload: Uint8Array) =>
      cluster.publish(`step ${1 - i}`, payload, { name: sim.nodes[1 - i].name })
    const split = async ({ payload }: Message) => {
      await new Promise((resolve) => setTimeout(resolve, handlerMs))
      if (payload[0]++ < 2) for (let part = 0; part < parts; part++) await send(payload)
      handled += 1
    }
    cluster.subscribe(`step ${i}`, split, { concurrency })
    void send(new Uint8Array(100_000))
  }
  const calls = 1 + parts + parts ** 2
  await sim.advance((2 * calls * handlerMs) / concurrency)
  assert.equal(handled, 2 * calls)
})

for (const [jobs, parts, bytes, when = ''] of [
  [4, 40, 65_536, ', during a drain'],
  [2, 40, 65_536],
  [4, 40, 65_536],
  [150, 2, 16_384],
] as const)
  test(`finishes ${jobs} jobs of ${parts} parts whose cycle leads through a lock${when}`, async (t) => {
    const sim = await simulate({ nodes: 2 })
    t.after(() => sim.end())
    const [a, b] = sim.nodes.map(({ cluster }) => cluster)
    let lock: Promise<unknown> = Promise.resolve()
    const locked = (work: () => unknown) => () => {
      lock = lock.then(work)
      return lock
    }
    let stored = 0
    const split = async () => {
      for (let part = 0; part < parts; part++) await a.publish('part', new Uint8Array(bytes))
    }
    const store = () => stored++
    a.subscribe('job', locked(split), { concurrency: 1 })
    b.subscribe('part', locked(store), { concurrency: 1 })
    for (let job = 0; job < jobs; job++) void b.publish('job')
    await sim.advance('1s')
    if (when !== '') a.drain().catch(() => undefined)
    await sim.advance('9s')
    assert.equal(stored, jobs * parts)
  })

/** Two members split a job for each other twice. With this budget, the queue of a cycle is full at 9 MiB. */
async function splitJobs(t: TestContext, parts: number, bytes: number, concurrency: number) {
  const logger = { debug() {}, info() {}, warn() {}, error() {} }
  const sim = await simulate({ nodes: 2, options: { messagingMemoryLimit: 32 * 2 ** 20, logger } })
  t.after(() => sim.end())
  // The first message starts a member's ticks, and real members do not tick at the same moment.
  sim.nodes[0].cluster.subscribe('early', () => undefined)
  void sim.nodes[0].cluster.publish('early', '', { name: sim.nodes[0].name })
  await sim.advance(150)
  const finishedParts = [0, 0]
  for (const [i, { cluster }] of sim.nodes.entries()) {
    const send = (payload: Uint8Array) =>
      cluster.publish(`step ${1 - i}`, payload, { name: sim.nodes[1 - i].name })
    const split = async ({ payload }: Message) => {
      await new Promise((resolve) => setTimeout(resolve, 200))
      if (payload[0]++ === 2) finishedParts[i] += 1
      else for (let part = 0; part < parts; part++) await send(payload)
    }
    cluster.subscribe(`step ${i}`, split, { concurrency })
    void send(new Uint8Array(bytes))
  }
  return { sim, finishedParts }
}

test('loses nothing in a cycle that needs more than its queues, if the subscribers have memory', async (t) => {
  const { sim, finishedParts } = await splitJobs(t, 7, 300_000, 1)
  await sim.advance('29s')
  assert.deepEqual(finishedParts, [49, 49])
})

test('uses the room that an overfull cycle gets back', async (t) => {
  const { sim, finishedParts } = await splitJobs(t, 20, 30_000, 4)
  await sim.until(() => Math.min(...finishedParts) > 0, '10m')
  assert.ok(Math.max(...finishedParts) < 120, `one member has stood still: ${finishedParts} parts`)
})

test('gives room to both members of a cycle, so that they keep working in parallel', async (t) => {
  const { sim, finishedParts } = await splitJobs(t, 15, 9_000, 1)
  // The 241 calls of each member take 48 s.
  await sim.advance('53s')
  assert.deepEqual(finishedParts, [225, 225])
})
