/** The counters of links that outgrow the 32 bits of a frame. They start just below that limit. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { echoedSerial } from '../../../../src/links/frames/serial-numbers.ts'
import { SkippedTopics } from '../../../../src/links/sending/skipped-topics.ts'
import { pair } from '../scene.ts'

test('restores a counter from its echo, in any lap', () => {
  for (const lap of [1, 2, 1_000].map((count) => count * 2 ** 32)) {
    const restored = [2 ** 32 - 1, 0, 1, 2].map((echo) => echoedSerial(echo, lap + 1))
    assert.deepEqual(restored, [lap - 1, lap, lap + 1, undefined])
  }
})

test('a subscription is ready when the publisher has confirmed it, across the wrap', async () => {
  const { world, a, b } = await pair()
  await world.outcome(a.publish('unheard'))
  await world.run(100)
  for (let round = 0; round < 6; round++) {
    const heard: string[] = []
    const startedAt = world.now
    await world.outcome(b.subscribe(`topic ${round}`, ({ topic }) => heard.push(topic)).ready)
    assert.ok(world.now > startedAt && world.now < startedAt + 100, `${world.now - startedAt} ms`)
    await world.outcome(a.publish(`topic ${round}`))
    await world.run(10)
    assert.deepEqual(heard, [`topic ${round}`])
  }
})

test('a check covers the topics that were skipped before it, across the wrap', () => {
  const skipped = new SkippedTopics()
  const checks = Array.from({ length: 5 }, (_, round) => {
    skipped.add(`before ${round}`)
    const check = skipped.startSync()
    skipped.add(`after ${round}`)
    skipped.onSynced(check)
    const remains = (topic: string) => skipped.includesAny(new Set([`${topic} ${round}`]))
    assert.equal(remains('before'), false)
    assert.equal(remains('after'), true)
    return check
  })
  assert.deepEqual(checks, [2 ** 32 - 3, 2 ** 32 - 2, 2 ** 32 - 1, 1, 2])
})
