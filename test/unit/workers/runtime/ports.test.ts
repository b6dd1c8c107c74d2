/** Ports, the loop of an actor, and worker threads. */
import assert from 'node:assert/strict'
import { createHook } from 'node:async_hooks'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { MessageChannel, Worker } from 'node:worker_threads'
import { ActorExited } from '../../../../src/errors/errors.ts'
import type { Actor } from '../../../../src/mail/actor.ts'
import { commandPorts, Thread } from '../../../../workers/main-thread/worker-thread.ts'
import { ActorLoop } from '../../../../workers/runtime/actor-loop.ts'
import {
  LocalMailbox,
  type Mail,
  mailboxCounters,
  PortMailbox,
  readPort,
} from '../../../../workers/runtime/ports.ts'
import { eventually } from '../../../support/eventually.ts'

interface Note extends Mail {
  type: 'note'
  number: number
}

function note(number: number, weight = 1): Note {
  return { type: 'note', number, weight, lane: number % 2 === 0 ? 'alive' : 'others' }
}

test('delivers mail over a port in order, and counts it until then', async (t) => {
  const { port1, port2 } = new MessageChannel()
  t.after(() => port1.close())
  const counters = mailboxCounters()
  const mailbox = new PortMailbox<Note>(port1, counters)
  for (let i = 0; i < 100; i++) mailbox.send(note(i, 3))
  assert.deepEqual([mailbox.backlog('alive'), mailbox.backlog('others')], [150, 150])
  const received: number[] = []
  readPort<Note>(port2, counters, ({ number }) => {
    received.push(number)
  })
  while (received.length < 100) await sleep(1)
  assert.deepEqual(
    received,
    Array.from({ length: 100 }, (_, i) => i),
  )
  assert.deepEqual([mailbox.backlog('alive'), mailbox.backlog('others')], [0, 0])
})

test('transfers plain buffers, and shares those in shared memory', async (t) => {
  const { port1, port2 } = new MessageChannel()
  t.after(() => port1.close())
  const counters = mailboxCounters()
  const mailbox = new PortMailbox<Mail>(port1, counters)
  const plain = Uint8Array.of(1, 2, 3)
  const shared = new Uint8Array(new SharedArrayBuffer(1))
  mailbox.send({ type: 'events', bytes: plain })
  mailbox.send({ type: 'events', bytes: shared })
  assert.equal(plain.length, 0, 'given up')
  const received: Uint8Array[] = []
  readPort<Mail>(port2, counters, ({ bytes }) => {
    if (bytes !== undefined) received.push(bytes)
  })
  while (received.length < 2) await sleep(1)
  assert.deepEqual([...received[0]], [1, 2, 3])
  shared[0] = 9
  assert.equal(received[1][0], 9)
})

test('delivers mail in the same thread in a later turn', async () => {
  const mailbox = new LocalMailbox<Note>()
  const received: number[] = []
  let depth = 0
  mailbox.deliverTo(({ number }) => {
    assert.equal(depth, 0, 'nested')
    depth += 1
    received.push(number)
    if (number < 1_000) mailbox.send(note(number + 1))
    depth -= 1
  })
  mailbox.send(note(0))
  assert.deepEqual(received, [])
  while (received.length < 1_001) await sleep(1)
  assert.deepEqual([mailbox.backlog('alive'), mailbox.backlog('others')], [0, 0])
})

/** An actor that records when it is woken. Its mail sets the time of the next wake. */
class WakeRecorder implements Actor<Note> {
  readonly wakes: number[] = []
  readonly mails: number[] = []
  wakeAt = Number.POSITIVE_INFINITY
  onWake: (now: number) => void = () => undefined

  receive(mail: Note, now: number): void {
    this.mails.push(mail.number)
    this.wakeAt = now + mail.number
  }

  wake(now: number): void {
    this.wakes.push(now)
    this.wakeAt = Number.POSITIVE_INFINITY
    this.onWake(now)
  }
}

test('never wakes an actor before its time', async () => {
  const crashed: unknown[] = []
  for (let i = 0; i < 60; i++) {
    const actor = new WakeRecorder()
    const actorLoop = new ActorLoop(actor, (error) => crashed.push(error))
    actorLoop.receive(note(3))
    const { wakeAt } = actor
    await eventually('the wake', () => actor.wakes.length > 0, { every: 1 })
    assert.equal(actor.wakes.length, 1)
    assert.ok(actor.wakes[0] >= wakeAt)
    actorLoop.stop()
  }
  assert.deepEqual(crashed, [])
})

