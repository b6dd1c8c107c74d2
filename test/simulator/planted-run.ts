/**
 * A process with a planted bug: `planted-run.js BUG MOST`. Runs up to MOST seeds until an invariant
 * fails, or too many healthy members do, and prints the seed and the rule.
 */
import { register } from 'node:module'
import { MOST_FALSE } from '../../harness/simulated/campaigns.ts'
import { BUGS } from './planted.ts'

const [bug, most] = process.argv.slice(2)
register('./planted-hooks.js', { parentURL: import.meta.url, data: BUGS[bug] })
// Modules that are loaded from here on have the bug.
const { chaos, ScenarioFailed } = await import('../../src/simulator/index.js')

const { ON_BAD_NETWORK, playBurst, WHOLE } = await import('./event-bursts.js')

const { isCounted = false, isBurst = false } = BUGS[bug]
/** So many scenarios with a false failure can be chance. */
const FEW = 3
let wrong = 0
let found: { seed: number; rule: string } | undefined
for (let seed = 1; seed <= Number(most) && found === undefined; seed++) {
  if (isBurst) {
    const result = playBurst({ ...ON_BAD_NETWORK, seed })
    const rule = Object.keys(WHOLE).find((count) => Reflect.get(result, count) > 0)
    if (rule !== undefined) found = { seed, rule: `no event of a burst is ${rule}` }
    continue
  }
  try {
    if (chaos({ seed }).falselyFailed > 0) wrong += 1
    if (isCounted && wrong > FEW && wrong > MOST_FALSE * seed)
      found = { seed, rule: 'hardly any healthy member is declared failed' }
  } catch (error) {
    if (!(error instanceof ScenarioFailed)) throw error
    if (!isCounted) found = { seed, rule: error.rule }
  }
}
console.log(JSON.stringify(found ?? null))
