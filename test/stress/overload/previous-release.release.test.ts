/** The short form of the episodes of the scenario `overload` that have a member of 0.5.0. */
import { test } from 'node:test'
import { withoutReleased } from '../../support/released.ts'
import { RELEASE_EPISODES } from './episodes.ts'
import { assertEpisode } from './short-run.ts'

for (const [name, episode] of Object.entries(RELEASE_EPISODES))
  test(`recovers from an overload with ${name}`, { skip: withoutReleased }, (t) => assertEpisode(t, episode))
