/**
 * Virtual time for the code of applications: timers, dates and clocks behave like those of Node,
 * and the real ones return afterwards.
 */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import timers, { setTimeout as importedTimeout } from 'node:timers'
import {
  scheduler,
  setInterval as ticks,
  setImmediate as turn,
  setTimeout as wait,
} from 'node:timers/promises'
import { promisify } from 'node:util'
import { simulate } from 'folkmoot/simulator'

async function virtual(t: TestContext) {
  const sim = await simulate({ nodes: 0, startAt: 1_000_000 })
  t.after(() => sim.end())
  return sim
}

test('fires timers in the order of their times', async (t) => {
  const sim = await virtual(t)
  const fired: string[] = []
  const ring = (name: string) => fired.push(`${name} ${sim.now}`)
  setTimeout(ring, 20, 'b')
  setTimeout(ring, 10, 'a')
  importedTimeout(ring, 15, 'imported')
  timers.setTimeout(ring, 16, 'module')
  setImmediate(ring, 'now')
  const every = setInterval(ring, 30, 'every')
  const never = setTimeout(ring, 5, 'never')
  clearTimeout(never)
  const byNumber = setTimeout(ring, 5, 'by number')
  clearTimeout(Number(byNumber))
  setTimeout(ring, -1, 'least')
  const stays = setTimeout(ring, 40, 'refreshed')
  await sim.advance(35)
  stays.refresh()
  assert.ok(stays.hasRef() && !stays.unref().hasRef())
  await sim.advance(65)
  clearInterval(every)
  await sim.advance(100)
  assert.deepEqual(fired, [
    'now 0',
    'least 1',
    'a 10',
    'imported 15',
    'module 16',
    'b 20',
    'every 30',
    'every 60',
    'refreshed 75',
    'every 90',
  ])
  assert.throws(() => Reflect.apply(setTimeout, undefined, ['no function']), { code: 'ERR_INVALID_ARG_TYPE' })
})

test('resolves promises in virtual time, and rejects them by signals', async (t) => {
  const sim = await virtual(t)
  const waits = [
    wait(100, 'a'),
    promisify(setTimeout)(50, 'b'),
    scheduler.wait(70).then(() => 'c'),
    turn('d'),
    promisify(setImmediate)('e'),
    scheduler.yield().then(() => 'f'),
  ]
  assert.deepEqual(await sim.settled(Promise.all(waits)), ['a', 'b', 'c', 'd', 'e', 'f'])
  assert.equal(sim.now, 100)
  const abort = new AbortController()
  const stopped = wait(1_000, undefined, { signal: abort.signal })
  abort.abort()
  await assert.rejects(stopped, { name: 'AbortError', code: 'ABORT_ERR' })
  await assert.rejects(wait(1, undefined, { signal: AbortSignal.abort() }), { name: 'AbortError' })
  const signal = AbortSignal.timeout(500)
  await sim.advance(499)
  assert.equal(signal.aborted, false)
  await sim.advance(1)
  assert.equal(signal.reason.name, 'TimeoutError')
  const read = async () => {
    let count = 0
    for await (const value of ticks(10, 'tick')) {
      assert.equal(value, 'tick')
      if (++count === 3) return sim.now
    }
    return 0
  }
  assert.equal(await sim.settled(read()), 630)
})

test('moves dates and clocks, also when the clock of a process jumps', async (t) => {
  const sim = await virtual(t)
  await sim.advance('1m')
  assert.equal(Date.now(), 1_060_000)
  assert.equal(Date(), new Date(1_060_000).toString())
  const made = new Date()
  assert.ok(made instanceof Date)
  assert.equal(made.getTime(), 1_060_000)
  assert.equal(new Date(5).getTime(), 5)
  assert.equal(new Date(2020, 0).getFullYear(), 2020)
  assert.equal(Date.UTC(1970, 0), 0)
  assert.equal(performance.now(), 60_000)
  assert.equal(process.hrtime.bigint(), 60_000_000_000n)
  assert.deepEqual(process.hrtime([59, 500_000_000]), [0, 500_000_000])
  assert.equal(process.uptime(), 60)
  assert.equal(performance.timeOrigin + performance.now(), Date.now())
  const mark = performance.mark('a')
  assert.equal(mark.startTime, 60_000)
  assert.equal(performance.mark('b', { startTime: 59_000 }).startTime, 59_000)
  const [one] = await sim.start(1)
  assert.equal(performance.measure('since b', 'b').duration, sim.now - 59_000)
  assert.equal(performance.measure('from b to a', 'b', 'a').duration, 1_000)
  assert.equal(performance.measure('own', { start: 10, duration: 5 }).duration, 5)
  one.jumpClock(3_600_000)
  let seen = 0
  one.cluster.on('user-event', () => {
    seen = Date.now()
  })
  await sim.settled(one.cluster.userEvent('a'))
  await sim.until(() => seen > 0)
  assert.ok(seen >= 4_660_000 && seen < 4_700_000, String(seen))
  assert.ok(Date.now() < 1_100_000)
})

