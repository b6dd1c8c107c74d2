/** Rules that combine several calls or attempts, with two that differ. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'

const sleep = (milliseconds: number) => new Promise((resolve) => setTimeout(resolve, milliseconds))

async function scene(t: TestContext) {
  const sim = await simulate({ nodes: 3, options: { suspicionMult: 100 } })
  t.after(() => sim.end())
  const [caller, worker, other] = sim.nodes.map(({ cluster }) => cluster)
  worker.subscribe('wait', (message) => sleep(message.json()))
  worker.subscribe('stream', async function* (message) {
    yield 'first'
    yield await sleep(message.json()).then(() => 'last')
  })
  return { sim, caller, worker, other }
}

const TIMEOUT = { timeout: 18_000 }
const CALLS: Record<string, (caller: Cluster, ms: number) => Promise<unknown>> = {
  request: (caller, ms) => caller.request('n2', 'wait', ms, TIMEOUT),
  job: (caller, ms) => caller.requestAny('wait', ms, { timeout: 60_000 }),
  stream: async (caller, ms) => {
    for await (const _ of await caller.request('n2', 'stream', ms, { timeout: 60_000, stream: true }));
  },
}

// A drain waits before and after its leave, so it would cover two calls even if each wait saw only one.
for (const [kind, call] of Object.entries(CALLS))
  for (const durations of [
    [5_000, 10_000, 15_000],
    [10_000, 15_000, 5_000],
    [15_000, 5_000, 10_000],
  ])
    test(`a drain waits for each ${kind}, with durations of ${durations.join(', ')} ms`, async (t) => {
      const { sim, caller } = await scene(t)
      const outcomes = durations.map((ms) =>
        call(caller, ms).then(
          () => 'answered',
          ({ reason, code }) => reason ?? code,
        ),
      )
      await sim.advance('500ms')
      assert.equal((await sim.settled(caller.drain())).how, 'done')
      await sim.settled(caller.shutdown())
      assert.deepEqual(await sim.settled(Promise.all(outcomes)), ['answered', 'answered', 'answered'])
    })

async function failuresOf(cluster: Cluster): Promise<Record<string, number>> {
  const counts = Object.entries((await cluster.stats()).links)
  return Object.fromEntries(
    counts.filter(([name, count]) => name.startsWith('links.requests.failed') && count > 0),
  )
}

test('requestOwner() counts the reason of its last attempt', async (t) => {
  const { sim, caller, other } = await scene(t)
  other.subscribe('throws', () => assert.fail('refused'))
  const call = caller.requestOwner('key', 'throws', '', { tags: { role: 'web' } })
  void other.setTags({ role: 'web' })
  await sim.settled(assert.rejects(call, { reason: 'threw' }))
  assert.deepEqual(await sim.settled(failuresOf(caller)), { 'links.requests.failed{reason=threw}': 1 })
})

test('requestOwner() counts a timeout, not the recall that arrives after its deadline', async (t) => {
  const { sim, caller, worker, other } = await scene(t)
  const [callerNode, workerNode] = sim.nodes
  const tags = { role: 'worker' }
  await sim.settled(Promise.all([worker.setTags(tags), other.setTags(tags), caller.waitFor({ tags }, 2)]))
  let key = 0
  while (caller.owner(`${key}`, { tags })?.name !== 'n2') key += 1
  worker.subscribe('job', () => sleep(6_000), { concurrency: 1 })
  other.request('n2', 'job', '', TIMEOUT).catch(() => undefined)
  await sim.advance('100ms')
  const call = caller.requestOwner(`${key}`, 'job', '', { tags, timeout: 4_000 })
  const rejected = assert.rejects(call, { reason: 'timeout', mayHaveRun: false })
  await sim.advance('100ms')
  worker.drain().catch(() => undefined)
  await sim.advance('1s')
  // The caller sends its recall, and reads the reply only after the deadline.
  workerNode.block()
  other.subscribe('job', () => 'done')
  await sim.advance('1s')
  callerNode.block()
  workerNode.unblock()
  await sim.advance('2s')
  callerNode.unblock()
  await sim.settled(rejected)
  assert.deepEqual(await sim.settled(failuresOf(caller)), { 'links.requests.failed{reason=timeout}': 1 })
})
