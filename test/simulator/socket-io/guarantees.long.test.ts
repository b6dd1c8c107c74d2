/** Each client gets each broadcast once and in order, or is disconnected. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IS_FULL_MATRIX, SEED, scaled } from '../../support/scale.ts'
import { seedRange } from '../campaign/stored-seeds.ts'
import { FAULT_NAMES, runServers } from './run.ts'

const SEEDS = scaled(IS_FULL_MATRIX ? 100 : 6)

test(`keeps the guarantees of the adapter over ${SEEDS} seeds`, async (t) => {
  const sums: Record<string, number> = {}
  const failures: string[] = []
  const missing = () => [...FAULT_NAMES, 'messages-lost', 'reconnect'].filter((name) => !(name in sums))
  // A few seeds may not draw each fault. The further ones are fixed, so that no SEED fails by chance.
  const seeds = new Set([...seedRange((SEED - 1) * SEEDS + 1, SEEDS), ...seedRange(1, 3 * SEEDS)])
  for (const [played, seed] of [...seeds].entries()) {
    if (played >= SEEDS && (missing().length === 0 || failures.length > 0)) break
    try {
      for (const [name, count] of Object.entries(await runServers(seed)))
        sums[name] = (sums[name] ?? 0) + count
    } catch (error) {
      failures.push(`seed ${seed}: ${error}`)
    }
  }
  t.diagnostic(JSON.stringify(sums))
  assert.deepEqual(failures, [])
  assert.deepEqual(missing(), [])
})
