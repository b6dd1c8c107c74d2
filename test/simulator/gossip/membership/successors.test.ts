/** Random histories in which a member's process is replaced. `successors.ts` has the rules. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IS_FULL_MATRIX, scaled } from '../../../support/scale.ts'
import { playSuccessors } from './successors.ts'

test('a successor inherits no departure, and its own end is reported', async () => {
  for (let seed = 1; seed <= scaled(IS_FULL_MATRIX ? 40 : 15); seed++)
    assert.deepEqual((await playSuccessors(seed)).violations, [])
})
