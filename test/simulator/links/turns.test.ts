/** The event loop keeps turning, wherever a handler does its work, and cheap handlers do not pay for that. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { LinkProcess } from '../../helpers/link-world.ts'
import { goodput, offer, outcomesOf, resultsOf, service, watchHealth } from '../../unit/links/load.ts'
import { never, numbers, tally } from '../../unit/links/scene.ts'

/** As with a pipelined database client, one task resumes all calls that have begun since the last one. */
function batched(b: LinkProcess): () => Promise<void> {
  let batch: Promise<void> | undefined
  return () => {
    batch ??= b.sleep(3).then(() => {
      batch = undefined
    })
    return batch
  }
}

const HANDLERS: Record<string, (b: LinkProcess) => () => Promise<unknown>> = {
  'after a settled promise': (b) => () => Promise.resolve().then(() => b.work(2)),
  'after 5 ms of I/O': (b) => () => b.sleep(5).then(() => b.work(2)),
  'after 50 ms of I/O': (b) => () => b.sleep(50).then(() => b.work(2)),
  'after a response that resumes many': (b) => {
    const query = batched(b)
    return () => query().then(() => b.work(2))
  },
  'between two waits': (b) => async () => {
    await b.sleep(5)
    b.work(2)
    await b.sleep(5)
  },
  'in every second call': (b) => {
    let calls = 0
    return async () => void (calls++ % 2 === 0 && (await b.sleep(5).then(() => b.work(4))))
  },
}

for (const [when, handlerOf] of Object.entries(HANDLERS)) {
  test(`answers health checks under overload, if handlers work ${when}`, async () => {
    const { world, b, callers } = await service(2)
    b.subscribe('work', handlerOf(b))
    const slowestCheck = watchHealth(b)
    const offers = callers.map((caller) => offer(caller, { perSecond: 500, seconds: 5 }))
    const rate = goodput((await outcomesOf(world, ...offers)).flat(), 1_000, 5_000)
    assert.ok(slowestCheck() <= 250 && rate >= 450, `${slowestCheck()} ms, ${rate} a second`)
  })

  test(`answers health checks during a backlog of messages, if handlers work ${when}`, async () => {
    const { world, a, b } = await service()
    const handler = handlerOf(b)
    let handled = 0
    b.subscribe('work', () => handler().then(() => handled++))
    const slowestCheck = watchHealth(b)
    for (const _ of numbers(2_000)) void a.publish('work', '', 'b')
    const tookMs = await world.run(10_000, () => handled === 2_000)
    assert.ok(slowestCheck() <= 250 && tookMs < 4_000 / 0.9, `${slowestCheck()} ms, ${tookMs} ms in all`)
  })
}

test('does not take a cheap topic for a measure of an expensive one', async () => {
  const { world, a, b } = await service()
  b.subscribe('cheap', () => b.sleep(5))
  b.subscribe('work', () => b.sleep(5).then(() => b.work(2)))
  await tally(
    world,
    numbers(2_000).map(() => a.request('b', 'cheap')),
  )
  const slowestCheck = watchHealth(b)
  assert.deepEqual(
    await tally(
      world,
      numbers(1_000).map(() => a.request('b', 'work')),
    ),
    { '': 1_000 },
  )
  assert.ok(slowestCheck() <= 250, `${slowestCheck()} ms`)
})

for (const [waitMs, timeout] of [
  [0, 100],
  [20, 150],
  [800, 1_000],
]) {
  test(`answers a first burst of cheap calls that wait ${waitMs} ms within ${timeout} ms`, async () => {
    const { world, a, b } = await service()
    b.subscribe('work', () => b.sleep(waitMs).then(() => b.work(0.01)))
    const requests = numbers(1_000).map(() => a.request('b', 'work', '', { timeout }))
    assert.deepEqual(await tally(world, requests), { '': 1_000 })
  })
}

test('starts handlers that never finish within a second, also on many topics', async () => {
  const { world, a, b } = await service()
  let started = 0
  for (const topic of numbers(2_000)) b.subscribe(topic, () => ++started && never())
  for (const topic of numbers(2_000)) void a.publish(topic, '', 'b')
  await world.run(1_000)
  assert.equal(started, 2_000)
})

for (const [workMs, pauseMs] of [
  [2, 0],
  [100, 0],
  [300, 700],
]) {
  test(`keeps up beside an application that works for ${workMs} ms after pauses of ${pauseMs} ms`, async () => {
    const { world, a, b } = await service()
    b.subscribe('work', () => b.sleep(5).then(() => b.work(0.01)))
    void (async () => {
      for (; ; await b.sleep(pauseMs)) b.work(workMs)
    })()
    const [outcomes] = await outcomesOf(world, offer(a, { perSecond: 1_000, seconds: 6, timeout: 2_000 }))
    assert.deepEqual(resultsOf(outcomes), ['ok'])
  })
}

test('bounds a turn of expensive handlers although the thread is busy by itself', async () => {
  const { world, a, b } = await service()
  let [inTurn, mostInTurn] = [0, 0]
  b.subscribe('work', async () => {
    await b.sleep(1)
    b.work(2)
    mostInTurn = Math.max(mostInTurn, ++inTurn)
  })
  void (async () => {
    for (; ; await b.sleep(0)) {
      b.work(40)
      inTurn = 0
    }
  })()
  await outcomesOf(world, offer(a, { perSecond: 2_000, seconds: 4 }))
  assert.ok(mostInTurn > 10 && mostInTurn <= 125, `${mostInTurn}`)
})
