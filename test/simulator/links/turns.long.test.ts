/** The event loop keeps turning, wherever a handler does its work, and cheap handlers do not pay for that. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { LinkProcess } from '../../support/link-world.ts'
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

/** One read of a socket resumes all calls whose responses have arrived, so their ends hide their work. */
function pipelined(b: LinkProcess, queryMs: number): () => Promise<void> {
  const arrived: (() => void)[] = []
  const read = () => {
    for (const resume of arrived.splice(0)) resume()
  }
  return () =>
    new Promise((resume) => {
      void b.host.world.sleep(queryMs).then(() => arrived.push(resume) === 1 && b.soon(read))
    })
}

const randomOf = (b: LinkProcess): number => b.host.world.random.below(1_000) / 1_000

type Handler = (b: LinkProcess) => () => Promise<unknown>

/** The default timeout of a Kubernetes probe. */
const MAX_CHECK_MS = 1_000
/** Each handler works for 2 ms on average. */
const CAPACITY = 500

/** The pacing sees their work in the first long turn. */
const VISIBLE: Record<string, Handler> = {
  'after a settled promise': (b) => () => Promise.resolve().then(() => b.work(2)),
  'after 5 ms of I/O': (b) => () => b.sleep(5).then(() => b.work(2)),
  'after 50 ms of I/O': (b) => () => b.sleep(50).then(() => b.work(2)),
  'after 200 ms of I/O': (b) => () => b.sleep(200).then(() => b.work(2)),
  'after a response that resumes many': (b) => {
    const query = batched(b)
    return () => query().then(() => b.work(2))
  },
  'in every second call': (b) => {
    let calls = 0
    return async () => void (calls++ % 2 === 0 && (await b.sleep(5).then(() => b.work(4))))
  },
}

/** This work looks like that of the application, until a request finishes too late. */
const betweenTwoWaits: Handler = (b) => async () => {
  await b.sleep(5)
  b.work(2)
  await b.sleep(5)
}

/** The thread idles now and then if I/O takes far longer than a paced turn. */
const minShareOf = (when: string): number => (when.includes('200 ms') ? 0.8 : 0.9)

for (const [when, handlerOf] of Object.entries(VISIBLE))
  test(`answers health checks under overload, if handlers work ${when}`, async () => {
    const { world, b, callers } = await service(2)
    b.subscribe('work', handlerOf(b))
    const slowestCheck = watchHealth(b)
    const offers = callers.map((caller) => offer(caller, { perSecond: CAPACITY, seconds: 4 }))
    const rate = goodput((await outcomesOf(world, ...offers)).flat(), 1_000, 4_000)
    assert.ok(slowestCheck() <= MAX_CHECK_MS, `${slowestCheck()} ms`)
    assert.ok(rate >= minShareOf(when) * CAPACITY, `${rate} a second`)
  })

test('recovers from the first late requests of an overload, if handlers work between two waits', async () => {
  const { world, a, b } = await service()
  b.subscribe('work', betweenTwoWaits(b))
  const outcomes = outcomesOf(world, offer(a, { perSecond: 2 * CAPACITY, seconds: 6 }))
  let slowestCheck = () => Number.NaN
  void world.sleep(3_000).then(() => (slowestCheck = watchHealth(b)))
  const rate = goodput((await outcomes)[0], 3_000, 6_000)
  assert.ok(slowestCheck() <= MAX_CHECK_MS, `${slowestCheck()} ms`)
  assert.ok(rate >= 0.9 * CAPACITY, `${rate} a second`)
})

for (const [when, handlerOf] of Object.entries({ ...VISIBLE, 'between two waits': betweenTwoWaits }))
  test(`answers health checks after the first calls of a backlog of messages, if handlers work ${when}`, async () => {
    // Up to 1,024 calls start at once, and as many may follow before the first of them show their cost.
    const [count, unpaced] = [4_000, 2_048]
    const { world, a, b } = await service()
    const handler = handlerOf(b)
    let handled = 0
    b.subscribe('work', () => handler().then(() => handled++))
    for (const _ of numbers(count)) void a.publish('work', '', 'b')
    const firstMs = await world.run(10_000, () => handled >= unpaced)
    const slowestCheck = watchHealth(b)
    const tookMs = firstMs + (await world.run(10_000, () => handled === count))
    assert.ok(slowestCheck() <= MAX_CHECK_MS, `${slowestCheck()} ms`)
    assert.ok(tookMs < (1_000 * count) / CAPACITY / minShareOf(when), `${tookMs} ms in all`)
  })

