/** The short form of the scenario `container`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { textOf } from '../../docs/pages.ts'
import { MEMORY_EPISODES, MEMORY_LIMIT } from './episodes.ts'
import { assertEpisode } from './short-run.ts'

for (const [name, episode] of Object.entries(MEMORY_EPISODES))
  test(`fits its memory limit: ${name}`, (t) => assertEpisode(t, episode))

test('the manifest of the guide sets the limit that is tested', () => {
  assert.ok(textOf('docs/guide/deployment.md').includes(`limits: { memory: ${MEMORY_LIMIT / 2 ** 20}Mi }`))
})
