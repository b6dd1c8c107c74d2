/** A machine that is too small gets a message before the run, or a verdict that names its cores. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkCapacity } from '../../support/large/capacity.ts'
import { SaturationMeter } from '../../support/large/saturation.ts'
import { verdictOn } from '../../support/large/verdict.ts'

const outcome = (missing: number, falselyFailed: number, saturatedMs: number) => ({
  missing,
  falseFailures: { members: falselyFailed },
  saturatedMs,
})
const [FINE, BUSY] = [outcome(0, 0, 0), outcome(0, 0, 5_000)]

test('refuses a size for which memory or file descriptors are missing', () => {
  checkCapacity(400, { freeBytes: 64e9, openFiles: 4_096 })
  assert.throws(
    () => checkCapacity(400, { freeBytes: 2 ** 28, openFiles: 4_096 }),
    /memory, .* has 0.3 GiB free/,
  )
  assert.throws(() => checkCapacity(400, { freeBytes: 64e9, openFiles: 40 }), /descriptors .* limit is 40\./)
})

test('counts the time in which any one process was never idle', () => {
  const meter = new SaturationMeter(0, [0, 0])
  meter.sample(200, [200, 0])
  meter.sample(1_000, [600, 600])
  assert.equal(meter.saturatedMs, 0)
  meter.sample(2_000, [600, 1_590])
  meter.sample(3_500, [2_100, 1_600])
  assert.equal(meter.saturatedMs, 2_500)
})

test('blames a system only for a fault that saturated cores do not explain', () => {
  assert.equal(verdictOn([FINE, FINE], false), 'held')
  assert.equal(verdictOn([BUSY, FINE], false), 'held, on saturated cores')
  assert.equal(verdictOn([FINE, outcome(3, 0, 0)], false), 'DID NOT HOLD')
  assert.equal(verdictOn([BUSY, FINE, outcome(0, 1, 0)], false), 'DID NOT HOLD')
  assert.equal(verdictOn([FINE], true), 'DID NOT HOLD')
  assert.equal(verdictOn([FINE, outcome(3, 1, 5_000)], true), 'not judged: saturated cores')
  assert.equal(verdictOn([BUSY, outcome(0, 1, 0)], false), 'not judged: saturated cores')
})
