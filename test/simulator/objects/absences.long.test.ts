/** A deploy at each moment of an absence. Set `SCALE` for further seeds. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SCALE } from '../../support/scale.ts'
import { type Absence, playAbsence } from './absences.ts'

let seed = 0
for (let round = 0; round < SCALE; round++)
  for (const how of ['cut off', 'paused'] as const)
    for (const milliseconds of [7_000, 10_000, 15_000])
      for (let deployAtMs = 0; deployAtMs <= milliseconds; deployAtMs += 2_500) {
        const absence: Absence = { seed: ++seed, nodes: 3 + (seed % 3), how, milliseconds, deployAtMs }
        test(`loses no change in the absence ${JSON.stringify(absence)}`, async (t) => {
          const { confirmed, lost, ranAlthoughRefused } = await playAbsence(t, absence)
          assert.deepEqual(lost, [])
          assert.deepEqual(ranAlthoughRefused, [])
          assert.ok(confirmed > 30, `${confirmed} calls were confirmed`)
        })
      }
