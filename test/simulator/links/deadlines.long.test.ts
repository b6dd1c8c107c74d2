/** A responder does no work for a caller that has given up. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DeadlineReader, DeadlineWriter } from '../../../src/links/frames/deadline.ts'
import { FRAME, numberOf, payloadStart } from '../../../src/links/frames/protocol.ts'
import type { LinkProcess } from '../../support/link-world.ts'
import { goodput, offer, outcomesOf, resultsOf, service } from '../../unit/links/load.ts'
import { MiB, numbers, tally } from '../../unit/links/scene.ts'

/** Each handles 250 requests a second. */
const HANDLERS: Record<string, (b: LinkProcess) => unknown> = {
  computes: (b) => b.subscribe('work', () => b.work(4)),
  'computes after an await': (b) => b.subscribe('work', () => b.sleep(5).then(() => b.work(4))),
  'waits for a pool': (b) => b.subscribe('work', () => b.sleep(16), { concurrency: 4 }),
  'has mixed costs': (b) => {
    const { random } = b.host.world
    let calls = 0
    // Each run of ten calls has one slow one, at a random place.
    let slow = 0
    b.subscribe('work', () => {
      if (calls % 10 === 0) slow = random.below(10)
      b.work(calls++ % 10 === slow ? 31 : 1)
    })
  },
}

for (const [kind, serve] of Object.entries(HANDLERS)) {
  for (const times of [2, 10]) {
    test(`keeps its goodput at ${times} times the capacity of a handler that ${kind}`, async () => {
      const { world, b, callers } = await service(2)
      serve(b)
      const offers = callers.map((caller) =>
        offer(caller, { perSecond: 125 * times, seconds: 4, timeout: 500 }),
      )
      const outcomes = (await outcomesOf(world, ...offers)).flat()
      const rate = goodput(outcomes, 1_000, 4_000)
      assert.ok(rate >= 0.9 * 250, `${rate} a second`)
      const failures = outcomes.filter(({ result, sentAt }) => result !== 'ok' && sentAt > 1_500)
      const early = failures.filter(
        ({ result, sentAt, endedAt }) => result === 'full' && endedAt - sentAt < 250,
      )
      assert.ok(
        early.length > 0.7 * failures.length,
        `${early.length} of ${failures.length} were refused early`,
      )
      const refused = outcomes.filter(({ result }) => result === 'full').length
      assert.ok(b.stats['links.requests.refused{reason=deadline}'] >= refused)
      assert.ok(b.stats['links.handler.wait.ms.p50'] > 50, `${b.stats['links.handler.wait.ms.p50']} ms`)
    })
  }

  test(`refuses nothing below the capacity of a handler that ${kind}, 1 s after an overload`, async () => {
    const { world, a, b } = await service()
    serve(b)
    const flood = offer(a, { perSecond: 1_250, seconds: 2 })
    const [steady] = await outcomesOf(world, offer(a, { perSecond: 200, seconds: 5 }), flood)
    assert.deepEqual(resultsOf(steady.filter(({ sentAt }) => sentAt >= 3_000)), ['ok'])
  })

  test(`answers a burst that just fits in its timeout, with a handler that ${kind}`, async () => {
    const { world, a, b } = await service()
    serve(b)
    const requests = numbers(1_150).map(() => a.request('b', 'work'))
    assert.deepEqual(await tally(world, requests), { '': 1_150 })
  })
}

test('keeps its goodput with requests so large that they wait at their sender', async () => {
  const { world, a, b } = await service()
  const payload = new Uint8Array(MiB / 4)
  b.subscribe('work', () => b.work(20))
  const [outcomes] = await outcomesOf(world, offer(a, { perSecond: 100, seconds: 5, payload: () => payload }))
  assert.ok(goodput(outcomes, 2_000, 5_000) >= 45, `${goodput(outcomes, 2_000, 5_000)}`)
})

test('keeps its goodput if the network is the bottleneck', async () => {
  const { world, a, b } = await service()
  const payload = new Uint8Array(10_000)
  world.bytesPerMs = 10_000
  b.subscribe('work', () => b.sleep(20))
  const [outcomes] = await outcomesOf(
    world,
    offer(a, { perSecond: 2_000, seconds: 6, payload: () => payload }),
  )
  assert.ok(goodput(outcomes, 1_000, 6_000) >= 900, `${goodput(outcomes, 1_000, 6_000)}`)
})

test('keeps its goodput if each handler keeps requests in the sockets for long', async () => {
  const { world, a, b } = await service()
  b.subscribe('work', () => b.work(200))
  const [outcomes] = await outcomesOf(world, offer(a, { perSecond: 50, seconds: 20 }))
  assert.ok(goodput(outcomes, 4_000, 20_000) >= 4.5, `${goodput(outcomes, 4_000, 20_000)}`)
})

test('refuses the rest of a burst before its timeout, and runs none of it', async () => {
  const { world, a, b } = await service()
  let calls = 0
  b.subscribe('work', () => {
    calls += 1
    b.work(10)
  })
  const results = await tally(
    world,
    numbers(500).map(() => a.request('b', 'work', '', { timeout: 1_000 })),
  )
  assert.deepEqual(results, { '': calls, full: 500 - calls })
  assert.ok(calls >= 95, `${calls}`)
})

