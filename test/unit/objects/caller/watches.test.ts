import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeCall } from '../../../../src/objects/caller/stubs.ts'
import { View } from '../../../../src/objects/directory/view.ts'
import { READ_HEADER, WATCH_REFRESH_MS } from '../../../../src/objects/protocol.ts'
import { encode } from '../../../../src/objects/values/encoding.ts'
import { KEY, LoneCaller } from './lone-caller.ts'

/** Returns what the loop has shown so far, and how it has ended. */
function follow(lone: LoneCaller, signal?: AbortSignal): unknown[] {
  const shown: unknown[] = []
  const loop = async () => {
    for await (const result of Object(lone.watches.watch(KEY, { signal })).read()) shown.push(result)
  }
  loop().then(
    () => shown.push('ended'),
    (error) => shown.push(error.reason ?? error.message),
  )
  return shown
}

/** Responds to the next read, and returns its ID. */
async function respond(lone: LoneCaller, result: number): Promise<string> {
  const request = await lone.next()
  request.respond(result)
  await lone.advance(0)
  return String(request.options.headers?.[READ_HEADER])
}

const push = (lone: LoneCaller, id: string, result: number) =>
  lone.update([KEY, encodeCall('read', []), id, encode('result', result)])

test('reads again after 30 s, and shows only a result that differs', async () => {
  const lone = new LoneCaller()
  const shown = follow(lone)
  for (const result of [1, 1, 2]) await respond(lone, result)
  assert.deepEqual({ shown, now: lone.now }, { shown: [1, 2], now: 2 * WATCH_REFRESH_MS })
})

test('loops share their reads, but a new one starts with a read that began after it', async () => {
  const lone = new LoneCaller()
  const [first, second] = [follow(lone), follow(lone)]
  await respond(lone, 1)
  await respond(lone, 2)
  lone.update(KEY)
  await respond(lone, 3)
  assert.deepEqual({ first, second, now: lone.now }, { first: [1, 2, 3], second: [2, 3], now: 0 })
  assert.equal(lone.requests.length, 0)
})

test('shows a pushed result only of its last read', async () => {
  const lone = new LoneCaller()
  const shown = follow(lone)
  const earlier = await respond(lone, 1)
  lone.update(KEY)
  const last = await respond(lone, 2)
  assert.equal(push(lone, last, 3), '')
  assert.equal(push(lone, earlier, 1), earlier)
  await lone.advance(0)
  assert.deepEqual(shown, [1, 2, 3])
})

test('a pushed result that overtakes the response to its read causes another read', async () => {
  const lone = new LoneCaller()
  const shown = follow(lone)
  push(lone, String(lone.requests[0].options.headers?.[READ_HEADER]), 2)
  await respond(lone, 1)
  await respond(lone, 2)
  assert.deepEqual({ shown, now: lone.now }, { shown: [1, 2], now: 0 })
})

test('a slow loop gets only the latest result', async () => {
  const lone = new LoneCaller()
  const loop = Object(lone.watches.watch(KEY)).read()
  const [, id] = await Promise.all([loop.next(), respond(lone, 1)])
  for (const result of [2, 3]) push(lone, id, result)
  assert.deepEqual(await loop.next(), { done: false, value: 3 })
})

test('a failed read ends only a loop without a result, and an error of the method ends each', async () => {
  const lone = new LoneCaller()
  const old = follow(lone)
  await respond(lone, 1)
  const young = follow(lone)
  ;(await lone.next()).fail('timeout', true)
  await respond(lone, 2)
  lone.update(KEY)
  ;(await lone.next()).fail('threw', true, new Error('거부'))
  await lone.advance(0)
  assert.deepEqual({ old, young }, { old: [1, 2, '거부'], young: ['timeout'] })
})

test('reads again at once when its holder is lost, and not when another one is', async () => {
  const lone = new LoneCaller()
  follow(lone)
  await respond(lone, 1)
  const both = new View(['1 a', '2 b'], [])
  lone.watches.onView(both, new View(['1 a'], []))
  assert.equal(lone.requests.length, 0)
  lone.watches.onView(both, new View(['2 b'], []))
  assert.equal(lone.requests.length, 1)
})

test('a signal ends its own loop, and the shutdown all others, with their reads', async () => {
  const lone = new LoneCaller()
  const controller = new AbortController()
  const [aborted, other] = [follow(lone, controller.signal), follow(lone)]
  const { signal } = (await lone.next()).options
  controller.abort()
  await lone.advance(0)
  assert.deepEqual(
    { aborted, other, isCancelled: signal?.aborted },
    { aborted: ['ended'], other: [], isCancelled: false },
  )
  lone.closing.abort()
  await lone.advance(2 * WATCH_REFRESH_MS)
  assert.deepEqual({ other, isCancelled: signal?.aborted }, { other: ['ended'], isCancelled: true })
  assert.deepEqual([lone.watches.size, lone.requests.length, lone.pendingCalls.count], [0, 0, 0])
})
