import assert from 'node:assert/strict'
import { test } from 'node:test'
import { signal } from '@preact/signals'
import { Failure } from '../../../../src/dashboard/page/failure.ts'
import { Reading } from '../../../../src/dashboard/page/reading.ts'

test('is loading or failed until it has a value', () => {
  const clock = signal(60_000)
  const reading = new Reading<string>(clock)
  assert.equal(reading.state.value, 'loading')
  reading.fail(new Failure('down'))
  assert.equal(reading.state.value, 'failed')
  reading.retry()
  assert.equal(reading.state.value, 'loading')
})

test('keeps its value after a failure, with its age, until the next one', () => {
  const clock = signal(1_000)
  const reading = new Reading<string>(clock)
  reading.receive('first', 1_000, 2_000)
  reading.fail(new Failure('down'))
  clock.value = 1_500
  assert.equal(reading.state.value, 'old')
  assert.equal(reading.value, 'first')
  assert.equal(reading.ageMs, 500)
  reading.receive('second', 1_500, 2_000)
  assert.equal(reading.state.value, 'current')
  assert.equal(reading.failure, undefined)
})

test('becomes old without a failure when the next value is overdue', () => {
  const clock = signal(8_000)
  const reading = new Reading<string>(clock)
  reading.receive('first', 1_000, 2_000)
  assert.equal(reading.state.value, 'current')
  clock.value += 1
  assert.equal(reading.state.value, 'old')
})
