/** What subscriptions tell the links that watch them, and when they wait for one. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Batch } from '../../../../src/links/connection/outbox.ts'
import { FRAME, frameOf } from '../../../../src/links/frames/protocol.ts'
import { FIRST_SERIAL, serialOnWire } from '../../../../src/links/frames/serial-numbers.ts'
import { Call, type Caller, Origin } from '../../../../src/links/receiving/call.ts'
import type { InboundLink } from '../../../../src/links/receiving/inbound-link.ts'
import { MessageIterators } from '../../../../src/links/receiving/message-iterator.ts'
import { SharedMessage } from '../../../../src/links/receiving/shared-message.ts'
import { Subscriptions } from '../../../../src/links/receiving/subscriptions.ts'
import { TopicAnnouncer } from '../../../../src/links/receiving/topic-announcer.ts'
import { BORROWS_PAYLOADS } from '../../../../src/mail/payload.ts'
import { fake, MiB, surroundings } from '../surroundings.ts'

function subscribing(isShared = false) {
  const around = surroundings({ isShared })
  const table = new Subscriptions(around.context, () => undefined)
  const flushes: number[] = []
  const watcher = () => {
    const link = fake<InboundLink>({ origin: new Origin('b', 7), flushSoon: () => flushes.push(1) })
    table.onWatch(link)
    return link
  }
  const add = (topic: string, options?: object) => table.add(topic, () => undefined, options)
  return { ...around, table, watcher, add, hasFlushed: () => flushes.splice(0).length > 0 }
}

function told(announcer: TopicAnnouncer | undefined, limit = MiB): number[] {
  const batch = new Batch(limit)
  announcer?.fill(batch)
  return batch.pieces.map(([type]) => type)
}

test('plans nothing for a topic that no link watches', () => {
  const { add, tasks, table } = subscribing()
  add('t')
  assert.deepEqual(tasks, [])
  assert.deepEqual(table.newTopics.after(0, 0), [])
})

for (const isShared of [false, true])
  test(`announces the first handler beside an iterator ${isShared ? 'with' : 'without'} a share`, () => {
    const { table, add, watcher, hasFlushed, turn } = subscribing(isShared)
    table.addIterator('t', { push: () => undefined }, {})
    const link = watcher()
    assert.equal(hasFlushed(), true)
    assert.deepEqual(told(link.announcer), [FRAME.subscribe, FRAME.topics])
    table.onWatch(link)
    add('t')
    assert.equal(hasFlushed(), true)
    turn()
    assert.equal(hasFlushed(), true)
    assert.deepEqual(told(link.announcer), [FRAME.subscribe, FRAME.topics])
  })

test('waits again for a silent sender that has confirmed, also on its next link', () => {
  const { table, add, watcher, turn, timers } = subscribing()
  let link = watcher()
  add('t')
  turn()
  turn(1_000)
  for (const version of [1, 2]) {
    table.onConfirmed(link, serialOnWire(FIRST_SERIAL + version))
    assert.deepEqual(timers.size, 0)
    if (version === 2) {
      table.onClosed(link)
      link = watcher()
    }
    add(`t${version}`)
    turn()
    assert.deepEqual(timers.size, 1)
  }
})

test('does not call a sender overdue that has only missed a removal', () => {
  const { table, add, watcher } = subscribing()
  const { close } = add('t')
  const link = watcher()
  close()
  table.onClosed(link)
  assert.deepEqual(told(watcher().announcer), [FRAME.topics])
})

test('lends payloads only on a topic whose only subscription asks for it', () => {
  const { table, add } = subscribing()
  for (const topic of 'uv') add(topic)
  for (const topic of 'tu') add(topic, { [BORROWS_PAYLOADS]: true })
  assert.deepEqual(
    [...'tuv'].map((topic) => table.borrows(topic)),
    [true, false, false],
  )
})

test('announces each topic once as the window allows, and the version after all of them', () => {
  const topics = new Map([...'abc'].map((topic) => [topic, { isForMessagesOnly: false }]))
  const announcer = new TopicAnnouncer(topics, 1)
  announcer.change('c', true)
  announcer.onSync(1)
  assert.deepEqual(told(announcer, 1), [FRAME.subscribe])
  announcer.change('a', false)
  assert.deepEqual(told(announcer), [
    FRAME.unsubscribe,
    FRAME.subscribe,
    FRAME.subscribe,
    FRAME.topics,
    FRAME.checked,
  ])
  for (const topic of 'bc') announcer.update(topic)
  announcer.askToConfirm(2)
  assert.deepEqual(
    [told(announcer, 1), told(announcer), told(announcer)],
    [[FRAME.subscribe], [FRAME.subscribe, FRAME.topics], []],
  )
})

function iterating() {
  const around = subscribing()
  const all = new MessageIterators(around.context, around.table)
  const messages = all.add('t', { buffer: 2 })
  const call = new Call(frameOf(FRAME.message, 0, 't'), fake<Caller>({ origin: new Origin('b', 7) }), 0)
  const push = (count: number) => {
    const sink = around.table.subscribersOf(call.frame)?.[0].handler
    assert.ok(typeof sink === 'object')
    for (let i = 0; i < count; i++) sink.push(new SharedMessage(call, true))
  }
  return { ...around, all, messages, push }
}

test('plans one check for an iterator above its buffer, and forgets it at its end', async () => {
  const { all, messages, push, tasks } = iterating()
  void messages.next()
  push(3)
  assert.equal(tasks.length, 0)
  assert.equal(all.behind.size, 1)
  push(3)
  assert.deepEqual(tasks.length, 1)
  await messages.return?.()
  assert.equal(all.open.size, 0)
  assert.equal(all.behind.size, 0)
})

test('spares an iterator that has only waited for its turn, and stops checking once it has caught up', async () => {
  for (const count of [3, 4]) {
    const { all, messages, push, tasks, clock, turn } = iterating()
    all.pause()
    clock.now += 10
    push(count)
    const next = messages.next()
    tasks.shift()?.()
    await next
    turn()
    assert.equal(all.open.size, 1)
    assert.equal(tasks.length, count - 3)
  }
})

test('spares an iterator whose read was already waiting for its turn', () => {
  const { all, messages, push, clock, turn } = iterating()
  all.pause()
  clock.now += 10
  push(1)
  void messages.next()
  push(3)
  turn()
  assert.deepEqual(all.open.size, 1)
})
