/** The tests catch most of each random sample of mutants. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SEED } from '../support/scale.ts'
import { allMutants, report, runInAreas, SAMPLE_SIZE, sample } from './sample.ts'
import { SAMPLES } from './targets.ts'

/** The aim is 90% of all mutants. At that rate, chance puts fewer than one in 1,000 samples below this. */
const MIN_CAUGHT = 80

for (const [name, areas] of Object.entries(SAMPLES)) {
  test(`tests fail for at least ${MIN_CAUGHT} of ${SAMPLE_SIZE} random mutants of ${name}`, async (t) => {
    const result = await runInAreas(sample(allMutants(areas), SEED), areas)
    t.diagnostic(report(result))
    assert.ok(result.total - result.survivors.length >= MIN_CAUGHT, report(result))
  })
}
