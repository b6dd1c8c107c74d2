/** The short form of the scenario `container`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { textOf } from '../../integration/docs/pages.ts'
import { MEMORY_EPISODES, MEMORY_LIMIT } from './episodes.ts'
import { assertEpisode } from './short-run.ts'

for (const [name, episode] of Object.entries(MEMORY_EPISODES))
  test(`fits its memory limit: ${name}`, (t) => assertEpisode(t, episode))

test('the manifest of the guide allows the tested memory, and what Troubleshooting calls normal', () => {
  const limitMib = Number(/limits: \{ memory: (\d+)Mi \}/.exec(textOf('docs/examples/kubernetes.yaml'))?.[1])
  assert.ok(limitMib >= MEMORY_LIMIT / 2 ** 20)
  assert.ok(limitMib > Number(/an RSS of (\d+) MiB/.exec(textOf('docs/guide/troubleshooting.md'))?.[1]))
})
