/** How soon members detect mass failures, and receive events under load, in virtual time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { quantile } from '../../../support/report/statistics.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'
import { deathsKnown, eventsArrived } from '../../../support/simulated/convergence.ts'

const TRIES = { loss: 0, seed: 1, repeat: 30, options: {} }

test('detects within 4 s that 24 of 30 processes were killed at once', async () => {
  const times = await deathsKnown({ ...TRIES, members: 30, repeat: IS_FULL_MATRIX ? 5 : 2 }, 'most-crash')
  assert.ok(Math.max(...times) <= 4_000, times.join())
})

test('detects within 20 s that 8 of 10 members fell silent, nine times in ten', async () => {
  const times = await deathsKnown({ ...TRIES, members: 10 }, 'most-lost')
  assert.ok(quantile(times, 0.9) <= 20_000, times.join())
})

if (IS_FULL_MATRIX) {
  test('delivers 99.9% of 5,000 events a second within 100 ms', () => {
    const { soon, ever } = eventsArrived({ ...TRIES, members: 20 }, 5_000, 2)
    assert.ok(soon >= 0.999 && ever === 1, `${soon} in time, ${ever} in all`)
  })
}
