/** Many joins at once, in virtual time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IS_FULL_MATRIX, SEED, scaled } from '../../../support/scale.ts'
import { World } from '../../../support/simulated/simulator.ts'
import { seedRange } from '../../campaign/stored-seeds.ts'
import { joinAtOnce, moveName, spreadUnderChurn } from './many-joins.ts'

const SEEDS = seedRange(SEED, scaled(IS_FULL_MATRIX ? 20 : 5))

test('joins 60 members at once within 3 s although a tenth of packets is lost', () => {
  const took = SEEDS.map((seed) => joinAtOnce(seed, 60))
  assert.ok(took.filter((ms) => ms > 3_000).length <= Math.ceil(SEEDS.length / 20), took.join(' '))
})

/**
 * Seed 921: the last member learns nearly all others by its push/pull, and hears of too few by
 * gossip to notice the mass join. The rest would come 30 s later.
 */
test('the last member of a mass join lists all others', () => {
  assert.ok(joinAtOnce(921, 60) <= 3_000)
})

test('moves a killed member to another address within 5 s', () => {
  for (const seed of seedRange(SEED, scaled(IS_FULL_MATRIX ? 10 : 3))) {
    const { took, conflicts } = moveName(seed, 12)
    assert.ok(took < 5_000, `seed ${seed}: ${took} ms`)
    assert.equal(conflicts, 0, `seed ${seed}`)
  }
})

test('spreads events under churn within 100 ms', () => {
  const { churning } = spreadUnderChurn(1, 40)
  assert.ok(churning < 100, `${churning} ms`)
})

test('repeats a run with the same seed exactly', () => {
  const run = () => {
    const world = new World({ seed: 5, handling: 'share' })
    world.pool(30)
    world.run(5_000)
    return world.hash
  }
  assert.equal(run(), run())
})
