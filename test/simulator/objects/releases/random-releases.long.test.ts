import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IS_FULL_MATRIX, SEED, scaled } from '../../../support/scale.ts'
import { seedRange } from '../../campaign/stored-seeds.ts'
import { playReleases, SORTS } from './random-releases.ts'

const SEEDS = scaled(IS_FULL_MATRIX ? 12 : 3)
const OUTCOMES = ['release', 'rollback', 'move', 'idle', 'served', 'served after a migration', 'refused']

for (const [i, sort] of SORTS.entries())
  test(`follows the model through random releases of a kind with ${sort}, over ${SEEDS} seeds`, async (t) => {
    const counts: Record<string, number> = {}
    for (const seed of seedRange(((SEED - 1) * SORTS.length + i) * SEEDS + 1, SEEDS))
      await playReleases(seed, sort, counts)
    t.diagnostic(JSON.stringify(counts))
    assert.deepEqual(
      OUTCOMES.filter((outcome) => counts[outcome] === undefined),
      [],
    )
  })