test('formats the current virtual date unless a date is given', async (t) => {
  const sim = await virtual(t)
  await sim.advance('1m')
  const time = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium', timeZone: 'UTC' })
  // 1,060 seconds after the beginning of 1970.
  assert.equal(time.format(), '00:17:40')
  assert.equal(time.format(0), '00:00:00')
  assert.equal(time.format, time.format)
  assert.deepEqual([new Date(0)].map(time.format), ['00:00:00'])
  const parts = time.formatToParts().map(({ value }) => value)
  assert.equal(parts.join(''), '00:17:40')
})

test('counts the uptime of a restarted process from its start', async (t) => {
  const uptimes: number[] = []
  const sim = await simulate({
    nodes: 2,
    program: () => setTimeout(() => uptimes.push(process.uptime()), 500),
  })
  t.after(() => sim.end())
  await sim.advance('1m')
  sim.nodes[1].kill()
  await sim.nodes[1].restart()
  await sim.advance('1s')
  assert.equal(uptimes.length, 3)
  // A process needs a moment from its start to its program, which follows the join.
  for (const uptime of uptimes) assert.ok(uptime >= 0.5 && uptime < 2, String(uptime))
})

/** Node has `Temporal` from version 26 on. temporal.long.test.ts runs this file there. */
const temporal: unknown = Reflect.get(globalThis, 'Temporal')

const testTemporal = async (t: TestContext) => {
  const sim = await virtual(t)
  await sim.advance('1m')
  const now: unknown = Reflect.get(Object(temporal), 'Now')
  const shown = (name: string) => String(Reflect.get(Object(now), name)('UTC'))
  assert.equal(shown('instant'), '1970-01-01T00:17:40Z')
  assert.equal(shown('zonedDateTimeISO'), '1970-01-01T00:17:40+00:00[UTC]')
  assert.equal(shown('plainDateTimeISO'), '1970-01-01T00:17:40')
  assert.equal(shown('plainDateISO'), '1970-01-01')
  assert.equal(shown('plainTimeISO'), '00:17:40')
}
if (temporal !== undefined) test('replaces Temporal.Now', testTemporal)

test('restores the real timers and dates at the end', async () => {
  const before = [setTimeout, setInterval, setImmediate, clearTimeout, Date, performance.now, Math.random]
  const modules = [timers.setTimeout, importedTimeout, wait, scheduler, process.hrtime, AbortSignal.timeout]
  const clocks = () => [
    process.uptime,
    performance.mark,
    performance.measure,
    performance.timeOrigin,
    Intl.DateTimeFormat.prototype.formatToParts,
    Object.getOwnPropertyDescriptor(Intl.DateTimeFormat.prototype, 'format')?.get,
    Reflect.get(Object(Reflect.get(Object(temporal), 'Now')), 'instant'),
  ]
  const clocksBefore = clocks()
  const sim = await simulate({ nodes: 2 })
  assert.notEqual(setTimeout, before[0])
  assert.notEqual(wait, modules[2])
  await sim.end()
  await sim.end()
  const after = [setTimeout, setInterval, setImmediate, clearTimeout, Date, performance.now, Math.random]
  const modulesAfter = [
    timers.setTimeout,
    importedTimeout,
    wait,
    scheduler,
    process.hrtime,
    AbortSignal.timeout,
  ]
  assert.deepEqual(after, before)
  assert.deepEqual(modulesAfter, modules)
  assert.deepEqual(clocks(), clocksBefore)
  assert.ok(Date.now() > Date.UTC(2025, 0))
})
