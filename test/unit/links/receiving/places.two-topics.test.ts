/** One caller waits for the places of two topics. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FRAME } from '../../../../src/links/frames/protocol.ts'
import type { Caller } from '../../../../src/links/receiving/call.ts'
import { Places } from '../../../../src/links/receiving/places.ts'
import { accepted } from '../scripted.ts'
import { fake } from '../surroundings.ts'

test('a closed link releases its places of each topic at once', async () => {
  const { link, dial, hold } = await accepted()
  const other = await dial('c', 8)
  hold('t', { concurrency: 1 })
  hold('u', { concurrency: 2 })
  for (const one of [link, other]) await one.send('want t #1', 'want u #1')
  assert.equal(other.take('places'), '')
  await link.close()
  assert.equal(other.take('places'), 'places t #1, places u #2')
})

test('a caller that is below its limit again gets the places of each topic at once', () => {
  let room = 0
  const granted: string[] = []
  const places = new Places({
    isSubscribed: () => true,
    roomOf: (topic) => (topic === 't' ? 1 : 2),
    roomFor: () => room,
    limitOf: () => undefined,
  })
  const caller = fake<Caller>({
    rttMs: 0,
    send: (type, count, topic) => void (type === FRAME.places && granted.push(`${topic} ${count}`)),
  })
  for (const topic of ['t', 'u']) places.onWant(caller, topic, true)
  room = 10
  places.onResponsesSent()
  assert.deepEqual(granted, ['t 1', 'u 2'])
})
