import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'
import type { UserEvent } from '../../../../src/cluster/event-types.ts'
import { EventIterator, type IteratorContext } from '../../../../src/cluster/events/event-iterator.ts'
import { InvalidArgument, SubscriptionOverflow } from '../../../../src/errors/errors.ts'
import { withMethods } from '../../../../src/mail/payload.ts'

const context: IteratorContext = { members: () => [], ended: () => undefined }

function userEvent(name: string): UserEvent {
  return withMethods({
    type: 'user-event',
    name,
    payload: new Uint8Array(0),
    lamportTime: 1,
    coalesce: false,
  })
}

test('rejects buffers without a size and unknown event types', () => {
  for (const buffer of [0, -1, 1.5, Number.NaN, Number.POSITIVE_INFINITY]) {
    assert.throws(() => new EventIterator({ buffer }, context), InvalidArgument, String(buffer))
  }
  const wrong = { types: ['member-joined'] }
  assert.throws(() => Reflect.construct(EventIterator, [wrong, context]), /no events of type member-joined/)
})

test('drops the oldest events when the buffer is full, and counts them in lagged', async () => {
  const events = new EventIterator({ buffer: 2, initial: 'none' }, context)
  for (const name of ['a', 'b', 'c', 'd']) events.push(userEvent(name), [])
  assert.deepEqual((await events.next()).value, { type: 'lagged', count: 2, members: [] })
  assert.deepEqual((await events.next()).value, userEvent('c'))
})

test('reports events that dispatch dropped, if it reads their types', async () => {
  const events = new EventIterator({ buffer: 2, types: ['user-event'] }, context)
  for (const name of ['a', 'b', 'c']) events.push(userEvent(name), [])
  events.onDropped(500, 0)
  assert.deepEqual((await events.next()).value, { type: 'lagged', count: 501, members: [] })
  assert.deepEqual(
    [(await events.next()).value, (await events.next()).value],
    [userEvent('b'), userEvent('c')],
  )
  const next = events.next()
  events.onDropped(3, 0)
  assert.deepEqual((await next).value, { type: 'lagged', count: 3, members: [] })
  const members = new EventIterator({ types: ['member-join'] }, context)
  members.onDropped(500, 7)
  members.close()
  assert.equal((await members.next()).done, true, 'members are folded, not lost')
})

test('ends a lossless iterator with an error when its buffer is full', async () => {
  const events = new EventIterator({ buffer: 2, policy: 'lossless', types: ['user-event'] }, context)
  for (const name of ['a', 'b', 'c', 'd']) events.push(userEvent(name), [])
  assert.equal(events.isLossless, false)
  assert.deepEqual(
    [(await events.next()).value, (await events.next()).value],
    [userEvent('a'), userEvent('b')],
  )
  await assert.rejects(
    events.next(),
    (error) =>
      error instanceof SubscriptionOverflow &&
      error.count === 2 &&
      error.code === 'ERR_SUBSCRIPTION_OVERFLOW',
  )
  assert.equal((await events.next()).done, true)
})

test('ends a lossless iterator when dispatch has dropped or folded its events', async () => {
  const users = new EventIterator({ policy: 'lossless', types: ['user-event'] }, context)
  users.onDropped(0, 9)
  assert.equal(users.isLossless, true)
  const next = users.next()
  users.onDropped(4, 9)
  await assert.rejects(next, /4 events overflowed/)
  const members = new EventIterator({ policy: 'lossless', types: ['member-join'] }, context)
  members.onDropped(4, 9)
  await assert.rejects(members.next(), /9 events overflowed/)
})

test('begins with the member list, if all events or members are wanted', async () => {
  for (const options of [
    {},
    { types: ['members'] as const },
    { types: ['query'] as const, initial: 'members' as const },
  ])
    assert.deepEqual((await new EventIterator(options, context).next()).value, {
      type: 'members',
      members: [],
    })
})

test('rejects an unknown policy or initial event', () => {
  for (const wrong of [{ policy: 'newest' }, { initial: 'everything' }])
    assert.throws(() => Reflect.construct(EventIterator, [wrong, context]), InvalidArgument)
})

test('removes its listener from the signal at the end', async () => {
  const { signal } = new AbortController()
  for (let i = 0; i < 5; i++) await new EventIterator({ signal }, context).return()
  assert.equal(getEventListeners(signal, 'abort').length, 0)
})
