/** The rules of an outbox that combine the queues of several topics. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Batch, LinkOutbox, type Outgoing } from '../../../../src/links/connection/outbox.ts'
import { STALL_TICKS } from '../../../../src/links/frames/protocol.ts'
import { MemoryBudget } from '../../../../src/links/memory-budget.ts'
import { large, MiB, sized } from '../surroundings.ts'

function outboxWith(...items: Outgoing[]): LinkOutbox {
  const outbox = new LinkOutbox(new MemoryBudget())
  for (const item of items) outbox.push(item)
  return outbox
}

function sentTopics(outbox: LinkOutbox, limit = 8 * MiB): string[] {
  const topics: string[] = []
  outbox.take(new Batch(limit), ({ topic }) => topics.push(topic))
  return topics
}

function stall(outbox: LinkOutbox): void {
  for (let i = 0; i < STALL_TICKS; i++) outbox.tick()
}

for (const [one, other] of ['tu', 'ut']) {
  test(`is moving while the receiver still grants ${one}, although ${other} stands still`, () => {
    const outbox = outboxWith(sized(100, 't'), sized(100, 'u'))
    for (const topic of 'tu') outbox.throttle(topic, 0)
    stall(outbox)
    assert.equal(outbox.isMoving, false)
    outbox.throttle(one, 0)
    assert.equal(outbox.isMoving, true)
  })

  test(`the publishers of a resumed topic ${one} do not wait for the throttled ${other}`, () => {
    const outbox = outboxWith(sized(100, one), sized(2 * MiB, other))
    for (const topic of 'tu') outbox.throttle(topic, 0)
    outbox.resume(one)
    assert.equal(outbox.backpressureOn(one), undefined)
    assert.notEqual(outbox.backpressureOn(other), undefined)
  })

  test(`names the longer queue ${one} if the receiver reads nothing`, () => {
    const outbox = outboxWith(...[...'tu'].map((topic) => sized(topic === one ? 2 * MiB : 100, topic)))
    stall(outbox)
    assert.deepEqual([...outbox.stalledTopics(STALL_TICKS)], [one])
  })
}

test('a new link ends the throttle of every topic', () => {
  const outbox = outboxWith(sized(100, 't'), sized(100, 'u'))
  for (const topic of 'tu') outbox.throttle(topic, 0)
  assert.deepEqual(sentTopics(outbox), [])
  outbox.rewind()
  assert.deepEqual(sentTopics(outbox), ['t', 'u'])
})

test('sends all large frames that have waited for another one', () => {
  assert.deepEqual(sentTopics(outboxWith(large('t'), large('u'), large('v'))), ['t', 'u', 'v'])
})

test('a removal spares only the frame that is partly sent, and not the first of another topic', () => {
  const outbox = outboxWith(large('t'), sized(100, 'u'))
  assert.deepEqual(sentTopics(outbox, 1), [])
  const removed = outbox.remove(() => true)
  assert.deepEqual(
    removed.map(({ topic }) => topic),
    ['u'],
  )
  assert.deepEqual(sentTopics(outbox), ['t'])
})
