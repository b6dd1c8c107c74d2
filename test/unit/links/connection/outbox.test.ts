/** The queues of a link at their exact limits, and the record of what they have lost. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Batch, LinkOutbox, Outgoing } from '../../../../src/links/connection/outbox.ts'
import {
  encodeFrame,
  FRAME,
  FRAME_COST_BYTES,
  numberOf,
  OVERHEAD_BYTES,
  STALL_TICKS,
} from '../../../../src/links/frames/protocol.ts'
import { MemoryBudget } from '../../../../src/links/memory-budget.ts'
import { Responses } from '../../../../src/links/receiving/responses.ts'
import { Throttles } from '../../../../src/links/receiving/throttles.ts'
import { Ledger } from '../../../../src/links/sending/ledger.ts'
import { numbers } from '../scene.ts'
import { KiB, large, MiB, sized, surroundings } from '../surroundings.ts'

const { lane: LANE } = OVERHEAD_BYTES
const drain = (outbox: LinkOutbox, limit = MiB) => outbox.take(new Batch(limit), () => undefined)
function stall(queue: LinkOutbox | Responses): void {
  for (let i = 0; i < STALL_TICKS; i++) queue.tick(0)
}
function queued(...items: Outgoing[]) {
  const memory = new MemoryBudget()
  const outbox = new LinkOutbox(memory)
  for (const item of items) outbox.push(item)
  return { memory, outbox }
}

test('takes frames up to the byte before each limit', () => {
  for (const spare of [0, 1]) {
    assert.deepEqual(queued(sized(32 * MiB - LANE - spare)).outbox.hasRoomFor(sized(100)), spare === 1)
    assert.deepEqual(queued(sized(64 * MiB - LANE - spare)).outbox.hasRoomFor(sized(100, 'u')), spare === 1)
    const { outbox, memory } = queued(sized(2 * MiB - LANE - spare))
    assert.deepEqual(memory.queued.bytes, 2 * MiB - spare)
    memory.queued.bytes = memory.queued.maxBytes
    assert.deepEqual(outbox.hasRoomFor(sized(100)), spare === 1)
    memory.held.bytes = memory.maxBytes
    assert.deepEqual(new LinkOutbox(memory).hasRoomFor(sized(64 * KiB + 1 - spare)), spare === 1)
  }
})

test('makes a publisher wait from the first byte above its share', () => {
  for (const excess of [0, 1]) {
    const { outbox } = queued(sized(MiB - LANE + excess), sized(MiB / 2 - LANE + excess, 'u'))
    outbox.throttle('u', 0)
    outbox.throttle('v', 0)
    for (const topic of 'tu') assert.deepEqual(outbox.backpressureOn(topic) !== undefined, excess === 1)
    assert.equal(outbox.backpressureOn('unused'), undefined)
    assert.equal([...outbox.waits].length, 2 * excess)
    for (const { lane, handlerTopic } of outbox.waits) outbox.waits.raiseLimit(lane, handlerTopic, 2 * MiB)
    assert.deepEqual([...outbox.waits], [])
  }
})

for (const [cause, act] of Object.entries<(outbox: LinkOutbox) => unknown>({
  'another topic has sent the excess': (outbox) => drain(outbox, 1),
  'the excess is removed from another topic': (outbox) => outbox.remove(({ topic }) => topic === 'u'),
  'its own frames are removed': (outbox) => outbox.remove(() => true, 't'),
  'its topic gets a share of its own': (outbox) => outbox.throttle('t', 0),
}))
  test(`releases a publisher when ${cause}`, async () => {
    const { outbox } = queued(sized(100))
    drain(outbox)
    outbox.push(sized(KiB, 'u'))
    outbox.push(sized(MiB - LANE))
    const room = outbox.backpressureOn('t')?.ended
    assert.deepEqual(await Promise.race([room, 'waits']), 'waits')
    act(outbox)
    assert.deepEqual(await Promise.race([room, 'waits']), undefined)
  })

test('ends a stall by sending, but not by skipping a cancelled frame', () => {
  const cancelled = sized(100)
  const { outbox } = queued(cancelled)
  stall(outbox)
  cancelled.isCancelled = true
  drain(outbox)
  assert.deepEqual(outbox.isStalled, true)
  outbox.push(sized(100))
  drain(outbox)
  assert.deepEqual(outbox.isStalled, false)
})

test('searches a queue once after a cancellation, and not at other ticks', (t) => {
  const { outbox } = queued(sized(100))
  const { mock } = t.mock.method(outbox, 'remove')
  outbox.tick()
  outbox.hasCancelled = true
  stall(outbox)
  assert.deepEqual(mock.callCount(), 1)
})

for (const [when, topics, isKept, act] of [
  ['among 16, also after a tick', 16, true, (outbox) => outbox.tick()],
  ['among 17', 17, false, () => undefined],
  ['after a removal', 2, false, (outbox) => outbox.remove(() => false)],
  [
    'that is throttled, after a removal',
    2,
    true,
    (outbox) => outbox.throttle('0', 1) && outbox.remove(() => false),
  ],
] satisfies [string, number, boolean, (outbox: LinkOutbox) => unknown][])
  test(`${isKept ? 'keeps' : 'forgets'} the place of an idle topic ${when}`, () => {
    const { outbox } = queued(...Array.from({ length: topics }, (_, i) => sized(100, `${i}`)))
    drain(outbox)
    act(outbox)
    for (const topic of ['new', '0']) outbox.push(sized(100, topic))
    assert.deepEqual([...outbox][0].topic, isKept ? '0' : 'new')
  })

test('keeps the new frames of a topic that was emptied before its turn', () => {
  const { outbox } = queued(...numbers(20).map((i) => sized(100, `t${i}`)))
  const [{ topic }] = outbox
  // So many idle lanes are dropped.
  for (const i of numbers(15)) outbox.remove(() => true, `t${i}`)
  outbox.push(sized(100, topic))
  outbox.resume(topic)
  drain(outbox, 1)
  assert.deepEqual(outbox.bytesOf(topic), 100 + LANE)
  drain(outbox)
  assert.deepEqual(outbox.isMoving, false)
})

test('stops a topic that has used its grant exactly', () => {
  const { outbox } = queued(sized(100), sized(100))
  outbox.throttle('t', FRAME_COST_BYTES)
  drain(outbox)
  assert.deepEqual([...outbox].length, 1)
})

function responding() {
  const { context, clock } = surroundings()
  const dropped: number[] = []
  return { clock, dropped, responses: new Responses(context, (id) => dropped.push(id)) }
}

test('dates unread responses from when they exceed 64 KiB', () => {
  const { responses, clock } = responding()
  for (let round = 0; round < 2; round++) {
    responses.add(sized(64 * KiB - LANE), true)
    responses.onCredit()
    assert.deepEqual(responses.unreadSince, Number.POSITIVE_INFINITY)
    const since = ++clock.now
    responses.add(sized(100), true)
    clock.now += 1
    responses.add(sized(100), true)
    responses.take(new Batch(0))
    assert.deepEqual(responses.unreadSince, since)
    responses.take(new Batch(MiB))
  }
})

test('drops a response that it has begun only with its link', () => {
  const { responses } = responding()
  responses.add(large(), true)
  responses.add(sized(64 * KiB - LANE), true)
  responses.take(new Batch(1))
  assert.deepEqual(responses.unreadSince, Number.POSITIVE_INFINITY)
  responses.clear()
  assert.deepEqual(responses.bytes, 0)
})

test('is at the limit of unsent responses from 4 MiB of a topic, or 32 MiB of a link', () => {
  const { responses } = responding()
  responses.add(sized(4 * MiB - LANE), true)
  assert.equal(responses.isAtUnsentLimit('t'), true)
  assert.equal(responses.isAtUnsentLimit('u'), false)
  responses.add(sized(28 * MiB), true)
  assert.deepEqual(responses.isAtUnsentLimit('u'), true)
})

test('keeps more than 64 MiB only for a caller that reads', () => {
  const { responses, dropped } = responding()
  for (const hasRead of [true, true, true, false]) responses.add(sized(32 * MiB), hasRead)
  assert.deepEqual(dropped.length, 1)
  stall(responses)
  responses.add(sized(100), true)
  assert.equal(dropped.length, 3)
  assert.equal(responses.bytes, 64 * MiB + LANE)
})

test('gives up half of the responses after 100 ms and two round trips', () => {
  const { responses, dropped, clock } = responding()
  responses.tick(20)
  for (let i = 0; i < 4; i++) responses.add(sized(MiB), true)
  for (const [ms, count] of [
    [139, 0],
    [1, 2],
  ]) {
    clock.now += ms
    responses.makeWay()
    assert.deepEqual(dropped.length, count)
  }
})

test('tells a sender each change of a throttle once, when the window has room', () => {
  const throttles = new Throttles()
  const told = (limit = MiB) => {
    const batch = new Batch(limit)
    throttles.fill(batch)
    return batch.pieces.flatMap((piece) => [piece[0], numberOf(Buffer.from(piece))])
  }
  throttles.onSaturated('t')
  throttles.repeat('t')
  throttles.onQueued('t', 500)
  throttles.onDequeued('t', 70)
  assert.equal(throttles.isEmpty, true)
  assert.deepEqual(told(), [])
  throttles.onQueued('t', 500)
  throttles.onSaturated('t')
  throttles.onDequeued('t', 70)
  assert.deepEqual(told(), [FRAME.saturated, 0])
  throttles.onQueued('t', 500)
  throttles.onDequeued('t', 70)
  for (let i = 0; i < 3; i++) throttles.onQueued('t', 500)
  throttles.onDequeued('t', 70)
  assert.deepEqual([told(0), told(), told()], [[], [FRAME.throttle, 500], []])
  throttles.onSaturated('t')
  assert.deepEqual(told(), [FRAME.saturated, 0])
  throttles.onDequeued('t', 70)
  assert.deepEqual(told(), [FRAME.throttle, 70])
})

test('owes nothing at first, and a link after one that was only accepted', () => {
  const ledger = new Ledger(surroundings().context)
  assert.equal(ledger.needsLink, false)
  assert.equal(ledger.takeStatement(1), undefined)
  ledger.onLinkAccepted()
  assert.deepEqual(ledger.needsLink, true)
})

test('dates a loss once, and passes the date on', () => {
  const { context, clock } = surroundings()
  const [ledger, heir] = [new Ledger(context), new Ledger(context)]
  for (let i = 0; i < 2; i++) ledger.queue(sized(32 * MiB))
  heir.inheritLoss(ledger)
  assert.deepEqual(heir.lastLossAt, 1_000)
  ledger.onSent(sized(100), 64)
  for (clock.now of [2_000, 3_000]) ledger.onLinkEnded()
  assert.deepEqual(ledger.lastLossAt, 2_000)
})

for (const [when, prepare] of Object.entries<(ledger: Ledger) => void>({
  'at first': () => undefined,
  'after a report': (ledger) => {
    ledger.skip('t')
    ledger.onOverdue(undefined)
  },
  'after a restart': (ledger) => {
    ledger.skip('t')
    ledger.onLinkOpen(true)
  },
}))
  test(`counts no loss for a message from before a process was listed, ${when}`, () => {
    const { context, clock } = surroundings()
    const ledger = new Ledger(context)
    prepare(ledger)
    clock.now += 1
    ledger.skipped.add('t')
    ledger.onOverdue(undefined)
    assert.equal(ledger.takeStatement(1), FRAME.gap)
    assert.ok(ledger.lastLossAt < clock.now)
  })

test('grants an offered queue once, also beside a grant that has yet to be sent', () => {
  const throttles = new Throttles()
  for (let i = 0; i < 2; i++) throttles.onQueued('t', 0)
  throttles.fill(new Batch(MiB))
  throttles.onDequeued('t', 70)
  for (const topic of ['t', 't', 'not throttled']) throttles.grantExtra(topic, 5_000)
  const batch = new Batch(MiB)
  throttles.fill(batch)
  assert.deepEqual(
    batch.pieces.map((piece) => numberOf(Buffer.from(piece))),
    [5_000],
  )
})

test('a write frees the memory of each frame with more than 2 KiB', () => {
  for (const [type, bytes, isFreed] of [
    [FRAME.part, 2 * KiB + 1, true],
    [FRAME.part, 2 * KiB, false],
    [FRAME.message, 2 * KiB + 1, true],
    [FRAME.response, 64 * KiB, true],
  ] as const) {
    const item = new Outgoing(encodeFrame(type, 1, '', new Uint8Array(bytes)), 't')
    const batch = new Batch(MiB)
    queued(item).outbox.take(batch, () => undefined)
    assert.equal(batch.toFree.includes(item), isFreed)
  }
})
