/** The option `concurrency` of a subscription. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { offer, outcomesOf, resultsOf, service } from '../load.ts'
import { never, numbers, resultOf, tally } from '../scene.ts'

test('bounds the running handlers of all senders, for requests, messages and calls of the process itself', async () => {
  const { world, b, callers } = await service(3)
  let [running, most, handled] = [0, 0, 0]
  const handler = async () => {
    most = Math.max(most, ++running)
    await b.sleep(1 + world.random.below(10))
    running -= 1
    handled += 1
  }
  b.subscribe('work', handler, { concurrency: 3 })
  const requests = [...callers, b].flatMap((sender) =>
    numbers(50).map(() => {
      void sender.publish('work', '', 'b')
      return sender.request('b', 'work')
    }),
  )
  assert.deepEqual(await tally(world, requests), { '': 200 })
  assert.equal(most, 3)
  assert.equal(handled, 400)
  assert.equal(b.stats['links.held.bytes'], 0)
})

test('with 1, ends each call before the next, in the order of each sender, also after errors', async () => {
  const { world, b, callers } = await service(2)
  const steps: string[] = []
  b.subscribe(
    'work',
    async (message) => {
      steps.push(message.text())
      await b.sleep(world.random.below(5))
      steps.push(message.text())
      if (steps.length % 7 === 0) throw new Error('no')
    },
    { concurrency: 1 },
  )
  for (const [index, sender] of callers.entries())
    for (const number of numbers(100)) void sender.publish('work', `${index} ${number}`, 'b')
  await world.run(5_000)
  const starts = steps.filter((_, index) => index % 2 === 0)
  assert.deepEqual(
    steps,
    starts.flatMap((text) => [text, text]),
  )
  for (const index of [0, 1])
    assert.deepEqual(
      starts.filter((text) => text.startsWith(`${index}`)),
      numbers(100).map((n) => `${index} ${n}`),
    )
})

test('gives each sender its turn', async () => {
  const { world, b, callers } = await service(4)
  b.subscribe('work', () => b.sleep(10), { concurrency: 1 })
  const floods = callers.slice(1).map((caller) => offer(caller, { perSecond: 500, seconds: 3 }))
  const [quiet] = await outcomesOf(
    world,
    offer(callers[0], { perSecond: 20, seconds: 3, timeout: 100 }),
    ...floods,
  )
  assert.deepEqual(resultsOf(quiet), ['ok'])
})

test('lets requests wait for a slow handler as long as their timeout allows', async () => {
  const { world, a, b } = await service()
  b.subscribe('work', () => b.sleep(5_000), { concurrency: 1 })
  const requests = numbers(4).map(() => a.request('b', 'work', '', { timeout: 30_000 }))
  assert.deepEqual(await tally(world, requests), { '': 4 })
})

test('limits each subscription of a topic by itself, and a request only by the first', async () => {
  const { world, a, b } = await service()
  const started = [0, 0]
  b.subscribe('work', () => b.sleep(100).then(() => void started[0]++), { concurrency: 5 })
  const second = b.subscribe('work', () => ++started[1] && never(), { concurrency: 2 })
  for (const _ of numbers(2)) void a.publish('work', '', 'b')
  assert.deepEqual(await tally(world, [a.request('b', 'work')]), { '': 1 })
  for (const _ of numbers(4)) void a.publish('work', '', 'b')
  await world.run(200)
  assert.deepEqual(started, [3, 2])
  second.close()
  await world.run(101)
  assert.deepEqual(started, [7, 2])
})

test('lets the next sender in when the first has given up', async () => {
  const { world, b, callers } = await service(2)
  b.subscribe('work', () => b.sleep(50), { concurrency: 1 })
  const controller = new AbortController()
  const first = [undefined, controller.signal].map((signal) =>
    callers[0].request('b', 'work', '', { signal }),
  )
  void tally(world, first)
  await world.run(10)
  const second = callers[1].request('b', 'work', '', { timeout: 200 })
  await world.run(10)
  controller.abort()
  assert.equal(resultOf(await world.outcome(second)), '')
})

test('ends the wait of a handler for its own topic by a refusal', async () => {
  const { world, a, b } = await service()
  b.subscribe('work', () => b.request('b', 'work', '', { timeout: 2_000 }).catch(resultOf), {
    concurrency: 1,
  })
  assert.equal(resultOf(await world.outcome(a.request('b', 'work'))), 'full')
})

test('holds up a publisher without loss, until the handler is stuck', async () => {
  const { world, a, b } = await service()
  let [published, handled] = [0, 0]
  b.subscribe('work', () => (++handled > 20 ? never() : b.sleep(2_000)), { concurrency: 1 })
  const payload = new Uint8Array(2 ** 20)
  const publishing = (async () => {
    for (; published < 100; published++) await a.publish('work', payload, 'b')
  })()
  await world.run(60_000)
  assert.ok(published < 30, `${published}`)
  assert.equal(handled, 21)
  assert.deepEqual(b.stuck, [])
  assert.equal(a.stats['links.messages.dropped'], undefined)
  await world.outcome(publishing, 20_000)
  assert.deepEqual(b.stuck, [['work', 'caller 0', 1]])
})

test('reports the calls that wait when the member ends', async () => {
  const { world, a, b } = await service()
  b.subscribe('work', never, { concurrency: 1 })
  for (const _ of numbers(3)) void a.publish('work', '', 'b')
  await world.run(10)
  b.links.receiver.inbox.cut()
  assert.deepEqual(
    b.failures.map(([, reason]) => reason),
    ['cut', 'cut', 'cut'],
  )
})

test('takes only a positive integer or Infinity', async () => {
  const { b } = await service()
  for (const concurrency of [0, -1, 1.5, Number.NaN, '2', null] as number[])
    assert.throws(() => b.subscribe('work', never, { concurrency }), { name: 'InvalidArgument' })
  b.subscribe('work', never, { concurrency: Number.POSITIVE_INFINITY })
})
