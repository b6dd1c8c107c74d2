/** The buffer of seen events: which events are new, seen or too old, and its bounds in a flood. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SeenEvents } from '../../../../src/gossip/events/event-buffer.ts'
import type { SeenEvent } from '../../../../src/mail/event-records.ts'
import fc from '../../../support/fast-check.ts'
import { utf8 } from '../../../support/text.ts'

function event(name: string, payload: string | null): SeenEvent {
  const bytes = utf8(name + (payload ?? ''))
  return {
    bytes,
    nameStart: 0,
    nameEnd: name.length,
    payloadStart: name.length,
    payloadEnd: bytes.length,
    payloadNil: payload === null,
    ...{ sourceStart: 0, sourceEnd: 0, processNumber: 0, seq: 0 },
  }
}

function admit(buffer: SeenEvents, time: number, clock: number, one: SeenEvent): string {
  const novelty = buffer.statusOf(time, clock, one)
  if (novelty === 'new') buffer.add(time, one)
  return novelty
}

test('accepts events as old as the clock minus its length', () => {
  const buffer = new SeenEvents(512)
  assert.equal(admit(buffer, 489, 1_001, event('a', 'x')), 'new')
  assert.equal(admit(buffer, 488, 1_001, event('a', 'x')), 'old')
})

// A missing and an empty payload are equal.
test('compares events by time, name and payload', () => {
  const buffer = new SeenEvents(8)
  assert.equal(admit(buffer, 3, 4, event('a', '')), 'new')
  assert.equal(admit(buffer, 3, 4, event('a', null)), 'seen')
  assert.equal(admit(buffer, 3, 4, event('a', 'x')), 'new')
  assert.equal(admit(buffer, 4, 5, event('a', 'x')), 'new')
  assert.equal(admit(buffer, 3, 5, event('ax', '')), 'new', 'where the name ends matters')
})

test('refuses events from before the join', () => {
  const buffer = new SeenEvents(512)
  buffer.minTime = 5
  assert.equal(admit(buffer, 4, 6, event('a', '')), 'old')
  assert.equal(admit(buffer, 5, 6, event('a', '')), 'new')
})

test('bounds the events of one time', () => {
  const buffer = new SeenEvents(4)
  const counts = new Map<string, number>()
  for (let i = 0; i < 2_000; i++) {
    const novelty = admit(buffer, 1, 2, event(`e${i}`, ''))
    counts.set(novelty, (counts.get(novelty) ?? 0) + 1)
  }
  assert.deepEqual(
    [...counts],
    [
      ['new', 256],
      ['full', 1_744],
    ],
  )
  assert.equal(admit(buffer, 5, 6, event('later', '')), 'new', 'takes the slot over')
  assert.equal(admit(buffer, 2, 6, event('other slot', '')), 'new')
})

test('reports each distinct event as new exactly once', () => {
  const one = fc.record({ time: fc.integer({ min: 0, max: 3 }), name: fc.integer({ min: 0, max: 30 }) })
  fc.assert(
    fc.property(fc.array(one, { maxLength: 300 }), (events) => {
      const buffer = new SeenEvents(16)
      const seen = new Set<string>()
      for (const { time, name } of events) {
        const expected = seen.has(`${time} ${name}`) ? 'seen' : 'new'
        assert.equal(admit(buffer, time, 4, event(`n${name}`, 'p')), expected)
        seen.add(`${time} ${name}`)
      }
    }),
  )
})

test('bounds the bytes of the events of one time', () => {
  const buffer = new SeenEvents(4)
  const long = 'x'.repeat(9_000)
  const taken = Array.from({ length: 1_000 }, (_, i) => admit(buffer, 1, 2, event(`${i}`, long)))
  // Up to 256 events fit here. The bound of 8 MiB applies to all of them together.
  assert.equal(taken.filter((novelty) => novelty === 'new').length, 256)
  const wide = new SeenEvents(64)
  const held = Array.from({ length: 1_000 }, (_, i) => admit(wide, 1, 2, event(`${i}`, long)))
  assert.equal(held.filter((novelty) => novelty === 'new').length, 932)
  assert.equal(admit(wide, 2, 3, event('another time', '')), 'new')
  assert.equal(admit(wide, 2, 3, event('and one more', '')), 'full')
  assert.equal(admit(wide, 65, 66, event('in the place of all', '')), 'new')
  assert.equal(admit(wide, 2, 66, event('and one more', '')), 'new')
})

test('bounds the bytes of all events to 12 MiB', () => {
  const buffer = new SeenEvents(65_536)
  const payload = 'x'.repeat(1_280)
  for (let time = 1; time <= 17_000; time++)
    assert.equal(admit(buffer, time, time + 1, event('deploy', payload)), 'new')
  const held = buffer.slots.flatMap((slot) => slot?.events ?? [])
  const bytes = held.reduce((sum, one) => sum + one.bytes.length, 0)
  assert.ok(bytes < 12 * 2 ** 20 && bytes > 9 * 2 ** 20, `${bytes} bytes`)
  assert.ok(buffer.stateBytes <= 12 * 2 ** 20)
  assert.equal(admit(buffer, 17_000, 17_001, event('deploy', payload)), 'seen')
  assert.equal(admit(buffer, 1, 17_001, event('deploy', payload)), 'old', 'what was heard is not heard again')
  // After a jump of the clock, slots with old times remain, and count as well.
  for (let time = 1_000_000; time < 1_009_000; time++) admit(buffer, time, time + 1, event('deploy', payload))
  assert.ok(buffer.stateBytes <= 12 * 2 ** 20)
})

test('drops the oldest events first when it is too large', () => {
  const buffer = new SeenEvents(16)
  const large = event('deploy', 'x'.repeat(2 ** 20))
  const times = Array.from({ length: 12 }, (_, i) => 100 + i)
  for (const time of times) admit(buffer, time, time + 1, large)
  assert.equal(buffer.statusOf(100, 112, large), 'old')
  assert.deepEqual(
    times.filter((time) => buffer.statusOf(time, 112, large) === 'seen'),
    times.slice(1),
  )
})