/** The cost of a call in ms, for a random number below 1. Each mean is 2 ms. */
const UNEVEN_COSTS: Record<string, (random: number) => number> = {
  'between 0 and 4 ms': (random) => 4 * random,
  '11 ms for one call in ten': (random) => (random < 0.1 ? 11 : 1),
  '21 ms for one call in twenty': (random) => (random < 0.05 ? 21 : 1),
}

for (const [name, costOf] of Object.entries(UNEVEN_COSTS))
  test(`keeps its goodput and short turns in a long overload, if handlers cost ${name}`, async () => {
    const { world, a, b } = await service()
    b.subscribe('work', () => b.sleep(5).then(() => b.work(costOf(randomOf(b)))))
    const outcomes = outcomesOf(world, offer(a, { perSecond: 2 * CAPACITY, seconds: 12 }))
    let slowestCheck = () => Number.NaN
    void world.sleep(5_000).then(() => (slowestCheck = watchHealth(b)))
    const rate = goodput((await outcomes)[0], 5_000, 12_000)
    assert.ok(slowestCheck() <= MAX_CHECK_MS, `${slowestCheck()} ms`)
    assert.ok(rate >= 0.9 * CAPACITY, `${rate} a second`)
  })

test('answers health checks within 250 ms from the start, if the handler has `concurrency`', async () => {
  const { world, a, b } = await service()
  b.subscribe('work', betweenTwoWaits(b), { concurrency: 20 })
  const slowestCheck = watchHealth(b)
  const [outcomes] = await outcomesOf(world, offer(a, { perSecond: 10 * CAPACITY, seconds: 2 }))
  assert.ok(slowestCheck() <= 250, `${slowestCheck()} ms`)
  assert.ok(goodput(outcomes, 1_000, 2_000) >= 0.7 * CAPACITY)
})

