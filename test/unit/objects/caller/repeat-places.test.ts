import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MAX_REPEAT_PLACES } from '../../../../src/objects/caller/repeat-places.ts'
import { View } from '../../../../src/objects/directory/view.ts'
import { LoneCaller } from './lone-caller.ts'

const REFUSAL = 'keys wait for "b"'

/** All places are taken, and the further calls wait. Resolves with those, and the repeats of the others. */
async function fillPlaces(further: Parameters<LoneCaller['call']>[0][]) {
  const lone = new LoneCaller()
  for (let i = 0; i < MAX_REPEAT_PLACES; i++) void lone.call({ timeout: 60_000 })
  const calls = further.map((options) => lone.call(options))
  for (const request of lone.requests.splice(0)) request.refuse('silent', REFUSAL)
  await lone.advance(1_000)
  const placed = lone.requests.splice(0)
  assert.equal(placed.length, MAX_REPEAT_PLACES)
  return { lone, calls, placed }
}

test('repeats all waiting calls after the response to a call with a place', async () => {
  const { lone, calls, placed } = await fillPlaces([{}, {}, {}])
  placed[0].respond(0)
  await lone.advance(200)
  assert.equal(lone.requests.length, 3)
  for (const [i, request] of lone.requests.entries()) request.respond(i)
  assert.deepEqual(await Promise.all(calls), [0, 1, 2])
})

test('passes the place of a failed call to the oldest waiting one, which keeps it', async () => {
  const { lone, calls, placed } = await fillPlaces([{}, {}])
  placed[0].fail('timeout', true)
  await lone.advance(200)
  assert.equal(lone.requests.length, 1)
  ;(await lone.next()).refuse('silent')
  ;(await lone.next()).respond('oldest')
  assert.equal(await calls[0], 'oldest')
})

test('fails a waiting call before its timeout, without another attempt', async () => {
  const { lone, calls, placed } = await fillPlaces([{ timeout: 3_000 }, {}])
  await lone.advance(1_999)
  await assert.rejects(calls[0], { reason: 'timeout', mayHaveRun: false, message: /keys wait for "b"/ })
  assert.equal(lone.requests.length, 0)
  placed[0].fail('timeout', true)
  await lone.advance(200)
  assert.equal(lone.requests.length, 1, 'the place goes to the call that still waits')
})

test('gives no place to a call that was aborted', async () => {
  const controller = new AbortController()
  const { lone, calls, placed } = await fillPlaces([{ signal: controller.signal }, {}])
  controller.abort(new Error('given up'))
  await assert.rejects(calls[0], /given up/)
  placed[0].fail('timeout', true)
  await lone.advance(200)
  assert.equal(lone.requests.length, 1)
})

test('ends all waiting calls at a shutdown', async () => {
  const { lone, calls, placed } = await fillPlaces([{}, {}, {}])
  lone.state = 'shutdown'
  placed[0].refuse('silent')
  await lone.advance(1_000)
  for (const call of calls) await assert.rejects(call, { name: 'ClusterClosed' })
  assert.equal(lone.pendingCalls.count, MAX_REPEAT_PLACES - 1)
})

test('repeats all waiting calls when the view has changed', async () => {
  const { lone } = await fillPlaces([{}, {}])
  const before = lone.view
  lone.caller.onView(before)
  await lone.advance(200)
  assert.equal(lone.requests.length, 0)
  lone.view = new View(['1 a', '2 b'], ['1 a'])
  lone.caller.onView(before)
  await lone.advance(200)
  assert.equal(lone.requests.length, 2)
})
