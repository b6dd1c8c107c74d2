/** What the inbox holds for a sender, and what it keeps of idle or stuck topics. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { LinkEnvironment } from '../../../../src/links/context.ts'
import { FRAME, type Frame, frameOf, OVERHEAD_BYTES } from '../../../../src/links/frames/protocol.ts'
import {
  type Call,
  type Caller,
  HandlerLoad,
  Load,
  Origin,
  type Subscriber,
} from '../../../../src/links/receiving/call.ts'
import { Inbox } from '../../../../src/links/receiving/inbox.ts'
import { StuckTopics } from '../../../../src/links/receiving/stuck-topics.ts'
import { type Entry, TopicSubscribers } from '../../../../src/links/receiving/topic-subscribers.ts'
import { Shedding } from '../../../../src/links/shedding.ts'
import type { Message } from '../../../../src/links/types.ts'
import { IdMap } from '../../../../src/util/id-map.ts'
import { numbers } from '../scene.ts'
import { fake, KiB, MiB, surroundings } from '../surroundings.ts'

function receiving(concurrency = Number.POSITIVE_INFINITY, changes: Partial<LinkEnvironment> = {}) {
  const log: string[] = []
  const around = surroundings({
    messagesLost: () => log.push('lost'),
    handlerFailed: (topic, reason) => log.push(`${topic} ${reason}`),
    topicStuck: (topic) => log.push(`${topic} stuck`),
    ...changes,
  })
  const running: { message: Message; resolve(value: unknown): void }[] = []
  const subscriber = fake<Subscriber>({
    concurrency,
    handler: (message) => new Promise((resolve) => running.push({ message, resolve })),
  })
  const subscribers = [subscriber]
  const inbox = new Inbox(around.context, {
    size: 1,
    countOf: () => subscribers.length,
    takesRequests: () => true,
    hasDispatcher: () => false,
    borrows: () => true,
    subscribersOf: () => (subscribers.length > 0 ? subscribers : undefined),
    subscribers: () => subscribers,
  })
  const sender = (name: string) => {
    const origin = new Origin(name, 1)
    const caller = fake<Caller>({
      origin,
      requests: new IdMap(),
      deadlines: { deadline: Number.POSITIVE_INFINITY },
      isAtUnsentLimit: () => false,
      respond: () => 0,
      fail: (_call, reason) => log.push(reason),
      onQueued() {},
      onDequeued() {},
      onRefused() {},
      onSaturated() {},
      onSlow() {},
    })
    origin.links.add(caller)
    const send = (topic = 't', fields: Partial<Frame> = {}) =>
      inbox.receive({ ...frameOf(FRAME.message, 0, topic), ...fields }, caller)
    return { origin, caller, send }
  }
  const finish = async () => {
    for (const { resolve } of running.splice(0)) resolve(undefined)
    await Promise.resolve()
    around.turn()
  }
  const tick = (count: number) => {
    for (let i = 0; i < count; i++) inbox.tick()
    around.turn()
  }
  return { ...around, ...sender('b'), sender, inbox, log, running, subscriber, subscribers, finish, tick }
}
const REQUEST = { type: FRAME.request }
const CALL_BYTES = OVERHEAD_BYTES.call + 1
const SENDER_LIMIT = 16_384

test('counts waiting and running calls toward their sender and the process', async () => {
  const { send, origin, memory, finish, inbox } = receiving(1)
  send()
  send()
  for (const calls of [2, 1, 0]) {
    assert.equal(origin.heldBytes, calls * CALL_BYTES)
    assert.equal(memory.bytes, calls * CALL_BYTES)
    assert.equal(origin.runningBytes, Math.min(1, calls) * CALL_BYTES)
    assert.deepEqual(inbox.isIdle, calls === 0)
    await finish()
  }
})

test('keeps up to 16 idle topics of a sender, until it is gone', async () => {
  const { send, origin, finish } = receiving()
  for (const i of numbers(20)) send(`t${i}`)
  await finish()
  origin.tick()
  assert.equal(origin.lanes.size, 5)
  origin.links.clear()
  origin.tick()
  assert.equal(origin.lanes.size, 0)
})

test('drops no lane that has calls', () => {
  const { send, origin } = receiving(1)
  send()
  send()
  for (const i of numbers(20)) send(`t${i}`)
  origin.lanes.dropIdle()
  assert.equal(origin.lanes.size, 21)
})

test('lists the running calls of a subscription in order, whichever finish first', () => {
  for (const order of [
    [0, 1, 2],
    [1, 0, 2],
    [1, 2, 0],
    [2, 1, 0],
  ]) {
    const load = new HandlerLoad()
    const entries = [0, 1, 2].map((size) => load.add(fake<Call>({ size, isJob: false })))
    const left = new Set([0, 1, 2])
    for (const i of order) {
      load.remove(entries[i])
      left.delete(i)
      assert.deepEqual(
        load.calls.map(({ size }) => size),
        [...left],
      )
    }
  }
})

test('fails the requests of a saturated sender, and does not pile up their topics', () => {
  const { send, origin, tick, log, running, inbox, turn } = receiving()
  origin.runningHandlers = SENDER_LIMIT
  send()
  send()
  for (const i of numbers(100)) send(`t${i}`, REQUEST)
  assert.equal(origin.ready.length, 101)
  assert.equal(inbox.isIdle, false)
  tick(2)
  assert.deepEqual(log, [])
  tick(1)
  assert.equal(log.length, 100)
  assert.equal(running.length, 0)
  const lanes = [...origin.lanes.values()]
  assert.ok(lanes.length <= 16)
  assert.ok(origin.ready.length <= 32)
  origin.runningHandlers = SENDER_LIMIT - 1
  tick(1)
  assert.deepEqual(running.length, 1)
  for (const { topic } of lanes) send(topic)
  origin.runningHandlers = origin.idleTicks = 0
  tick(1)
  turn()
  assert.deepEqual(running.length, lanes.length + 2)
})

test('blames the topic with the most handlers for a stuck sender, once', () => {
  const { send, origin, tick, log } = receiving()
  for (const topic of 'abbccd') send(topic)
  origin.runningHandlers = SENDER_LIMIT
  send()
  tick(60)
  assert.deepEqual(log, [])
  tick(1)
  origin.lanes.get('c')?.count(1, 0)
  tick(1)
  assert.deepEqual(log, ['b stuck'])
})

test('warns of at most 100 stuck topics', () => {
  const { context, log, origin, turn } = receiving()
  const stuck = new StuckTopics(context, () => undefined)
  const load = new Load()
  for (let i = 0; i < 200; i++) {
    stuck.tick()
    stuck.onTopicStalled(`t${i}`, load, origin)
  }
  turn()
  assert.deepEqual(log.length, 100)
})

test('calls a full subscription slow for 30 s, however many senders wait', (t) => {
  const { send, sender, caller, tick } = receiving(1)
  const { mock } = t.mock.method(caller, 'onSlow')
  send()
  send()
  sender('c').send()
  tick(70)
  assert.deepEqual(mock.callCount(), 59)
})

test('runs one handler per topic only above half of the memory and 64 KiB of the sender', () => {
  for (const [ofProcess, ofSender, started] of [
    [0, 1, 2],
    [1, 0, 2],
    [1, 1, 1],
  ]) {
    const { send, memory, origin, running } = receiving()
    send()
    memory.held.bytes = memory.held.maxBytes / 2 + ofProcess
    origin.heldBytes = 64 * KiB + ofSender
    send()
    assert.deepEqual(running.length, started)
  }
})

test('lets a request wait at the concurrency of its subscription while memory is short', async () => {
  const { send, memory, origin, running, tick, log, finish } = receiving(1)
  memory.held.bytes = 300 * MiB
  origin.heldBytes = MiB
  send()
  send('t', REQUEST)
  tick(5)
  await finish()
  assert.deepEqual(log, [])
  assert.equal(running.length, 1)
})

test('holds back only the requests of a caller with too many unsent responses, and lets other senders pass', async () => {
  const { send, sender, caller, origin, running, finish, inbox, turn } = receiving(1)
  send()
  send('t', REQUEST)
  sender('c').send()
  turn()
  caller.isAtUnsentLimit = () => true
  await finish()
  assert.deepEqual(running[0].message.source, 'c')
  await finish()
  send('u')
  assert.deepEqual(running.length, 1)
  await finish()
  caller.isAtUnsentLimit = () => false
  inbox.onResponsesSent(origin)
  turn()
  assert.equal(running[0].message.isRequest, true)
  assert.equal(origin.lanesAtUnsentLimit.size, 0)
})

test('needs no memory or turn for a message that nobody wants', () => {
  const { send, subscribers, tasks, memory, origin } = receiving()
  subscribers.pop()
  send()
  memory.held.bytes = memory.maxBytes
  send()
  assert.equal(tasks.length, 0)
  assert.equal(origin.hasGap, false)
})

test('copies a borrowed payload only if other code runs before its handler', async () => {
  const { send, origin, running, finish } = receiving(2)
  const payload = Uint8Array.of(1)
  const lent = () => running.map(({ message }) => message.payload === payload)
  for (origin.hasGap of [false, true, false]) send('t', { payload, isBorrowed: true })
  assert.deepEqual(lent(), [true, false])
  await finish()
  assert.deepEqual(lent(), [false])
  assert.deepEqual(receiving(1, { isTracingHandlers: () => true }).inbox.borrows('t'), false)
})

for (const hasFinished of [false, true])
  test(`frees a collected call of closed subscriptions that ${hasFinished ? 'has' : 'has not'} finished`, async () => {
    const finalizers: (() => void)[] = []
    const { send, inbox, subscriber, subscribers, finish, memory, log } = receiving(1, {
      whenCollected: (_call, run) => finalizers.push(run),
    })
    subscribers.push({ ...subscriber })
    send()
    for (const closed of subscribers.splice(0, 2, { ...subscriber, load: undefined })) {
      closed.isClosed = true
      inbox.onUnsubscribed('t', closed)
    }
    if (hasFinished) await finish()
    for (const run of finalizers) run()
    assert.equal(memory.bytes, 0)
    assert.equal(finalizers.length, 1)
    send('u')
    inbox.cut()
    assert.deepEqual(log, hasFinished ? ['u cut'] : ['u cut', 't cut'])
  })

test('carries the time of slow calls into the next backlog of an overload', () => {
  const last = new Shedding(0)
  for (const ms of [100, 200]) last.onFinished(ms)
  last.onMissed(0)
  const next = new Shedding(0, last)
  assert.deepEqual(
    [724, 725].map((now) => next.isRisky({ arrivedAt: 0, deadline: 1_000 }, now)),
    [false, true],
  )
})

test('lists the subscriptions of a subject oldest first, and none once they are closed', () => {
  const topic = new TopicSubscribers()
  const entries = [{ prefix: 'a' }, { subject: 'ab' }, {}].map((selection, order) =>
    fake<Entry>({ ...selection, order }),
  )
  for (const entry of entries) topic.set(entry, true)
  assert.deepEqual(topic.forMessage('ab'), entries)
  assert.deepEqual(topic.forMessage('x'), [entries[2]])
  const { forRequest } = topic
  topic.set(entries[0], false)
  assert.equal(topic.forRequest, forRequest)
  assert.equal(topic.forMessage('x'), topic.forMessage('y'))
  for (const entry of entries.slice(1)) topic.set(entry, false)
  assert.deepEqual(topic.forMessage('ab'), undefined)
})

for (const [turns, isLoss] of [
  [0, false],
  [3, true],
] as const)
  test(`counts ${isLoss ? 'a' : 'no'} loss if a subscription is closed after its backlog has had ${turns} turns`, () => {
    const { send, subscribers, clock, turn, inbox } = receiving()
    const handler = (): void => {
      clock.now += 100
    }
    subscribers[0] = fake<Subscriber>({ concurrency: Number.POSITIVE_INFINITY, handler })
    for (let i = 0; i < 20; i++) send()
    for (let i = 0; i < turns; i++) turn()
    assert.equal(inbox.isIdle, false)
    subscribers.pop()
    turn()
    assert.equal(inbox.isIdle, true)
    assert.equal(inbox.lastLoss !== undefined, isLoss)
  })

test('unlinks the running calls of a closed subscription, so that a hung one retains no other', () => {
  const { send, inbox, subscriber } = receiving()
  for (const topic of ['a', 'b']) send(topic)
  const { load } = subscriber
  assert.equal(load?.calls.length, 2)
  inbox.onUnsubscribed('a', subscriber)
  assert.deepEqual(load.calls, [])
})
