/** The short form of the scenario `overload`. */
import { test } from 'node:test'
import { OVERLOAD_EPISODES } from './episodes.ts'
import { assertEpisode } from './short-run.ts'

for (const [name, episode] of Object.entries(OVERLOAD_EPISODES))
  test(`keeps serving under overload: ${name}`, (t) => assertEpisode(t, episode))
