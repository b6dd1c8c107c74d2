/** How long handlers may run in a turn of the event loop. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { LinkEnvironment } from '../../../../src/links/context.ts'
import { CallSample } from '../../../../src/links/receiving/pacing.ts'
import { TurnBudget } from '../../../../src/links/receiving/turn-budget.ts'

/** A budget with an endless backlog of synchronous handlers that take 1 ms each. */
function scene() {
  const clock = { now: 1_000 }
  const tasks: (() => void)[] = []
  const timers = new Set<() => void>()
  const environment: Partial<LinkEnvironment> = {
    now: () => clock.now,
    defer: (task) => tasks.push(task),
    timer: (_, task) => {
      timers.add(task)
      return () => timers.delete(task)
    },
  }
  const runHandlers = () => {
    const from = clock.now
    while (budget.hasTime(clock.now)) clock.now += 1
    return clock.now - from
  }
  let ranMs = 0
  const budget = new TurnBudget(environment as LinkEnvironment, () => {
    ranMs = runHandlers()
  })
  /** Returns the time that handlers got after the other work. */
  const turn = (otherWorkMs: number) => {
    clock.now += otherWorkMs
    for (const task of tasks.splice(0)) task()
    return ranMs
  }
  return { budget, clock, tasks, timers, runHandlers, turn }
}

for (const [otherWorkMs, expectedMs] of [
  [0, 10],
  [60, 60],
  [500, 100],
])
  test(`gives handlers ${expectedMs} ms after ${otherWorkMs} ms of other work`, () => {
    const { budget, turn } = scene()
    budget.requestTurn()
    turn(0)
    assert.equal(turn(otherWorkMs), expectedMs)
  })

test('does not take an idle time for other work', () => {
  const { budget, turn } = scene()
  budget.requestTurn()
  assert.equal(turn(5_000), 10)
})

test('asks for no turn within the first slice, and ends the second', () => {
  const { budget, clock, tasks, runHandlers } = scene()
  assert.equal(budget.hasTime(clock.now), true)
  assert.equal(tasks.length, 0)
  assert.equal(runHandlers(), 20)
  assert.equal(tasks.length, 1)
})

test('lets no call follow one that has used up the slice', () => {
  const { budget, clock } = scene()
  budget.hasTime(clock.now)
  clock.now += 10
  budget.onCalled()
  assert.equal(budget.hasTime(clock.now), false)
})

test('lets a call start after any idle time', () => {
  const { budget, clock } = scene()
  budget.hasTime(clock.now)
  assert.equal(budget.hasTime(clock.now + 60_000), true)
})

test('makes a call wait for the end of a turn that is already long', () => {
  const { budget, clock } = scene()
  for (let i = 0; i < 4; i++) budget.pacing.onStarted(new CallSample(), clock.now)
  budget.watch(clock.now)
  assert.equal(budget.hasTime(clock.now + 50), false)
  assert.equal(budget.hasTime(clock.now + 49), true)
})

test('cancels its timer when it is closed, and starts no other', () => {
  const { budget, clock, timers } = scene()
  for (let i = 0; i < 4; i++) budget.pacing.onStarted(new CallSample(), clock.now)
  budget.watch(clock.now)
  assert.equal(timers.size, 1)
  budget.close()
  budget.watch(clock.now)
  assert.equal(timers.size, 0)
})
