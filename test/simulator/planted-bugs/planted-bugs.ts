/** The proof that the rules of the simulator can fail: one of them must find each planted bug. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { Worker } from 'node:worker_threads'
import { modulePath } from '../../support/checkout.ts'
import { SMALL_POOLS, scenarioOf } from '../../support/simulated/simulator.ts'
import type { Replacement } from '../../tools/mutations/hooks.ts'
import { withBug } from '../../tools/mutations/replacement.ts'
import { OUTDATED, STORED, seedRange } from '../campaign/stored-seeds.ts'
import { TRIALS, type Trial } from '../trials.ts'
import { BUGS, type PlantedBug } from './planted.ts'

export interface Search {
  replacement: Replacement
  trial: Trial
  scenario: PlantedBug['scenario']
  test?: PlantedBug['test']
  seeds: readonly number[]
  wanted: number
}

export interface Finding {
  /** 0 for a named test. */
  seed: number
  rule: string
}

const MAX_SEEDS = 120
/** A campaign tolerates a few scenarios with a false positive, so it takes more to show a bug. */
const MIN_FALSE_POSITIVES = 4

/** Scenarios with few members and no flood come first, because they play fastest. */
function candidates(trial: Trial): number[] {
  const seeds = seedRange(1, MAX_SEEDS)
  if (trial !== 'invariants' && trial !== 'false-positives') return seeds
  const rank = (seed: number): number => {
    const { nodes, traffic } = scenarioOf(seed, SMALL_POOLS)
    return traffic?.episodes.some(({ what }) => what === 'flood') ? SMALL_POOLS.most : Math.abs(nodes - 4)
  }
  return seeds.sort((a, b) => rank(a) - rank(b))
}

const rulesWithoutBug = new Map<string, string | undefined>()

/**
 * Returns seeds that break a rule with the bug and none without it. The search begins with
 * `stored`, so an outdated seed costs time but does not fail the test. A named test runs
 * without the bug in its own file.
 */
export async function findBug(bug: PlantedBug, stored: readonly number[] = []): Promise<Finding[]> {
  const { trial = 'invariants', scenario, test } = bug
  if (test !== undefined) {
    const found = await search({ replacement: withBug(bug), trial, scenario, test, seeds: [], wanted: 1 })
    assert.equal(found.length, 1, `no such test fails: ${test.join(', ')}`)
    return found
  }
  const wanted = trial === 'false-positives' ? MIN_FALSE_POSITIVES : 1
  let seeds = [...new Set([...stored, ...candidates(trial)])]
  const findings: Finding[] = []
  while (findings.length < wanted) {
    const missing = wanted - findings.length
    const found = await search({ replacement: withBug(bug), trial, scenario, seeds, wanted: missing })
    assert.equal(found.length, missing, `not found within ${MAX_SEEDS} seeds`)
    for (const finding of found) {
      const { seed } = finding
      const key = `${trial} ${seed} ${JSON.stringify(scenario)}`
      if (!rulesWithoutBug.has(key)) rulesWithoutBug.set(key, await TRIALS[trial](seed, scenario))
      if (rulesWithoutBug.get(key) === undefined) findings.push(finding)
      // A few scenarios have a false positive without any bug.
      else assert.equal(trial, 'false-positives', `seed ${seed} fails without the bug too`)
      seeds = seeds.slice(seeds.indexOf(seed) + 1)
    }
  }
  return findings
}

async function search(workerData: Search): Promise<Finding[]> {
  const worker = new Worker(modulePath('test/simulator/planted-bugs/planted-worker.ts'), { workerData })
  const [findings]: Finding[][] = await once(worker, 'message').finally(() => worker.terminate())
  return findings
}

/** Defines a test for every second bug. Two files share them, so that neither takes long. */
export function testPlantedBugs(half: 0 | 1): void {
  for (const [name, bug] of Object.entries(BUGS).filter((_, i) => i % 2 === half)) {
    test(`finds a planted bug: ${name}`, async (t) => {
      const stored = STORED.bugs[name] ?? []
      const findings = await findBug(bug, stored)
      t.diagnostic(findings[0].rule)
      if (findings.some(({ seed }) => !stored.includes(seed))) t.diagnostic(OUTDATED)
    })
  }
}
