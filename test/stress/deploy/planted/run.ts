/**
 * `node dist/test/stress/deploy/planted/run.js [PART]...` runs the planted bug of each rule whose
 * name contains a part. The exit status is 1 if a rule misses its bug.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SeededRandom } from '../../../../src/util/random.ts'
import { SEED } from '../../../support/scale.ts'
import { withBug } from '../../../tools/mutations/replacement.ts'
import { brokenRules, judge } from '../rules/index.ts'
import { run } from '../run.ts'
import { PLANTED_BUGS } from './bugs.ts'

const parts = process.argv.slice(2)
const chosen = Object.entries(PLANTED_BUGS).filter(
  ([rule]) => parts.length === 0 || parts.some((part) => rule.includes(part)),
)
if (chosen.length === 0) throw new Error(`no rule matches ${parts.join(' ')}`)

for (const [rule, bug] of chosen) {
  const { what, steps, isRolling = false } = bug
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-planted-'))
  const { history, error } = await run({
    build: { library: 'folkmoot', replacement: withBug(bug) },
    folder,
    hasKeys: false,
    hasShare: false,
    random: new SeededRandom(SEED),
    steps,
    isRolling,
    log: () => undefined,
  }).finally(() => rmSync(folder, { recursive: true, force: true }))
  const findings = judge(history, { isRolling })
  const violation = findings.get(rule)?.violations.at(0)
  const others = brokenRules(findings).filter((other) => other !== rule)
  console.log(`${violation ? 'found' : 'MISSED'} by "${rule}": ${what}`)
  if (violation) console.log(`  ${violation.text}`)
  else process.exitCode = 1
  if (others.length > 0) console.log(`  other broken rules: ${others.join(', ')}`)
  if (error !== undefined) console.log(`  the run ended early: ${error}`)
}
