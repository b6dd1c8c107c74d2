/**
 * `lead()` against stores, networks, processes and clocks that fail. The rules that must hold
 * are in leaders/run.ts, and planted-bugs/ proves that they can fail.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IS_FULL_MATRIX, SEED, scaled } from '../../support/scale.ts'
import { playLeads } from './campaign.ts'

const SEEDS = scaled(IS_FULL_MATRIX ? 200 : 40)

test(`one member leads at a time, over ${SEEDS} seeds`, async () => {
  const { sums, failures } = await playLeads((SEED - 1) * SEEDS + 1, SEED * SEEDS)
  assert.deepEqual(failures, [])
  for (const [what, count] of Object.entries(sums))
    assert.ok(count > SEEDS / 2, `hardly any ${what}: ${count}`)
})
