/** When handlers are blamed for a long turn, and how many calls may start afterwards. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CallSample, Pacing } from '../../../../src/links/receiving/pacing.ts'

const UNLIMITED = 10_000
const NEVER = Number.POSITIVE_INFINITY

/** Plays turns of an event loop. */
class Loop {
  readonly pacing = new Pacing()
  readonly sample = new CallSample()
  now = 0

  /** Starts `calls` calls, does the other work, and ends each call after `eachMs` of work. */
  turn({ calls = 0, eachMs = 0, otherMs = 0, timeoutMs = NEVER, waitedMs = 0, sample = this.sample }): void {
    const beganAt = this.now
    const call = { arrivedAt: beganAt - waitedMs, deadline: beganAt - waitedMs + timeoutMs }
    for (let i = 0; i < calls; i++) this.pacing.onStarted(sample, this.now)
    this.now += otherMs
    for (let i = 0; i < calls; i++) {
      this.now += eachMs
      this.pacing.onFinished(sample, call, this.now)
    }
    this.pacing.onTurn(this.now - beganAt, this.now)
  }

  idle(totalMs: number): void {
    for (let ms = 0; ms < totalMs; ms += 10) this.turn({ otherMs: 10 })
  }

  /** How many calls may start at once. They stay running. */
  starts(sample = this.sample): number {
    let count = 0
    for (; count < UNLIMITED && this.pacing.admits(this.now); count++) this.pacing.onStarted(sample, this.now)
    return count
  }
}

for (const [name, turn] of Object.entries({
  'no turn at all': {},
  'a short turn of visible work': { calls: 20, eachMs: 2 },
  'a long turn with too few calls': { calls: 3, eachMs: 100 },
  'a long task of the application': { calls: 500, eachMs: 0.01, otherMs: 900 },
  'visible work that fills only half of a turn': { calls: 50, eachMs: 2, otherMs: 100 },
  'late requests in a short turn': { calls: 20, otherMs: 40, timeoutMs: 30 },
  'requests that slow I/O has made late': { calls: 100, otherMs: 200, timeoutMs: 1_000, waitedMs: 1_500 },
  'a blocked thread with few calls': { calls: 31, otherMs: 5_000 },
}))
  test(`lets every call start after ${name}`, () => {
    const loop = new Loop()
    loop.turn(turn)
    assert.equal(loop.starts(), UNLIMITED)
  })

for (const [name, turn, expected] of [
  ['visible work of 2 ms for each call', { calls: 200, eachMs: 2 }, 39],
  ['visible work of 20 ms for each call', { calls: 20, eachMs: 20 }, 7],
  ['a turn that has made requests late', { calls: 100, otherMs: 200, timeoutMs: 150 }, 36],
  ['a single turn of a second', { calls: 500, otherMs: 1_000 }, 167],
] as const)
  test(`lets ${expected} calls start after ${name}`, () => {
    const loop = new Loop()
    loop.turn(turn)
    assert.equal(loop.starts(), expected)
  })

test('takes work that directly follows the starts for visible work', () => {
  const loop = new Loop()
  loop.pacing.onContinued(200)
  loop.turn({ calls: 100, otherMs: 200 })
  assert.equal(loop.starts(), 36)
})

test('charges a cheap subscription its own cost', () => {
  const loop = new Loop()
  const cheap = new CallSample()
  loop.turn({ calls: 1_000, eachMs: 0.02, sample: cheap })
  loop.turn({ calls: 100, eachMs: 2 })
  assert.ok(loop.starts(cheap) > 3_000)
})

test('paces many subscriptions that have one call each', () => {
  const loop = new Loop()
  const samples = Array.from({ length: 100 }, () => new CallSample())
  for (const sample of samples) loop.pacing.onStarted(sample, 0)
  for (const [i, sample] of samples.entries())
    loop.pacing.onFinished(sample, { arrivedAt: 0, deadline: 150 }, 2 * (i + 1))
  loop.now = 200
  loop.pacing.onTurn(200, 200)
  assert.equal(loop.starts(new CallSample()), 36)
})

