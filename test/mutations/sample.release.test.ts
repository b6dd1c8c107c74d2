/** The tests of links, presence and the facade catch most of a random sample of mutants. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SEED } from '../support/scale.ts'
import { runMutants } from './mutate.ts'
import { allMutants, report, SAMPLE_SIZE, sample } from './sample.ts'
import { SAMPLED } from './targets/messaging.ts'

/** The aim is 90% of all mutants. At that rate, chance puts fewer than one in 1,000 samples below this. */
const MIN_CAUGHT = 80

test(`tests fail for at least ${MIN_CAUGHT} of ${SAMPLE_SIZE} random mutants`, async (t) => {
  const result = await runMutants(sample(allMutants(SAMPLED.sources), SEED), SAMPLED.tests)
  t.diagnostic(report(result))
  assert.ok(result.total - result.survivors.length >= MIN_CAUGHT, report(result))
})
