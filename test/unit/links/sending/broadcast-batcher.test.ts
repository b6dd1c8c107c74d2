/** A busy publisher with many subscribers joins its writes, and nothing else waits for that. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LinkWorld } from '../../../support/link-world.ts'
import { numbers } from '../scene.ts'

/** The network has no delay, so `delays` shows for how long the publisher has held each message. */
async function scene(subscribers: number, bystanders = 0, path: 'relayed' | 'direct' = 'relayed') {
  const world = new LinkWorld()
  world.delay = 0
  if (path === 'direct') world.busyMessages = () => 1
  const publisher = world.add('publisher')
  const receivers = numbers(subscribers + bystanders)
    .map((name) => world.add(name))
    .slice(0, subscribers)
  const sentAt: number[] = []
  const delays: number[] = []
  for (const one of receivers) one.record('news')
  receivers[0].subscribe('news', (message) => void delays.push(world.now - sentAt[Number(message.text())]))
  receivers[0].record('few')
  for (const one of [publisher, receivers[0]]) one.subscribe('ask', () => String(receivers[0].log.length))
  await publisher.publish('nobody')
  await world.outcome(receivers[0].request('publisher', 'ask'))
  await world.run(10)
  const stream = async (count: number, intervalMs: number, bytes = 0) => {
    for (let i = 0; i < count; i++) {
      void publisher.publish('news', String(sentAt.push(world.now) - 1).padEnd(bytes))
      await world.run(intervalMs)
    }
  }
  const assertComplete = async () => {
    await world.run(10)
    for (const { log } of receivers) assert.deepEqual(log, numbers(sentAt.length))
  }
  return { world, publisher, first: receivers[0], delays, stream, assertComplete }
}

test('writes a steady stream to eight subscribers every 2 ms, in order', async () => {
  const { world, delays, stream, assertComplete } = await scene(8)
  let writes = 0
  world.tamper = (bytes) => {
    writes += 1
    return bytes
  }
  await stream(101, 0.5)
  await assertComplete()
  assert.equal(delays[0], 0)
  assert.equal(Math.max(...delays), 2)
  assert.equal(writes, 8 * 26)
})

test('holds nothing for seven subscribers, however many members there are', async () => {
  const { delays, stream } = await scene(7, 3)
  await stream(10, 0.5)
  assert.deepEqual(delays, Array(10).fill(0))
})

test('holds no message after a pause, nor those of its turn', async () => {
  const { publisher, delays, stream, world } = await scene(8)
  await stream(1, 0.5)
  await stream(4, 2.5)
  await Promise.all([stream(1, 0), publisher.publish('news', '5')])
  await world.run(10)
  assert.deepEqual(delays, [0, 2, 0, 0, 0, 0, 0])
})

test('holds no queue that is worth a write', async () => {
  const { delays, stream } = await scene(8)
  await stream(3, 0.5, 40_000)
  assert.deepEqual(delays, [0, 0.5, 0])
})

test('holds no request, response, named message or message for few subscribers during a stream', async () => {
  const { world, publisher, first, stream } = await scene(8)
  const arrival = (text: string) => world.run(10, () => first.log.includes(text))
  const sends = [
    () => world.outcome(publisher.request('0', 'ask')),
    () => world.outcome(first.request('publisher', 'ask')),
    () => publisher.publish('news', 'named', '0').then(() => arrival('named')),
    () => publisher.publish('few', 'few').then(() => arrival('few')),
  ]
  for (const send of sends) {
    await world.run(10)
    await stream(2, 0.25)
    const { now } = world
    await send()
    assert.equal(world.now, now, String(send))
  }
  assert.deepEqual(first.log, [...numbers(6), 'named', '6', '7', 'few'])
})

for (const outcome of ['response', 'error'])
  test(`gives a caller what its handler has published before the ${outcome}`, async () => {
    const { world, publisher, first, stream } = await scene(8, 0, 'direct')
    publisher.subscribe('change', () => {
      void publisher.publish('news', '2')
      if (outcome === 'error') throw new Error('refused')
    })
    await world.run(10)
    await stream(2, 0.25)
    let seen: string[] = []
    await world.outcome(
      first.request('publisher', 'change').finally(() => {
        seen = [...first.log]
      }),
    )
    assert.deepEqual(seen, numbers(3))
  })

test('sends held messages at a shutdown', async () => {
  const { publisher, stream, assertComplete } = await scene(8)
  await stream(3, 0.25)
  await publisher.links.close(new Error('closed'))
  await assertComplete()
})

test('finishes sending while the application keeps publishing', async () => {
  const { publisher, stream, delays, assertComplete } = await scene(8)
  await stream(4, 0.25)
  let isFinished = false
  void publisher.links.ending.finishSending().then(() => {
    isFinished = true
  })
  await stream(80, 0.25)
  assert.equal(isFinished, true)
  assert.equal(Math.max(...delays.slice(4)), 0)
  await assertComplete()
})