test('lets more visible work start in a turn that has other work too', () => {
  const [alone, beside] = [new Loop(), new Loop()]
  for (const loop of [alone, beside]) loop.turn({ calls: 100, eachMs: 2 })
  beside.turn({ otherMs: 100 })
  assert.ok(beside.starts() > 4 * alone.starts())
})

test('lets less than a second of work start after the process was paused for a second', () => {
  const loop = new Loop()
  loop.turn({ calls: 100, eachMs: 2 })
  loop.turn({ calls: 20, eachMs: 2, otherMs: 1_000 })
  const workMs = 2 * loop.starts()
  assert.ok(workMs < 1_000, `${workMs} ms`)
})

for (const [name, turn, afterMs] of [
  ['visible work', { calls: 100, eachMs: 2 }, 3_400],
  ['a suspicion', { calls: 100, otherMs: 200, timeoutMs: 150 }, 200],
] as const)
  test(`ends the pacing for ${name} within ${afterMs} ms of short turns, and needs no more timers`, () => {
    const loop = new Loop()
    loop.turn(turn)
    loop.idle(afterMs / 2)
    assert.equal(loop.pacing.needsTurns(loop.now), true)
    loop.idle(afterMs / 2)
    assert.equal(loop.pacing.needsTurns(loop.now), false)
    assert.equal(loop.starts(), UNLIMITED)
  })

test('drops a suspicion if a paced turn is far longer than predicted', () => {
  const loop = new Loop()
  loop.turn({ calls: 100, otherMs: 200, timeoutMs: 150 })
  for (const otherMs of [70, 400]) loop.turn({ calls: 36, otherMs })
  assert.equal(loop.starts(), UNLIMITED)
})

test('drops a suspicion if the turns do not grow while it fades', () => {
  const loop = new Loop()
  loop.turn({ calls: 100, otherMs: 200, timeoutMs: 150 })
  for (let i = 0; i < 12; i++) loop.turn({ calls: 36, otherMs: 130 })
  assert.equal(loop.starts(), UNLIMITED)
})

test('keeps a suspicion while the turns grow as it fades', () => {
  const loop = new Loop()
  loop.turn({ calls: 100, otherMs: 200, timeoutMs: 150 })
  for (let round = 0; round < 10; round++)
    for (const calls of [36, 40, 50, 70]) loop.turn({ calls, otherMs: 2 * calls })
  assert.ok(loop.starts() < 40)
})

test('needs timers only for a second after the last of four running calls has started', () => {
  const { pacing, sample } = new Loop()
  for (let i = 0; i < 3; i++) pacing.onStarted(sample, 0)
  assert.equal(pacing.needsTurns(0), false)
  pacing.onStarted(sample, 0)
  assert.equal(pacing.needsTurns(999), true)
  assert.equal(pacing.needsTurns(1_000), false)
})

for (const [name, otherMs, isPaced] of [
  ['suspects handlers if another long turn follows', 350, true],
  ['lets every call start if a usual turn follows', 150, false],
] as const)
  test(`${name} a turn of a second`, () => {
    const loop = new Loop()
    loop.turn({ calls: 500, otherMs: 1_000 })
    loop.turn({ calls: 167, otherMs })
    const starts = loop.starts()
    assert.ok(isPaced ? starts < 40 : starts === UNLIMITED, `${starts} starts`)
  })

test('lets go of the sample of a subscription that has no more calls', (t) => {
  const loop = new Loop()
  loop.turn({ calls: 1, eachMs: 1 })
  loop.idle(10_000)
  const { mock } = t.mock.method(loop.sample.blocks, 'onTurnEnded')
  loop.turn({ calls: 1, eachMs: 1, sample: new CallSample() })
  assert.equal(mock.callCount(), 0)
})
