/** Events wait for the snapshot, in order, and not for long. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SnapshotGate } from '../../../../src/dispatch/files/snapshot-gate.ts'
import { Counters } from '../../../../src/util/counters.ts'

function waiting() {
  const passed: number[] = []
  const counters = new Counters()
  const clock = { now: 0 }
  const gate = new SnapshotGate(clock, counters, ({ through }) => passed.push(through))
  const add = (through: number, line: number, now = 0, bytes = 1) => {
    clock.now = now
    gate.add({ type: 'events', weight: 1, bytes: new Uint8Array(bytes), through }, line)
  }
  const wake = (now: number) => {
    clock.now = now
    gate.wake()
  }
  return { gate, passed, add, wake, counters }
}

test('passes events on in their order', () => {
  const { gate, passed, add } = waiting()
  add(1, 0)
  add(2, 5)
  add(3, 0)
  assert.deepEqual(passed, [1])
  gate.onWritten(4)
  assert.deepEqual(passed, [1])
  gate.onWritten(5)
  assert.deepEqual(passed, [1, 2, 3])
  add(4, 5)
  assert.deepEqual(passed, [1, 2, 3, 4])
})

test('holds events for 250 ms at most', () => {
  const { gate, passed, add, wake, counters } = waiting()
  add(1, 1, 1_000)
  add(2, 2, 1_100)
  assert.equal(gate.wakeAt, 1_250)
  wake(1_249)
  assert.deepEqual(passed, [])
  wake(1_250)
  assert.deepEqual(passed, [1])
  assert.equal(gate.wakeAt, 1_350)
  assert.equal(counters.get('folkmoot.snapshot.not-awaited'), 1)
})

test('holds 8 MiB at most', () => {
  const { passed, add } = waiting()
  for (let i = 1; i <= 9; i++) add(i, i, 0, 1024 * 1024)
  assert.equal(passed.length, 9)
})
