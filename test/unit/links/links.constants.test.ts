/** The constants of links that must stay below others. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DIAL_TICKS, OFFER_TICKS } from '../../../src/links/connection/direct-port.ts'
import { HIGH_WATER_BYTES } from '../../../src/links/connection/outbox.ts'
import { SEND_TIMEOUT_MS, SURPLUS_LEAD_MS } from '../../../src/links/ending.ts'
import { LONG_STALL_TICKS } from '../../../src/links/extra-room.ts'
import {
  INITIAL_STREAM_WINDOW_BYTES,
  MAX_FRAGMENT_BYTES,
  MAX_STREAM_WINDOW_BYTES,
  STALL_TICKS,
  TICK_INTERVAL_MS,
  WINDOW_BYTES,
} from '../../../src/links/frames/protocol.ts'
import { MemoryBudget } from '../../../src/links/memory-budget.ts'
import { LONG_TURN_MS, SHORT_TURN_MS } from '../../../src/links/receiving/pacing.ts'
import { STUCK_TICKS } from '../../../src/links/receiving/stuck-topics.ts'
import { TIME_SLICE_MS } from '../../../src/links/receiving/turn-budget.ts'
import { MAX_HELD_BYTES } from '../../../src/links/sending/broadcast-batcher.ts'
import { DEFAULT_TIMEOUT_MS } from '../../../src/links/sending/sender.ts'
import { MAX_WINDOW_BYTES } from '../../../src/mail/link-window.ts'
import { MIN_MESSAGING_BYTES } from '../../../src/options/options.ts'

function assertAscending(...values: number[]): void {
  for (let i = 1; i < values.length; i++)
    assert.ok(values[i - 1] < values[i], `${values[i - 1]} must be below ${values[i]}`)
}

test('handlers count as stalled before a queue gets extra room, and get it before they are stuck', () => {
  assertAscending(STALL_TICKS, LONG_STALL_TICKS, STUCK_TICKS - STALL_TICKS)
})

test('extra room comes before a request with the default timeout fails', () => {
  assertAscending(LONG_STALL_TICKS * TICK_INTERVAL_MS, DEFAULT_TIMEOUT_MS)
})

test('the surplus is requested more than a tick before the end, and after the wait has begun', () => {
  assertAscending(TICK_INTERVAL_MS, SURPLUS_LEAD_MS.min, SURPLUS_LEAD_MS.max, SEND_TIMEOUT_MS)
})

test('a dialer waits for a direct connection for longer than its offer is open', () => {
  assertAscending(OFFER_TICKS, DIAL_TICKS)
})

test('a turn with one slice of handlers is short', () => {
  assertAscending(TIME_SLICE_MS, SHORT_TURN_MS, LONG_TURN_MS)
})

test('windows can grow, and that of a link holds a fragment and the window of a stream', () => {
  assertAscending(MAX_FRAGMENT_BYTES, WINDOW_BYTES, MAX_WINDOW_BYTES)
  assertAscending(INITIAL_STREAM_WINDOW_BYTES, MAX_STREAM_WINDOW_BYTES, WINDOW_BYTES)
})

test('a queue is written before publishers wait, and they wait before it drops messages', () => {
  for (const { maxQueuedBytes } of [new MemoryBudget(MIN_MESSAGING_BYTES), new MemoryBudget()])
    assertAscending(MAX_HELD_BYTES, HIGH_WATER_BYTES, maxQueuedBytes.topic, maxQueuedBytes.peer)
})
