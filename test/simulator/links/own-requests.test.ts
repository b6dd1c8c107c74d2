/** Which of its own pending requests a drain waits for. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { presence } from 'folkmoot/presence'
import { simulate } from 'folkmoot/simulator'

/** A drain without work takes less. */
const IDLE_DRAIN_MS = 4_000

const sleep = (milliseconds: number) => new Promise((resolve) => setTimeout(resolve, milliseconds))
const outcomeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'answered',
    ({ reason, code }) => reason ?? code,
  )

async function scene(t: TestContext) {
  const sim = await simulate({ nodes: 3, options: { suspicionMult: 100 } })
  t.after(() => sim.end())
  const [caller, worker, other] = sim.nodes.map(({ cluster }) => cluster)
  worker.subscribe('wait', (message) => sleep(message.json()), { concurrency: 1 })
  const stop = async (deadline?: number): Promise<number> => {
    const startedAt = performance.now()
    assert.equal((await caller.drain({ deadline })).how, 'done')
    const ms = performance.now() - startedAt
    await caller.shutdown()
    return ms
  }
  return { sim, caller, worker, other, stop: (deadline?: number) => sim.settled(stop(deadline)) }
}

for (const delayMs of [0, 1_000])
  test(`a request that a timer starts ${delayMs} ms into a drain is answered`, async (t) => {
    const { caller, stop } = await scene(t)
    const call = outcomeOf(
      sleep(delayMs).then(() => caller.request('n2', 'wait', 9_000, { timeout: 18_000 })),
    )
    await stop()
    assert.equal(await call, 'answered')
  })

test('a message that is published after the response still arrives', async (t) => {
  const { caller, other, stop } = await scene(t)
  const received: string[] = []
  other.subscribe('result', (message) => void received.push(message.text()))
  void outcomeOf(
    caller.request('n2', 'wait', 9_000, { timeout: 18_000 }).then(() => caller.publish('result', '끝')),
  )
  await stop()
  assert.deepEqual(received, ['끝'])
})

test('a call that is recalled after the leave is answered by the next owner', async (t) => {
  const { sim, caller, worker, other, stop } = await scene(t)
  other.subscribe('wait', () => sleep(3_000))
  let key = 0
  while (caller.owner(`${key}`, { tags: {} })?.name !== 'n2') key += 1
  void outcomeOf(other.request('n2', 'wait', 9_000, { timeout: 18_000 }))
  await sim.advance('100ms')
  const call = outcomeOf(caller.requestOwner(`${key}`, 'wait', 0, { tags: {}, timeout: 18_000 }))
  void outcomeOf(sleep(IDLE_DRAIN_MS).then(() => worker.drain()))
  await stop()
  assert.equal(await call, 'answered')
})

test('a loop of long polls holds a drain for one poll', async (t) => {
  const { caller, stop } = await scene(t)
  let polls = 0
  const loop = async () => {
    for (; ; polls++) await caller.request('n2', 'wait', 5_000, { timeout: 6_000 })
  }
  void outcomeOf(loop())
  await stop()
  assert.equal(polls, 1)
})

for (const timeout of [21_000, Number.POSITIVE_INFINITY])
  test(`a request with a timeout of ${timeout} ms does not hold a drain`, async (t) => {
    const { caller, stop } = await scene(t)
    const call = outcomeOf(caller.request('n2', 'wait', 9_000, { timeout }))
    assert.ok((await stop()) < IDLE_DRAIN_MS)
    assert.equal(await call, 'ERR_CLUSTER_CLOSED')
  })

test('a call that was repeated is answered, whatever its timeout', async (t) => {
  const { sim, caller, worker, stop } = await scene(t)
  const call = outcomeOf(
    caller.requestOwner('key', 'late', '', { tags: {}, name: 'n2', timeout: Number.POSITIVE_INFINITY }),
  )
  await sim.advance('90ms')
  worker.subscribe('late', () => sleep(9_000))
  await stop()
  assert.equal(await call, 'answered')
})

test('a call that has failed after its retries does not hold a drain', async (t) => {
  const { sim, caller, stop } = await scene(t)
  assert.equal(
    await sim.settled(outcomeOf(caller.requestOwner('key', 'none', '', { tags: {}, timeout: 90 }))),
    'no-subscriber',
  )
  assert.ok((await stop()) < IDLE_DRAIN_MS)
})

test('the requests of presence do not hold a drain', async (t) => {
  const { sim, caller, worker, stop } = await scene(t)
  let polls = 0
  worker.subscribe('folkmoot.presence/online', () => ++polls && sleep(60_000))
  void outcomeOf(presence(caller, 'online'))
  await sim.advance('1s')
  assert.equal(polls, 1)
  assert.ok((await stop(60_000)) < IDLE_DRAIN_MS)
})

test('the warm-up of a link to a blocked member does not hold a drain', async (t) => {
  const { sim, caller, stop } = await scene(t)
  sim.nodes[1].block()
  void outcomeOf(caller.warmUp({ timeout: 18_000 }))
  // The blocked member does not confirm the drain either, which takes 5 s.
  assert.ok((await stop()) < 5_000 + IDLE_DRAIN_MS)
})

test('a leave waits for a call that is being repeated', async (t) => {
  const { sim, caller, worker } = await scene(t)
  const call = outcomeOf(caller.requestOwner('key', 'late', '', { tags: {}, name: 'n2' }))
  await sim.advance('90ms')
  worker.subscribe('late', () => sleep(2_500))
  await sim.settled(caller.leave().then(() => caller.shutdown()))
  assert.equal(await call, 'answered')
})
