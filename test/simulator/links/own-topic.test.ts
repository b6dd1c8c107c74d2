/** Handlers that await `publish()` to the topic that they handle lose nothing. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Message } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'
import { sleep } from '../../support/pipeline-stage.ts'

const PAYLOAD_BYTES = 128 * 1024
const SERIAL = { concurrency: 1 }

/** With the budget of 32 MiB, a topic drops messages at 8 MiB. */
async function scene(t: TestContext, nodes: number, budgetMiB = 32) {
  const sim = await simulate({ nodes, options: { messagingMemoryLimit: budgetMiB * 2 ** 20 } })
  t.after(() => sim.end())
  return { sim, clusters: sim.nodes.map(({ cluster }) => cluster) }
}

async function repeat(count: number, step: () => Promise<void>): Promise<void> {
  for (let i = 0; i < count; i++) await step()
}

test('keeps the backpressure of a relay after its subscriber has awaited one slow request', async (t) => {
  const count = 120
  const { sim, clusters } = await scene(t, 3)
  const [source, relay, sink] = clusters
  let stored = 0
  const store = async () => {
    await (stored === 5 ? sink.request('n1', 'lookup') : sleep(100))
    stored += 1
  }
  source.subscribe('lookup', () => sleep(3_000))
  relay.subscribe('rows', ({ payload }) => relay.publish('rows', payload, { name: 'n3' }), SERIAL)
  sink.subscribe('rows', store, SERIAL)
  await sim.settled(
    repeat(count, () => source.publish('rows', new Uint8Array(PAYLOAD_BYTES), { name: 'n2' })),
  )
  const queuedMiB = Math.max(...relay.links().map(({ queuedBytes }) => queuedBytes)) / 2 ** 20
  await sim.advance('15s')
  assert.equal(stored, count)
  assert.ok(queuedMiB < 1.2, `${queuedMiB} MiB were queued`)
})

test('waits for a slow subscriber that is not a part of the cycle', async (t) => {
  const [links, maxDepth] = [20, 6]
  const { sim, clusters } = await scene(t, 2)
  const [crawler, archive] = clusters
  let archived = 0
  const crawl = async ({ payload: [depth] }: Message) => {
    const page = new Uint8Array(PAYLOAD_BYTES).fill(depth + 1)
    if (depth < maxDepth) await repeat(depth === 0 ? links : 1, () => crawler.publish('page', page))
  }
  crawler.subscribe('page', crawl, SERIAL)
  archive.subscribe('page', () => sleep(100).then(() => archived++), SERIAL)
  void crawler.publish('page', new Uint8Array(1))
  await sim.advance('20s')
  assert.equal(archived, 1 + links * maxDepth)
})

test('finishes a cycle whose handlers publish through a queue of the application', async (t) => {
  const jobs = 110
  const { sim, clusters } = await scene(t, 1, 1_024)
  const [cluster] = clusters
  const queue = new TransformStream<() => Promise<void>, () => Promise<void>>()
  const writer = queue.writable.getWriter()
  // This loop does not run in the async context of a handler.
  const work = async () => {
    for await (const task of queue.readable) await task()
  }
  let finished = 0
  const handler = async ({ payload }: Message) => {
    await sleep(1)
    if (payload[0]++ > 0) finished += 1
    else await new Promise((resolve) => writer.write(() => cluster.publish('job', payload).then(resolve)))
  }
  cluster.subscribe('job', handler, SERIAL)
  void work()
  void repeat(jobs, () => cluster.publish('job', new Uint8Array(PAYLOAD_BYTES)))
  await sim.advance('3m')
  assert.equal(finished, jobs)
})
