/** `events()` of a client: its buffer, and what its reader gets when there is no more room. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClientEventIterator, type EventsOptions } from '../../../src/client/event-reader.ts'
import type { ClientEvent } from '../../../src/client/event-types.ts'
import { InvalidArgument } from '../../../src/errors/errors.ts'
import { withMethods } from '../../../src/mail/payload.ts'

const user = (name: string): ClientEvent =>
  withMethods({ type: 'user-event', name, payload: new Uint8Array(0), lamportTime: 1, coalesce: false })
const joined: ClientEvent = { type: 'member-join', members: [] }

function readerOf(options: EventsOptions) {
  const log: string[] = []
  const reader = new ClientEventIterator(options, {
    members: () => [],
    waits: (isWaiting) => log.push(isWaiting ? 'waits' : 'goes on'),
    ended: () => log.push('ended'),
  })
  return { reader, log }
}

async function read(reader: ClientEventIterator, count: number): Promise<string[]> {
  const events: string[] = []
  for (let i = 0; i < count; i++) {
    const { value } = await reader.next()
    events.push(value.type === 'lagged' ? `lagged ${value.count}` : (value.name ?? value.type))
  }
  return events
}

test('begins with the members, and yields the requested events', async () => {
  const { reader } = readerOf({ types: ['members', 'user-event'] })
  for (const event of [user('a'), joined, user('b')]) reader.push(event)
  assert.deepEqual(await read(reader, 3), ['members', 'a', 'b'])
})

test('drops the events of members first, and then the oldest', async () => {
  const { reader } = readerOf({ buffer: 3, initial: 'none' })
  for (const event of [joined, user('a'), joined, user('b')]) reader.push(event)
  assert.deepEqual(await read(reader, 3), ['lagged 2', 'a', 'b'])
  for (const name of ['c', 'd', 'e', 'f', 'g']) reader.push(user(name))
  assert.deepEqual(await read(reader, 4), ['lagged 2', 'e', 'f', 'g'])
})

test('reports a waiting reader, and ends', async () => {
  const controller = new AbortController()
  const { reader, log } = readerOf({ initial: 'none', signal: controller.signal })
  const [first, second] = [reader.next(), reader.next()]
  assert.deepEqual(log, ['waits'])
  reader.push(user('a'))
  controller.abort()
  assert.equal((await first).value.name, 'a')
  assert.equal((await second).done, true)
  assert.deepEqual(log, ['waits', 'goes on', 'ended'])
  assert.equal((await reader.next()).done, true)
})

test('refuses wrong options', () => {
  for (const options of [
    { buffer: 0 },
    { buffer: 1.5 },
    { types: ['joins'] },
    { types: 'query' },
    { initial: 'all' },
    { polcy: 'x' },
  ])
    assert.throws(() => Reflect.construct(ClientEventIterator, [options, {}]), InvalidArgument)
})

test('passes on lagged whatever the types, and begins without members unless they are asked for', async () => {
  const { reader } = readerOf({ types: ['user-event'] })
  reader.push({ type: 'lagged', count: 4, members: [] })
  assert.deepEqual(await read(reader, 1), ['lagged 4'])
  for (const options of [{}, { types: ['query'], initial: 'members' }] satisfies EventsOptions[])
    assert.deepEqual(await read(readerOf(options).reader, 1), ['members'])
})

test('does not count member events that were read when it drops', async () => {
  const { reader } = readerOf({ buffer: 1 })
  reader.push(joined)
  await read(reader, 2)
  for (const name of ['a', 'b']) reader.push(user(name))
  assert.deepEqual(await read(reader, 2), ['lagged 1', 'b'])
})

test('replaces the first member list by lagged', async () => {
  const { reader } = readerOf({ buffer: 1 })
  for (const name of ['a', 'b']) reader.push(user(name))
  assert.deepEqual(await read(reader, 2), ['lagged 1', 'b'])
})

test('reports the end of waiting with the last event that was waited for, and its end once', async () => {
  const { reader, log } = readerOf({ initial: 'none' })
  void [reader.next(), reader.next()]
  reader.push(user('a'))
  assert.deepEqual(log, ['waits'])
  reader.push(user('b'))
  assert.deepEqual(log, ['waits', 'goes on'])
  reader.close()
  await reader.return()
  assert.deepEqual(log, ['waits', 'goes on', 'ended'])
})

test('is done from the start if its signal has aborted', async () => {
  assert.equal((await readerOf({ signal: AbortSignal.abort() }).reader.next()).done, true)
})