test('serves the mailbox between deadlines that have passed', async () => {
  const actor = new WakeRecorder()
  const actorLoop = new ActorLoop(actor, (error) => assert.fail(String(error)))
  actor.onWake = (now) => {
    actor.wakeAt = now - 1
  }
  actorLoop.receive(note(0))
  const { port1, port2 } = new MessageChannel()
  port2.on('message', () => actorLoop.receive(note(0)))
  for (let i = 0; i < 20; i++) {
    port1.postMessage(0)
    await sleep(1)
  }
  await eventually('all mail and wakes', () => actor.mails.length === 21 && actor.wakes.length > 20)
  actorLoop.stop()
  const { length } = actor.wakes
  await sleep(5)
  assert.equal(actor.wakes.length, length, 'stopped')
  port1.close()
})

test('reports an error of an actor once, and runs no further turn', async () => {
  const actor = new WakeRecorder()
  const crashed: unknown[] = []
  const actorLoop = new ActorLoop(actor, (error) => crashed.push(error))
  actor.onWake = () => {
    throw new Error('bug')
  }
  actorLoop.receive(note(1))
  await eventually('the error', () => crashed.length > 0, { every: 1 })
  actorLoop.receive(note(1))
  assert.deepEqual(crashed.map(String), ['Error: bug'])
  assert.equal(actor.mails.length, 1)
})

test('rejects all calls of a thread that has died with ERR_ACTOR_EXITED', async () => {
  const { port, workerPort } = commandPorts()
  // This thread never replies, and ends with an error.
  const code =
    "const { workerData } = require('node:worker_threads'); workerData.on('message', () => { throw new Error('bug') })"
  const worker = new Worker(code, { eval: true, workerData: workerPort, transferList: [workerPort] })
  const deaths: ActorExited[] = []
  const thread = new Thread('gossip', worker, port, {
    receive: () => undefined,
    died: (error) => deaths.push(error),
  })
  const event = { type: 'user-event', name: 'a', payload: null, coalesce: false } as const
  const isDeath = (error: unknown) => {
    assert.ok(error instanceof ActorExited)
    assert.equal(error.code, 'ERR_ACTOR_EXITED')
    assert.equal(error.actor, 'gossip')
    assert.match(error.message, /bug/)
    return true
  }
  const mailed = assert.rejects(thread.ask(event), isDeath)
  await assert.rejects(
    thread.call((api) => api.unlisten()),
    isDeath,
  )
  await mailed
  assert.equal(deaths.length, 1)
  await assert.rejects(thread.ask(event), isDeath)
  await assert.rejects(
    thread.call((api) => api.unlisten()),
    ActorExited,
  )
  await thread.close()
})

/** Counts the timers that are set. Mocks of the global functions do not reach the actors. */
function countTimers(t: TestContext): { count: number } {
  const timers = { count: 0 }
  const hook = createHook({
    init: (_id, type) => {
      if (type === 'Timeout') timers.count += 1
    },
  }).enable()
  t.after(() => hook.disable())
  return timers
}

test('replaces a timer that would wake the thread far too early', (t) => {
  const actor = { receive: () => undefined, wake: () => undefined, wakeAt: 0 } satisfies Actor<Note>
  const loop = new ActorLoop(actor, () => undefined)
  t.after(() => loop.stop())
  const timers = countTimers(t)
  const timersFor = (...deadlines: number[]) => {
    const before = timers.count
    for (const deadline of deadlines) {
      actor.wakeAt = performance.now() + deadline
      loop.receive(note(1))
    }
    return timers.count - before
  }
  assert.equal(timersFor(600_000, 900_000), 2, 'far away: a later deadline gets a new timer')
  assert.equal(timersFor(20, 900_000, 20, 900_000), 1, 'near: the timer fires early')
})

test('sets no timer again for an actor without a deadline', (t) => {
  const actor: Actor<Note> = {
    receive: () => undefined,
    wake: () => undefined,
    wakeAt: Number.POSITIVE_INFINITY,
  }
  const loop = new ActorLoop(actor, () => undefined)
  t.after(() => loop.stop())
  const timers = countTimers(t)
  for (let i = 0; i < 3; i++) loop.receive(note(i))
  assert.equal(timers.count, 0)
})
