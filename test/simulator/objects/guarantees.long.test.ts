/** The guarantees of objects under random episodes. planted-bugs/ proves that the rules can fail. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IS_FULL_MATRIX, SEED, scaled } from '../../support/scale.ts'
import { seedRange } from '../campaign/stored-seeds.ts'
import { EPISODE_NAMES, runObjects } from './run.ts'

const SEEDS = scaled((IS_FULL_MATRIX ? 3 : 1) * EPISODE_NAMES.length)

test(`keeps the guarantees of objects over ${SEEDS} seeds`, async (t) => {
  const sums: Record<string, number> = {}
  const failures: string[] = []
  for (const seed of seedRange((SEED - 1) * SEEDS + 1, SEEDS)) {
    try {
      for (const [name, count] of Object.entries(await runObjects(seed)))
        sums[name] = (sums[name] ?? 0) + count
    } catch (error) {
      failures.push(`seed ${seed}: ${error}`)
    }
  }
  t.diagnostic(JSON.stringify(sums))
  assert.deepEqual(failures, [])
  const outcomes = [
    ...['idle', 'moving', 'shutdown', 'duplicate'].map((reason) => `closed as ${reason}`),
    ...['write', 'read', 'forget', 'call stale', 'call unknown'].map((what) => `stored ${what}`),
    ...['alarms', 'alarms that threw', 'results of watches', 'started alone', 'short split'],
    'declared calls repeated',
  ]
  if (SEEDS >= EPISODE_NAMES.length)
    assert.deepEqual(
      [...EPISODE_NAMES, ...outcomes].filter((name) => sums[name] === undefined),
      [],
    )
})

// With this seed, all other holders are replaced during a freeze, and the resumed one lists the new ones after 11 s.
test('keeps them when a resumed holder is late to list the others', async () => {
  assert.ok((await runObjects(28)).freeze > 0)
})

const INSTANCES = IS_FULL_MATRIX ? 30 : 12

test(`keeps them among ${INSTANCES} instances`, async () => {
  await runObjects(SEED, IS_FULL_MATRIX ? ['deploy', 'crash', 'freeze', 'partition'] : ['deploy'], INSTANCES)
})
