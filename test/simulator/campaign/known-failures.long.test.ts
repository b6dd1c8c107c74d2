/**
 * Scenarios that broke an invariant once. `npm run simulate -- --seeds A..B --keep` adds new ones.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { parse, play } from '../../support/simulated/simulator.ts'

const file = join(
  import.meta.dirname,
  '..',
  '..',
  '..',
  '..',
  'test',
  'simulator',
  'campaign',
  'known-failures.jsonl',
)
const lines = readFileSync(file, 'utf8').trim().split('\n')

for (const [i, line] of lines.entries()) {
  const { rule, scenario } = JSON.parse(line)
  test(`keeps the invariant "${rule}" in scenario ${i + 1}`, () => {
    const report = play(parse(JSON.stringify(scenario)))
    assert.ok(report.healedIn < Number.POSITIVE_INFINITY)
  })
}
