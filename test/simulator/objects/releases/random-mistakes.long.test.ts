import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IS_FULL_MATRIX, SEED, scaled } from '../../../support/scale.ts'
import { MISTAKES, playMistake } from './random-mistakes.ts'

const SEEDS = scaled(IS_FULL_MATRIX ? 12 : 3)
/** In some plays, the mistake would harm no key. Further ones follow until one would. */
const MAX_SEEDS = SEEDS + 30

for (const mistake of MISTAKES)
  for (const sort of ['initial, stored', 'keep, stored'] as const)
    test(`refuses the mistake "${mistake}", and loses nothing on its way out: ${sort}`, async (t) => {
      let [seeds, refusals] = [0, 0]
      while (seeds < SEEDS || refusals === 0) {
        assert.ok(++seeds <= MAX_SEEDS, 'nothing was refused')
        refusals += await playMistake((SEED - 1) * MAX_SEEDS + seeds, mistake, sort)
      }
      t.diagnostic(`${refusals} refusals over ${seeds} seeds`)
    })
