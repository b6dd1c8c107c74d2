/** Which calls are charged to the budget of a turn, and which need a further turn. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cost, TurnBudget } from '../../../src/links/receiving/turn-budget.ts'
import { surroundings } from './parts.ts'
import { numbers } from './scene.ts'

function budgeted() {
  let busyMs = 1_000
  let reads = 0
  const around = surroundings({
    busyMs: () => {
      reads += 1
      return busyMs
    },
  })
  const { clock } = around
  const waiting: (() => void)[] = []
  const budget = new TurnBudget(around.environment, () => waiting.shift()?.())
  const cost = new Cost()
  const work = (ms: number) => {
    busyMs += ms
    clock.now += ms
  }
  const start = (idleMs = 0) => {
    clock.now += idleMs
    const { now } = clock
    budget.hasTime(now)
    const sample = budget.onStarted(cost, now)
    return { isCharged: sample !== undefined, finish: () => budget.onFinished(cost, sample, now, clock.now) }
  }
  const burst = (count: number, ms: number) => {
    const calls = numbers(count).map(() => start())
    work(ms)
    for (const { finish } of calls) finish()
    around.turn()
  }
  return { ...around, budget, cost, waiting, work, start, burst, reads: () => reads }
}

test('begins a new time slice after a wait, unless a turn is due', () => {
  const { budget, clock, work, tasks } = budgeted()
  for (let i = 0; i < 3; i++) {
    assert.deepEqual(budget.hasTime(++clock.now), true)
    budget.onCalled()
    work(10)
  }
  assert.deepEqual([tasks.length, budget.hasTime(clock.now)], [0, false])
  budget.onCalled()
  assert.deepEqual([tasks.length, budget.hasTime(++clock.now)], [1, false])
})

test('always asks for a turn, and charges nothing, if work cannot be measured', () => {
  const { environment, tasks, clock } = surroundings()
  const budget = new TurnBudget(environment, () => undefined)
  budget.hasTime(clock.now)
  budget.onCalled()
  budget.onStarted(new Cost(), clock.now)
  assert.deepEqual([tasks.length, budget.owedMs(clock.now)], [1, 0])
})

test('does not charge cheap calls after a wait while fewer than four run', () => {
  const { start, cost } = budgeted()
  assert.deepEqual(start(1).isCharged, true)
  cost.ms = 0.5
  for (let i = 0; i < 5; i++) start(1).finish()
  assert.deepEqual(
    numbers(4).map(() => start(1).isCharged),
    [false, false, false, true],
  )
})

test('follows a turn that has started a handler with one more', () => {
  const { budget, waiting, clock, turn, tasks } = budgeted()
  waiting.push(() => budget.hasTime(clock.now))
  budget.requestTurn()
  for (const due of [1, 0]) {
    turn()
    assert.deepEqual(tasks.length, due)
  }
})

test('stops measuring turns 2 s after its last asynchronous call', () => {
  const { budget, burst, turn, reads } = budgeted()
  burst(1, 1)
  budget.requestTurn()
  turn(2_000)
  const before = reads()
  budget.requestTurn()
  turn()
  assert.deepEqual(reads(), before)
})

test('starts no timer once it is closed', () => {
  const { budget, start, timers } = budgeted()
  budget.close()
  for (let i = 0; i < 30; i++) start()
  assert.deepEqual(timers.size, 0)
})

test('raises the estimate after a long turn, and does not lower it by the calls before', () => {
  const { burst, turn, cost } = budgeted()
  turn(10)
  burst(10, 20)
  burst(4, 40)
  turn()
  assert.deepEqual(cost.ms, 10)
})

test('lets other input in after a long turn that it has expected', () => {
  const { burst, budget, clock } = budgeted()
  burst(20, 40)
  assert.deepEqual(budget.hasTime(clock.now), false)
})

for (const [idleMs, expectedMs] of [
  [359, 2],
  [360, 10],
])
  test(`estimates ${expectedMs} ms after a long turn that begins ${idleMs} ms after other work`, () => {
    const { burst, turn, work, cost, clock } = budgeted()
    burst(4, 40)
    work(30)
    turn()
    clock.now += idleMs
    burst(4, 40)
    turn()
    assert.deepEqual(cost.ms, expectedMs)
  })

for (const cause of ['a turn', 'a hold'])
  test(`measures the work of running handlers from ${cause} on`, () => {
    const { budget, start, turn, work, cost, clock } = budgeted()
    cost.ms = 15
    const calls = numbers(4).map(() => start())
    budget.requestTurn()
    turn()
    if (cause === 'a turn') budget.requestTurn()
    else budget.hasTime(clock.now)
    work(120)
    for (const { finish } of calls) finish()
    turn()
    turn()
    assert.deepEqual(cost.ms, 30)
  })
