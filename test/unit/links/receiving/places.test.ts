import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CALLER_LIMIT } from '../../../../src/links/frames/caller-limits.ts'
import { FRAME } from '../../../../src/links/frames/protocol.ts'
import type { Caller } from '../../../../src/links/receiving/call.ts'
import { Places } from '../../../../src/links/receiving/places.ts'
import { JOBS, SMALL_BUDGET } from '../jobs.ts'
import { MiB } from '../scene.ts'
import { accepted } from '../scripted.ts'
import { fake } from '../surroundings.ts'

test('a worker confirms each job at once', async () => {
  const { link, hold } = await accepted()
  hold('t')
  for (const id of [1, 2, 3]) {
    await link.send(JOBS, `request t #${id}`)
    assert.match(link.take('credit'), /credit/)
  }
})

test('a caller that no longer waits gets no place', async () => {
  for (const isClosed of [false, true]) {
    const { link, dial, hold } = await accepted()
    const other = await dial('c', 8)
    const { finish } = hold('t', { concurrency: 1 })
    await link.send(JOBS, 'request t #1')
    for (const one of [other, link]) await one.send('want t #1')
    await (isClosed ? other.close() : other.send('want t'))
    await finish()
    assert.equal(link.take('places'), 'places t #1')
  }
})

test('a place is held for two ticks, and is released only once', async () => {
  const { link, dial, hold, timeUntil } = await accepted()
  const other = await dial('c', 8)
  hold('t', { concurrency: 1 })
  for (const one of [link, other]) await one.send(JOBS, 'want t #1')
  assert.equal(await timeUntil(() => other.count('places') === 1), 1_000)
  link.take()
  await link.send('request t #1', 'want t #1')
  assert.equal(link.take(), 'failure busy #1')
})

test('waiting callers share the places of the next handler at once', async () => {
  for (const closesFirst of [false, true]) {
    const { link, dial, hold, run } = await accepted()
    const other = await dial('c', 8)
    const { close } = hold('t', { concurrency: 1 })
    await link.send(JOBS, 'request t #1')
    for (const one of [link, other]) await one.send('want t #1')
    if (closesFirst) close()
    hold('t', { concurrency: 5 })
    close()
    await run()
    assert.deepEqual(
      [link, other].map((one) => one.take('places')),
      ['places t #3', 'places t #2'],
    )
  }
})

test('a job that waits behind an ordinary request keeps its place until it has run', async () => {
  const { link, hold, run } = await accepted()
  const { finish, calls } = hold('t', { concurrency: 1 })
  await link.send('want t #1', 'request t #1', JOBS, 'request t #2', 'want t')
  link.take()
  await run(1_000)
  await link.send('want t #1')
  await finish()
  assert.equal(calls.length, 2)
  assert.equal(link.take('places'), '')
  await finish()
  assert.equal(link.take('places'), 'places t #1')
})

test('a caller gets no place until it has read its responses', async () => {
  const { link, hold, a } = await accepted(SMALL_BUDGET)
  const { finish } = hold('t', { concurrency: 1 })
  link.isPaused = true
  await link.send(JOBS, 'request t #1', 'want t #1')
  await finish(new Uint8Array(a.links.memory.maxUnsentBytes.link + MiB))
  assert.equal(link.take('places'), '')
  await link.resume()
  assert.equal(link.take('places'), 'places t #1')
})

test('a topic is forgotten after its last job', () => {
  const visited: string[] = []
  const places = new Places({
    limitOf: () => undefined,
    isSubscribed: (topic) => visited.push(topic) > 0,
    roomOf: () => 1,
    roomFor: () => 1,
  })
  for (const topic of ['busy', 'idle']) places.countQueued(topic, 1)
  places.countQueued('idle', -1)
  places.tick()
  visited.length = 0
  places.tick()
  assert.deepEqual(visited, ['busy'])
})

test('a caller is told of its limit in each tick, but only while it waits for a free place', () => {
  for (const [freePlaces, isWaiting, reports] of [
    [1, true, 3],
    [0, true, 0],
    [1, false, 0],
  ] as const) {
    const frames: number[] = []
    const other = fake<Caller>({ send: () => undefined })
    const limited = fake<Caller>({ send: (type) => void frames.push(type) })
    const places = new Places({
      limitOf: () => CALLER_LIMIT.topicCalls,
      isSubscribed: () => true,
      roomOf: () => freePlaces,
      roomFor: () => 0,
    })
    places.onWant(other, 't', true)
    places.onWant(limited, 't', isWaiting)
    places.tick()
    places.tick()
    assert.deepEqual(frames, Array(reports).fill(FRAME.limited))
  }
})
