import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ActorClient } from '../../../../src/cluster/actor-client.ts'
import { EventCalls } from '../../../../src/cluster/events/event-calls.ts'
import { PendingCommands } from '../../../../src/cluster/pending-commands.ts'
import { ActorExited, EventTooLarge, PacketTooLarge, QueryTooLarge } from '../../../../src/errors/errors.ts'
import { MemoryBudget } from '../../../../src/links/memory-budget.ts'
import type { Reply } from '../../../../src/mail/actor.ts'
import { payloadOf } from '../../../../src/options/validation.ts'

/** Calls whose actors reply, and whose timers ring, when the test says so. */
function calls() {
  const replies: ((reply: Reply<unknown>) => void)[] = []
  const timers: (() => void)[] = []
  const status: { state: 'alive'; death: ActorExited | undefined } = { state: 'alive', death: undefined }
  const client = new ActorClient(
    async () => undefined,
    () => status,
    new PendingCommands(() => new MemoryBudget().commands),
  )
  client.start(Object({ ask: () => new Promise((resolve) => replies.push(resolve)) }))
  const eventCalls = new EventCalls(client, {
    defer: (run) => void timers.push(run),
    sleep: () => new Promise((resolve) => timers.push(resolve)),
  })
  const send = () => eventCalls.send({ type: 'user-event', name: '', payload: null, coalesce: false })
  const accept = () => replies.shift()?.({ ok: true, value: { lamportTime: 1 }, after: 0 })
  return { eventCalls, status, send, accept, timers }
}

test('lets the event loop turn in a loop that awaits each call', async () => {
  const { send, accept, timers } = calls()
  for (let i = 1; i <= 128; i++) {
    const sent = send()
    accept()
    if (i < 128) await sent
  }
  await new Promise(setImmediate)
  assert.equal(timers.length, 1)
})

test('flushes only after a call and with running actors, and not for ever', async () => {
  const { eventCalls, status, send, timers } = calls()
  assert.equal(eventCalls.needsFlush, false)
  void send()
  assert.equal(eventCalls.needsFlush, true)
  const flushed = eventCalls.flush()
  timers[0]()
  await flushed
  status.death = new ActorExited('gossip', new Error('crashed'))
  assert.equal(eventCalls.needsFlush, false)
})

test('copies a payload out of the buffer that it is a view of', () => {
  const payload = payloadOf('userEvent', 'name', Buffer.alloc(1 << 20, 7).subarray(8, 11))
  assert.deepEqual([payload, payload?.buffer.byteLength], [Uint8Array.of(7, 7, 7), 3])
})

test('names udpBufferSize where the packet is the limit', () => {
  const inPacket = [
    new EventTooLarge(2, 1, 'in a packet'),
    new QueryTooLarge(2, 1, 'in a packet'),
    new PacketTooLarge(2, 1),
  ]
  for (const { message } of inPacket) assert.match(message, /udpBufferSize/)
  for (const { message } of [new EventTooLarge(2, 1), new QueryTooLarge(2, 1)])
    assert.doesNotMatch(message, /udpBufferSize/)
})