test('answers every request of a cheap topic beside an overloaded one', async () => {
  const { world, a, b } = await service()
  b.subscribe('cheap', () => b.sleep(100).then(() => b.work(0.01)))
  b.subscribe('work', () => b.sleep(5).then(() => b.work(2)))
  const [cheap, expensive] = await outcomesOf(
    world,
    offer(a, { topic: 'cheap', perSecond: 800, seconds: 4 }),
    offer(a, { perSecond: 2 * CAPACITY, seconds: 4 }),
  )
  assert.deepEqual(resultsOf(cheap), ['ok'])
  assert.ok(goodput(expensive, 1_000, 4_000) >= 0.9 * CAPACITY)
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

/** The length of the application's next task, and of the pause after it, for a random number below 1. */
const APPLICATIONS: Record<string, (random: number) => [workMs: number, pauseMs: number]> = {
  'tasks of 2 ms': () => [2, 0],
  'tasks of 100 ms': () => [100, 0],
  'tasks of 100 ms with pauses of 10 ms': () => [100, 10],
  'a task of 300 ms each second': () => [300, 700],
  'tasks of up to 400 ms': (random) => [400 * random ** 2, 0],
}

function keepBusy(b: LinkProcess, application: (typeof APPLICATIONS)[string]): void {
  void (async () => {
    for (;;) {
      const [workMs, pauseMs] = application(randomOf(b))
      b.work(workMs)
      await b.sleep(pauseMs)
    }
  })()
}

for (const [name, application] of Object.entries(APPLICATIONS))
  test(`answers a steady rate and bursts of calls that only wait, beside ${name}`, async () => {
    const { world, a, b } = await service()
    b.subscribe('work', () => b.sleep(10).then(() => b.work(0.01)))
    b.subscribe('slow', () => b.sleep(500))
    keepBusy(b, application)
    const timeout = 2_500
    const burstAt = (ms: number) =>
      world.sleep(ms).then(() => offer(a, { topic: 'slow', perSecond: 250_000, seconds: 0.008, timeout }))
    const offers = [offer(a, { perSecond: 200, seconds: 6, timeout }), burstAt(0), burstAt(3_000)]
    assert.deepEqual(resultsOf((await outcomesOf(world, ...offers)).flat()), ['ok'])
  })

test('answers the other requests of a busy application although slow I/O makes some late', async () => {
  const { world, a, b } = await service()
  b.subscribe('slow', () => b.sleep(1_200))
  b.subscribe('work', () => b.sleep(300))
  keepBusy(b, () => [100, 0])
  const [, outcomes] = await outcomesOf(
    world,
    offer(a, { topic: 'slow', perSecond: 100, seconds: 5 }),
    offer(a, { perSecond: 400, seconds: 5 }),
  )
  assert.deepEqual(resultsOf(outcomes), ['ok'])
})

for (const costMs of [2, 30])
  test(`answers a burst soon after handlers of ${costMs} ms have become cheap`, async () => {
    const { world, a, b } = await service()
    let workMs = costMs
    b.subscribe('work', () => b.sleep(5).then(() => b.work(workMs)))
    await outcomesOf(world, offer(a, { perSecond: 2_000 / costMs, seconds: 2 }))
    workMs = 0
    const requests = numbers(1_000).map(() => a.request('b', 'work', '', { timeout: 1_000 }))
    assert.deepEqual(await tally(world, requests), { '': 1_000 })
  })

test('stops refusing when an overload has ended, although many tasks keep the turns long', async () => {
  const { world, a, b } = await service()
  let workMs = 2
  b.subscribe('work', () => b.sleep(5 + 100 * randomOf(b)).then(() => b.work(workMs)))
  // As with 200 HTTP clients, a turn takes about 400 ms.
  for (const _ of numbers(200)) keepBusy(b, (random) => [4 * random, 100 * randomOf(b)])
  void world.sleep(3_000).then(() => (workMs = 0.01))
  const [outcomes] = await outcomesOf(world, offer(a, { perSecond: 1_000, seconds: 9, timeout: 2_000 }))
  assert.ok(resultsOf(outcomes).includes('full'))
  assert.deepEqual(resultsOf(outcomes.filter(({ sentAt }) => sentAt >= 6_000)), ['ok'])
})

test('gives synchronous handlers their share of a thread that the application keeps busy', async () => {
  const { world, a, b } = await service()
  b.subscribe('work', () => b.work(5))
  keepBusy(b, () => [100, 0])
  const [outcomes] = await outcomesOf(world, offer(a, { perSecond: 60, seconds: 8, timeout: 2_000 }))
  assert.deepEqual(resultsOf(outcomes), ['ok'])
})

test('answers in time what overloaded synchronous handlers do in their share of a busy thread', async () => {
  const { world, a, b } = await service()
  b.subscribe('work', () => b.work(2))
  keepBusy(b, () => [100, 0])
  const [outcomes] = await outcomesOf(world, offer(a, { perSecond: 2 * CAPACITY, seconds: 5 }))
  const rate = goodput(outcomes, 2_000, 5_000)
  assert.ok(rate >= 0.7 * (CAPACITY / 2), `${rate} a second`)
})

test('lets asynchronous handlers take most of a thread that the application keeps busy', async () => {
  const { world, a, b } = await service()
  b.subscribe('work', () => b.sleep(5).then(() => b.work(2)))
  keepBusy(b, () => [60, 0])
  const [outcomes] = await outcomesOf(world, offer(a, { perSecond: 300, seconds: 6, timeout: 2_000 }))
  assert.deepEqual(resultsOf(outcomes), ['ok'])
})

test('bounds a turn of expensive handlers although the thread is busy by itself', async () => {
  const { world, a, b } = await service()
  b.subscribe('work', () => b.sleep(1).then(() => b.work(2)))
  keepBusy(b, () => [40, 0])
  const slowestCheck = watchHealth(b)
  const [outcomes] = await outcomesOf(world, offer(a, { perSecond: 4 * CAPACITY, seconds: 3 }))
  assert.ok(slowestCheck() <= MAX_CHECK_MS, `${slowestCheck()} ms`)
  assert.ok(goodput(outcomes, 1_000, 3_000) >= CAPACITY / 2)
})

/** Clients request one page of 6 ms after another. */
function servePages(b: LinkProcess, clients: number): void {
  for (const _ of numbers(clients)) keepBusy(b, () => [6, 1])
}

for (const [name, waitMs, pauseMs, timeout, application] of [
  ['20 HTTP clients', 200, 1_300, 2_500, (b) => servePages(b, 20)],
  ['60 HTTP clients', 200, 1_300, 3_200, (b) => servePages(b, 60)],
  ['tasks of 100 ms', 200, 1_300, 2_500, (b) => keepBusy(b, () => [100, 10])],
  // These leave little time to spare.
  ['20 HTTP clients', 200, 1_600, 2_300, (b) => servePages(b, 20)],
  ['20 HTTP clients', 10, 3_000, 3_600, (b) => servePages(b, 20)],
] satisfies [string, number, number, number, (b: LinkProcess) => void][])
  test(`answers all calls that wait ${waitMs} ms although the process pauses for ${pauseMs} ms, beside ${name}`, async () => {
    const { world, a, b } = await service()
    b.subscribe('work', () => b.sleep(waitMs))
    application(b)
    void b.sleep(1_500).then(() => b.work(pauseMs))
    const [outcomes] = await outcomesOf(world, offer(a, { perSecond: 500, seconds: 4, timeout }))
    assert.deepEqual(resultsOf(outcomes), ['ok'])
    assert.deepEqual(b.overloaded, [])
  })

test('answers all calls that only wait when the application begins a job in chunks of 300 ms', async () => {
  const { world, a, b } = await service()
  b.subscribe('work', () => b.sleep(20))
  void b.sleep(500).then(() => keepBusy(b, () => [300, 10]))
  const [outcomes] = await outcomesOf(world, offer(a, { perSecond: 600, seconds: 3 }))
  assert.deepEqual(resultsOf(outcomes), ['ok'])
  assert.deepEqual(b.overloaded, [])
})

test('warns of a handler that blocks after slow I/O whose responses arrive together', async () => {
  const { world, a, b } = await service()
  const query = pipelined(b, 200)
  b.subscribe('work', async () => {
    await query()
    b.work(8)
  })
  await outcomesOf(world, offer(a, { perSecond: 250, seconds: 4 }))
  assert.deepEqual(b.overloaded, ['work: blocking'])
})

for (const [concurrency, expected] of [
  [undefined, ['work: blocking']],
  [32, []],
] as const)
  test(`warns ${concurrency ? 'of no handler with' : 'once of a blocking handler without'} concurrency`, async () => {
    const { world, a, b } = await service()
    const handler = async () => {
      await b.sleep(5)
      b.work(10)
      await b.sleep(5)
    }
    b.subscribe('work', handler, { concurrency })
    await outcomesOf(world, offer(a, { perSecond: 200, seconds: 6 }))
    assert.deepEqual(b.overloaded, expected)
  })

for (const [name, application] of Object.entries({
  'tasks of up to 1.5 s': (b) => keepBusy(b, (random) => [1_500 * random ** 2, 0]),
  'rare pauses among short tasks': (b) => keepBusy(b, (random) => [random < 0.05 ? 1_300 : 150 * random, 0]),
  '200 HTTP clients': (b) => servePages(b, 200),
} satisfies Record<string, (b: LinkProcess) => void>))
  test(`does not warn of a handler whose requests are late because of ${name}`, async () => {
    const { world, a, b } = await service()
    b.subscribe('work', () => b.sleep(600 * randomOf(b)))
    application(b)
    const [outcomes] = await outcomesOf(world, offer(a, { perSecond: 100, seconds: 12 }))
    assert.ok(resultsOf(outcomes).some((result) => result.startsWith('timeout')))
    assert.deepEqual(b.overloaded, [])
  })
