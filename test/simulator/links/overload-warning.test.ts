/** A queue inside a handler causes a warning, and other late calls do not. `turns.long.test.ts` has handlers that compute. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { MessageHandler } from '../../../src/links/types.ts'
import type { LinkProcess } from '../../support/link-world.ts'
import { offer, outcomesOf, resultsOf, service } from '../../unit/links/load.ts'
import { numbers } from '../../unit/links/scene.ts'

type Handlers = Record<string, (b: LinkProcess) => MessageHandler>

const randomBelow = (b: LinkProcess, limit: number): number => b.host.world.random.below(limit)
const whenAborted = (signal: AbortSignal) =>
  new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()))

/** One connection, which answers 100 queries a second. */
function pooled(b: LinkProcess, queryMs = () => 10): () => Promise<void> {
  let last = Promise.resolve()
  return () => (last = last.then(() => b.sleep(queryMs())))
}

async function warningsOf(handlerOf: Handlers[string], concurrency?: number): Promise<string[]> {
  const { world, a, b } = await service()
  b.subscribe('work', handlerOf(b), { concurrency })
  const [outcomes] = await outcomesOf(world, offer(a, { perSecond: 300, seconds: 4 }))
  assert.ok(resultsOf(outcomes).some((result) => result.startsWith('timeout')))
  return b.overloaded
}

const QUEUES: Handlers = {
  'a pool': pooled,
  'a pool with uneven queries': (b) => pooled(b, () => randomBelow(b, 20)),
  'a pool behind a cache': (b) => {
    const query = pooled(b)
    return async () => randomBelow(b, 2) === 0 || query()
  },
}

for (const [name, handlerOf] of Object.entries(QUEUES))
  test(`warns once of a handler that overloads ${name}`, async () => {
    assert.deepEqual(await warningsOf(handlerOf), ['work: late'])
  })

const WAITS: Handlers = {
  'long polls that end with their signal': () => (message) => whenAborted(message.signal),
  'long polls of which some get an event': (b) => (message) =>
    Promise.race([whenAborted(message.signal), b.sleep(randomBelow(b, 4_000))]),
  'long polls that outlast their callers': (b) => () => b.sleep(1_500),
  'long polls that end at random': (b) => () => b.sleep(randomBelow(b, 3_000)),
  'long polls that end together': (b) => () => b.sleep(2_000 - (b.host.world.now % 2_000)),
  'a dependency that becomes slow': (b) => () => b.sleep(b.host.world.now < 1_500 ? 200 : 1_500),
}

for (const [name, handlerOf] of Object.entries(WAITS))
  test(`does not warn of ${name}`, async () => {
    assert.deepEqual(await warningsOf(handlerOf), [])
  })

test('does not warn of a dependency that slows down steadily', async () => {
  const { world, a, b } = await service()
  b.subscribe('work', () => b.sleep(300 + world.now / 15))
  const [outcomes] = await outcomesOf(world, offer(a, { perSecond: 100, seconds: 13 }))
  assert.ok(resultsOf(outcomes).some((result) => result.startsWith('timeout')))
  assert.deepEqual(b.overloaded, [])
})

test('does not warn of a subscription that has `concurrency`', async () => {
  assert.deepEqual(await warningsOf(pooled, 500), [])
})

test('does not warn of a queue whose requests are answered in time', async () => {
  const { world, a, b } = await service()
  b.subscribe('work', pooled(b))
  const [outcomes] = await outcomesOf(world, offer(a, { perSecond: 400, seconds: 1, timeout: 5_000 }))
  assert.deepEqual(resultsOf(outcomes), ['ok'])
  assert.deepEqual(b.overloaded, [])
})

test('warns of at most ten topics', async () => {
  const { world, a, b } = await service()
  for (const topic of numbers(12)) b.subscribe(topic, pooled(b))
  await outcomesOf(world, ...numbers(12).map((topic) => offer(a, { topic, perSecond: 2_000, seconds: 0.1 })))
  await world.run(2_000)
  assert.equal(b.overloaded.length, 10)
})