test('answers a burst whose first calls are slow', async () => {
  const { world, a, b } = await service()
  let calls = 0
  b.subscribe('work', () => b.work(calls++ < 50 ? 30 : 0.5))
  const [outcomes] = await outcomesOf(world, offer(a, { perSecond: 2_000, seconds: 1, timeout: 5_000 }))
  assert.deepEqual(resultsOf(outcomes), ['ok'])
})

for (const isAsync of [false, true]) {
  test(`answers fast requests behind a slow one, with ${isAsync ? 'an async' : 'a sync'} handler`, async () => {
    const { world, a, b } = await service()
    const take = (ms: number) => (isAsync ? b.sleep(ms) : b.work(ms))
    b.subscribe('work', (message) => take(message.json<number>()), { concurrency: 1 })
    const payload = (index: number) => (index === 40 ? 3_000 : 1)
    const [outcomes] = await outcomesOf(
      world,
      offer(a, { perSecond: 100, seconds: 6, timeout: 3_300, payload }),
    )
    assert.deepEqual(resultsOf(outcomes), ['ok'])
    const slow = numbers(20).map(() => a.request('b', 'work', 200))
    assert.deepEqual(await tally(world, slow), { '': 20 })
    const fast = numbers(20).map(() => a.request('b', 'work', 1, { timeout: 50 }))
    assert.deepEqual(await tally(world, fast), { '': 20 })
  })
}

test('refuses only the request whose own timeout is too short', async () => {
  const { world, a, b } = await service()
  b.subscribe('work', () => b.sleep(100), { concurrency: 1 })
  const timeouts = [5_000, 5_000, 5_000, 150, Number.POSITIVE_INFINITY, 5_000]
  const requests = timeouts.map((timeout) => a.request('b', 'work', '', { timeout }))
  assert.deepEqual(
    [await tally(world, [requests[3]]), await tally(world, requests)],
    [{ full: 1 }, { '': 5, full: 1 }],
  )
})

test('runs no request that has timed out while the responder was blocked', async () => {
  const { world, a, b } = await service()
  const waits: number[] = []
  b.subscribe('work', (message) => void waits.push(world.now - message.json<number>()))
  const load = offer(a, { perSecond: 100, seconds: 3, timeout: 200, payload: () => world.now })
  await world.run(1_000)
  b.work(900)
  await outcomesOf(world, load)
  assert.ok(
    waits.length > 220 && Math.max(...waits) <= 200,
    `${waits.length} ran, after up to ${Math.max(...waits)} ms`,
  )
})

test('a flooding caller does not starve another, nor a flooded topic a cheaper one', async () => {
  const { world, b, callers } = await service(2)
  b.subscribe('work', () => b.work(4))
  b.subscribe('cheap', () => b.work(0.1))
  const [, sameTopic, sameCaller] = await outcomesOf(
    world,
    offer(callers[0], { perSecond: 2_500, seconds: 3 }),
    offer(callers[1], { perSecond: 50, seconds: 3, timeout: 100 }),
    offer(callers[0], { topic: 'cheap', perSecond: 1_000, seconds: 3, timeout: 100 }),
  )
  assert.deepEqual([resultsOf(sameTopic), resultsOf(sameCaller)], [['ok'], ['ok']])
})

function frameOf(bytes: Buffer | undefined) {
  assert.ok(bytes)
  return {
    type: FRAME.deadline,
    number: numberOf(bytes),
    topic: '',
    payload: bytes.subarray(payloadStart(bytes)),
  }
}

test('reads deadlines from any clock, also across the end of its 32 bits', () => {
  for (const offset of [0, -5e9, 2 ** 31 - 1_005, 2 ** 32 - 1_005, 2 ** 33]) {
    const [writer, reader] = [new DeadlineWriter(), new DeadlineReader()]
    const deadlineAfter = (sentAt: number, delay: number) => {
      reader.read(frameOf(writer.frameFor(sentAt + offset + 500, sentAt + offset, 0)), sentAt + delay)
      return reader.deadline - sentAt
    }
    assert.deepEqual(
      [deadlineAfter(1_000, 0), deadlineAfter(1_010, 301), deadlineAfter(1_400, 0)],
      [500, 501, 500],
    )
  }
})

test('trusts a clock again within two ticks after it has paused', () => {
  const [writer, reader] = [new DeadlineWriter(), new DeadlineReader()]
  reader.read(frameOf(writer.frameFor(500, 0, 0)), 0)
  reader.tick()
  reader.tick()
  reader.read(frameOf(writer.frameFor(600, 100, 0)), 1_000)
  assert.equal(reader.deadline, 1_500)
})

test('sends few deadline frames in steady traffic, and one for each earlier or absent deadline', () => {
  const writer = new DeadlineWriter()
  const frames = numbers(1_000).filter((_, now) => writer.frameFor(now + 5_000, now, 0) !== undefined)
  assert.equal(frames.length, 20)
  assert.equal(frameOf(writer.frameFor(5_900, 1_000, 20)).number, 4_880)
  assert.equal(frameOf(writer.frameFor(Number.POSITIVE_INFINITY, 1_000, 0)).number, 0)
  assert.equal(writer.frameFor(2 ** 40, 1_000, 0), undefined)
  assert.equal(frameOf(writer.frameFor(1_100, 1_000, 3_000)).number, 75)
})
