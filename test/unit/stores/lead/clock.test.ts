/** The real clocks and timers of the stores. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BACKGROUND_CLOCK, CLOCK, TIMERS } from '../../../../src/stores/lead/clock.ts'
import { performance } from '../../../../src/system/timers.ts'

const countTimers = () => process.getActiveResourcesInfo().filter((type) => type === 'Timeout').length

test('counts the time for which the machine was suspended', (t) => {
  // During a suspension, the monotonic clock falls behind the uptime.
  const { now } = performance
  let running = now()
  t.mock.method(performance, 'now', () => running)
  const before = CLOCK.now()
  const slept = before - running
  running += 60_000
  assert.equal(Math.round(CLOCK.now() - before), 60_000)
  running = now() - slept - 3_600_000
  const suspendedMs = CLOCK.now() - running - slept
  assert.ok(Math.abs(suspendedMs - 3_600_000) < 60_000, `${suspendedMs} ms`)
})

for (const [name, clock, timers] of [
  ['the clock', CLOCK, 1],
  ['the background clock', BACKGROUND_CLOCK, 0],
] as const)
  test(`a sleep of ${name} keeps the process alive with ${timers} timers, until its signal`, async () => {
    const [before, stop] = [countTimers(), new AbortController()]
    const slept = clock.sleep(1_000, stop.signal)
    assert.equal(countTimers() - before, timers)
    stop.abort()
    await assert.rejects(slept, { name: 'AbortError' })
  })

test('a timer runs unless it is cancelled', async (t) => {
  const cancelled = t.mock.fn()
  TIMERS.start(1, cancelled)()
  await new Promise<void>((resolve) => TIMERS.start(1, resolve))
  assert.equal(cancelled.mock.callCount(), 0)
})
