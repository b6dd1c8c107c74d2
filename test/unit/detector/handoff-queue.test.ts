/** The hand-off queue: when messages go to gossip, and how many may wait. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  BURST_BATCH_DELAY_MS,
  DUPLICATE_BATCH_DELAY_MS,
  HandoffQueue,
  LONG_BURST_BATCHES,
} from '../../../src/detector/handoff-queue.ts'
import type { ToGossip } from '../../../src/mail/mail.ts'
import { eachMessage } from '../../../src/mail/message-batches.ts'
import { Counters } from '../../../src/util/counters.ts'
import { MESSAGE, SERF } from '../../../src/wire/message-types.ts'
import { LoneDetector } from '../../support/actors/detector-alone.ts'

function queueOf(depth: number, waiting = 0) {
  const told: ToGossip[] = []
  const counters = new Counters()
  const clock = { now: 0 }
  const queue = new HandoffQueue({
    settings: { handoffQueueDepth: depth },
    environment: { gossip: { send: (mail) => told.push(mail), backlog: () => waiting } },
    clock,
    counters,
  })
  const wake = (now: number) => {
    clock.now = now
    queue.wake()
  }
  return { told, counters, queue, wake }
}

test('limits each lane separately', () => {
  const { told, counters, queue, wake } = queueOf(3)
  for (let i = 0; i < 5; i++) queue.add('others', Uint8Array.of(9, 8, i, 9), 1, 3)
  queue.add('alive', Uint8Array.of(4, 44), 0, 2)
  wake(0)
  assert.deepEqual([counters.get('drop.handoff-others'), counters.get('drop.handoff-alive')], [2, 0])
  const heard = told.flatMap((mail) => {
    const messages: string[] = []
    if (mail.type === 'messages')
      eachMessage(mail.bytes, (bytes, start, end) => {
        messages.push(`${mail.lane} ${bytes.subarray(start, end).join()}`)
      })
    return messages
  })
  assert.deepEqual(heard, ['alive 4,44', 'others 8,0', 'others 8,1', 'others 8,2'])
  assert.equal(queue.wakeAt, Number.POSITIVE_INFINITY)
})

test('adds their source to alive messages', () => {
  const { told, queue, wake } = queueOf(3)
  for (const [i, ip] of ['10.0.0.1', '10.0.0.1', 'fd00::2', '10.0.0.3', '10.0.0.4'].entries())
    queue.add('alive', Uint8Array.of(4, i), 0, 2, ip)
  wake(0)
  queue.add('alive', Uint8Array.of(4, 9), 0, 2, 'fd00::2')
  wake(10)
  const heard = told.map((mail) => {
    const words: string[] = []
    if (mail.type !== 'messages') return words
    eachMessage(
      mail.bytes,
      (bytes, start) => words.push(`${bytes[start + 1]}`),
      (ip) => words.push(ip),
    )
    return words
  })
  assert.deepEqual(heard, [
    ['10.0.0.1', '0', '1', 'fd00::2', '2'],
    ['fd00::2', '9'],
  ])
})

test('counts long messages several times', () => {
  const { counters, queue } = queueOf(64)
  const long = new Uint8Array(64_000)
  for (let i = 0; i < 10; i++) queue.add('others', long, 0, long.length)
  assert.equal(counters.get('drop.handoff-others'), 8, 'each weighs 32')
})

test('gathers messages longer in a long burst', () => {
  const { told, queue, wake } = queueOf(10_000)
  const hear = (now: number, messages = 1) => {
    for (let i = 0; i < messages; i++) queue.add('others', Uint8Array.of(9, 8), 0, 2)
    wake(now)
    return told.length
  }
  for (let i = 0; i <= LONG_BURST_BATCHES; i++) assert.equal(hear(10 * i), i + 1, 'not yet lasting')
  const lastAt = 10 * LONG_BURST_BATCHES
  const before = told.length
  assert.equal(hear(lastAt + 10), before)
  assert.equal(queue.wakeAt, lastAt + BURST_BATCH_DELAY_MS)
  assert.equal(hear(lastAt + 11, 600), before + 1, 'much has come')
  assert.equal(hear(lastAt + 12, 600), before + 1, 'however much, not before the shorter time')
  wake(lastAt + 16)
  assert.equal(told.length, before + 2)
  for (let i = 0; i < 3; i++) assert.equal(hear(lastAt + 1_000 + 6 * i), before + 3 + i, 'a new burst')
})

test('ends a long burst at a new query or a response, but not at an event or a duplicate', () => {
  for (const [type, isRepeated, delay] of [
    [SERF.query, false, 5],
    [SERF.queryResponse, false, 5],
    [SERF.query, true, BURST_BATCH_DELAY_MS],
    [SERF.userEvent, false, BURST_BATCH_DELAY_MS],
  ] as const) {
    const { queue, wake } = queueOf(10_000)
    const hear = (...bytes: number[]) => queue.add('others', Uint8Array.from(bytes), 0, bytes.length)
    if (isRepeated) hear(MESSAGE.user, type, 1)
    for (let i = 0; i <= LONG_BURST_BATCHES; i++) {
      hear(9, SERF.query)
      wake(10 * i)
    }
    hear(9, SERF.query)
    hear(MESSAGE.user, type, 1)
    assert.equal(queue.wakeAt, 10 * LONG_BURST_BATCHES + delay, `type ${type}`)
  }
})

test('drops messages while gossip is behind', () => {
  const { told, counters, queue, wake } = queueOf(10, 10)
  queue.add('alive', Uint8Array.of(4, 1), 0, 2)
  wake(100)
  assert.deepEqual([told.length, counters.get('drop.handoff-alive')], [0, 1])
  assert.equal(queue.wakeAt, Number.POSITIVE_INFINITY)
})

test('gathers the messages that follow within 5 ms', () => {
  const lone = new LoneDetector()
  lone.now = 1_000
  for (let i = 0; i < 10; i++) lone.receive(Uint8Array.of(8, 3, i))
  assert.equal(lone.toGossip.length, 1)
  lone.advance(5)
  assert.deepEqual(
    lone.toGossip.map((mail) => mail.type === 'messages' && mail.weight),
    [1, 9],
  )
})

test('drops messages beyond handoffQueueDepth', () => {
  const lone = new LoneDetector({ handoffQueueDepth: 100 })
  lone.backlog = 95
  for (let i = 0; i < 20; i++) lone.receive(Uint8Array.of(8, 3, 1))
  lone.advance(10)
  const stats = lone.stats()
  assert.ok(stats['drop.handoff-others'] >= 14, JSON.stringify(stats))
})

test('wakes gossip for new messages, and lets duplicates wait without losing one', () => {
  const lone = new LoneDetector()
  const weights = () => lone.toGossip.map((mail) => mail.type === 'messages' && mail.weight)
  const hear = (...events: number[]) => {
    for (const event of events) {
      lone.advance(10)
      lone.receive(Uint8Array.of(8, 3, event))
    }
  }
  hear(1, 1, 1, 1)
  assert.deepEqual(weights(), [1])
  hear(2, 2, 1)
  assert.deepEqual(weights(), [1, 4])
  lone.advance(DUPLICATE_BATCH_DELAY_MS)
  assert.deepEqual(weights(), [1, 4, 2])
})

test('lets duplicates of broadcasts wait, but not those of a message that expects a response', () => {
  const delayOfDuplicate = (...message: number[]) => {
    const { queue, wake } = queueOf(10)
    queue.add('others', Uint8Array.from(message), 0, message.length)
    wake(100)
    wake(110)
    queue.add('others', Uint8Array.from(message), 0, message.length)
    return queue.wakeAt > 110 ? 'waits' : 'at once'
  }
  const ofSerf = [SERF.userEvent, SERF.query, SERF.join, SERF.leave]
  const broadcasts = [[MESSAGE.alive], [MESSAGE.dead], ...ofSerf.map((type) => [MESSAGE.user, type])]
  for (const message of broadcasts) assert.equal(delayOfDuplicate(...message, 0x80), 'waits', `${message}`)
  for (const message of [[MESSAGE.suspect], [MESSAGE.user, SERF.queryResponse]])
    assert.equal(delayOfDuplicate(...message, 0x80), 'at once', `${message}`)
})
