/**
 * The proof that the invariants can fail: bugs are planted into a compiled module as it loads, and
 * an invariant must find each.
 */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { ON_BAD_NETWORK, playBurst, WHOLE } from './event-bursts.ts'
import { BUGS } from './planted.ts'

/** Far fewer seeds than the thousand that are allowed, so that bugs are found soon. */
const MOST_SEEDS = 120

/** One test for each second bug. Two files have them, so that neither takes long. */
export function findPlantedBugs(half: 0 | 1): void {
  for (const bug of Object.keys(BUGS).filter((_, i) => i % 2 === half)) {
    test(`finds a planted bug: ${bug}`, async () => {
      const file = join(import.meta.dirname, 'planted-run.js')
      const { stdout } = await promisify(execFile)(process.execPath, [file, bug, String(MOST_SEEDS)])
      assert.notEqual(stdout.trim(), 'null', `not within ${MOST_SEEDS} seeds`)
      if (!BUGS[bug].isBurst) return
      const { slowest: _, ...wrong } = playBurst({ ...ON_BAD_NETWORK, seed: JSON.parse(stdout).seed })
      assert.deepEqual(wrong, WHOLE, 'the network alone has caused it')
    })
  }
}
