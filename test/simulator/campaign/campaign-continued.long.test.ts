/** Further seeds beside those of campaign.test.ts. */
import { test } from 'node:test'
import { IS_FULL_MATRIX } from '../../support/scale.ts'
import { assertFewFalsePositives, playSeed, SMALL_SEEDS, seedsOfSize } from './campaigns.ts'
import { STORED } from './stored-seeds.ts'

const SEEDS = IS_FULL_MATRIX ? 40 : 12

test(`keeps all invariants in ${SEEDS} more scenarios of random faults`, () => {
  const seeds = SMALL_SEEDS.filter((seed) => !STORED.campaign.includes(seed))
  assertFewFalsePositives(seeds.slice(0, SEEDS).map(playSeed))
})

if (IS_FULL_MATRIX) {
  test('keeps all invariants in a cluster of more than 30 members', () => {
    const [seed] = seedsOfSize(31, Number.POSITIVE_INFINITY)
    playSeed(seed)
  })
}
