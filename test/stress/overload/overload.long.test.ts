/** The short form of the scenario `overload`. */
import { test } from 'node:test'
import { IS_FULL_MATRIX } from '../../support/scale.ts'
import { OVERLOAD_EPISODES } from './episodes.ts'
import { assertEpisode } from './short-run.ts'

for (const [name, episode] of Object.entries(OVERLOAD_EPISODES)) {
  // Ten times the capacity is judged by the same rules.
  if (name === 'twice the capacity' && !IS_FULL_MATRIX) continue
  test(`keeps serving under overload: ${name}`, (t) => assertEpisode(t, episode))
}
