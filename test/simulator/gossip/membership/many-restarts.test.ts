/** Many restarts at once, in virtual time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IS_FULL_MATRIX, SEED, scaled } from '../../../support/scale.ts'
import { seedRange } from '../../campaign/stored-seeds.ts'
import { deadStayDead, restartAll } from './many-joins.ts'

test('restarts 50 members at once within three push/pull intervals', () => {
  for (const seed of seedRange(SEED, scaled(IS_FULL_MATRIX ? 10 : 1))) {
    const took = restartAll(seed, 50)
    assert.ok(took <= 3 * 60_000, `seed ${seed}: ${took} ms`)
  }
})

const MEMBERS = IS_FULL_MATRIX ? 100 : 30

test(`keeps a dead member dead while ${MEMBERS - 1} others restart`, () => {
  assert.deepEqual(deadStayDead(1, MEMBERS), [])
})
