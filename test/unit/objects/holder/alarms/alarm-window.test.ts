import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AlarmWindow } from '../../../../../src/objects/holder/alarms/alarm-window.ts'

/** Begins all alarms that have room, and returns their numbers. */
function fill(window: AlarmWindow): number[] {
  const numbers: number[] = []
  while (window.hasRoom) assert.ok(numbers.push(window.begin()) < 1_000, 'the window never fills')
  return numbers
}

test('begins 128 alarms, and two more for each that ends in this second', () => {
  const window = new AlarmWindow()
  const first = fill(window)
  window.end(first[0])
  assert.deepEqual([first.length, fill(window).length], [128, 2])
})

test('gives no place to an alarm that was overtaken, nor when that ends', () => {
  const window = new AlarmWindow()
  const first = fill(window)
  window.end(first[9])
  assert.equal(fill(window).length, 20)
  window.end(first[0])
  assert.equal(window.hasRoom, false)
})

test('keeps the pace of the last second, and then forgets it', () => {
  const window = new AlarmWindow()
  window.end(fill(window)[127])
  window.tick()
  const second = fill(window)
  window.end(second[255])
  window.tick()
  window.tick()
  assert.deepEqual([second.length, fill(window).length], [256, 128])
})

test('goes on after a whole second without progress', () => {
  const window = new AlarmWindow()
  fill(window)
  window.tick()
  assert.equal(window.hasRoom, false)
  window.tick()
  assert.equal(fill(window).length, 256)
})

test('counts no alarm as ended in its first second, or while others end', () => {
  const window = new AlarmWindow()
  window.tick()
  const first = fill(window)
  window.tick()
  assert.equal(window.hasRoom, false)
  window.end(first[0])
  window.tick()
  assert.equal(fill(window).length, 2)
})

test('has no limit once it is lifted', () => {
  const window = new AlarmWindow()
  fill(window)
  window.lift()
  for (let i = 0; i < 10_000; i++) window.begin()
  assert.equal(window.hasRoom, true)
})
