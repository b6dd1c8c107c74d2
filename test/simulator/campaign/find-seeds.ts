/**
 * `node dist/test/simulator/campaign/find-seeds.js [campaign | bugs]` updates `stored-seeds.json` after a
 * change to the protocol or the scenarios. Stored seeds that still work are kept.
 */
import { writeFileSync } from 'node:fs'
import type { ChaosReport } from '../../support/simulated/simulator.ts'
import { BUGS } from '../planted-bugs/planted.ts'
import { findBug } from '../planted-bugs/planted-bugs.ts'
import { missingFrom, playUntilCovered } from './campaigns.ts'
import { SEEDS_FILE, STORED, type StoredSeeds } from './stored-seeds.ts'

/** Drops each seed that reaches nothing the others miss, the largest clusters first. */
function fewestSeeds(reports: readonly ChaosReport[]): number[] {
  let kept = reports
  for (const report of reports.toSorted((a, b) => b.nodes - a.nodes)) {
    const others = kept.filter((one) => one !== report)
    if (missingFrom(others).length === 0) kept = others
  }
  return kept.map(({ seed }) => seed).sort((a, b) => a - b)
}

function save(seeds: StoredSeeds): void {
  // The formatter wants each list on one line.
  const text = JSON.stringify(seeds, null, 2).replace(
    /\[[^\]]*\]/g,
    (list) => `[${JSON.parse(list).join(', ')}]`,
  )
  writeFileSync(SEEDS_FILE, `${text}\n`)
}

const [only] = process.argv.slice(2)
const seeds: StoredSeeds = { ...STORED }
if (only !== 'bugs') {
  seeds.campaign = fewestSeeds(playUntilCovered(STORED.campaign))
  save(seeds)
  console.log(`campaign: ${seeds.campaign.join(' ')}`)
}
if (only !== 'campaign') {
  seeds.bugs = Object.fromEntries(Object.keys(BUGS).map((name) => [name, STORED.bugs[name] ?? []]))
  for (const [name, bug] of Object.entries(BUGS)) {
    try {
      const findings = await findBug(bug, seeds.bugs[name])
      seeds.bugs[name] = findings.map(({ seed }) => seed)
      save(seeds)
      console.log(`${name}: ${seeds.bugs[name].join(' ')} (${findings[0].rule})`)
    } catch (error) {
      console.log(`${name}: ${error}`)
      process.exitCode = 1
    }
  }
}
