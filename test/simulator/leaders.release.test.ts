/** A thousand runs of `lead()`, see leaders/run.ts. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { playLeads } from './leaders/campaign.ts'

const SEEDS = 1_000

test(`the store takes writes of one term at a time, over ${SEEDS} seeds`, async () => {
  const { failures } = await playLeads(1, SEEDS)
  assert.deepEqual(failures, [])
})
