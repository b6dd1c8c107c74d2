/**
 * `node dist/test/mutations/run.js [PART]...` removes each condition of the targets whose paths
 * contain a part, and prints the share that the unit tests catch and the survivors.
 */
import { mutate, problems, summary } from './mutate.ts'
import { TARGETS } from './targets.ts'

const parts = process.argv.slice(2)
const targets = TARGETS.filter(
  ({ source }) => parts.length === 0 || parts.some((part) => source.includes(part)),
)
if (targets.length === 0) throw new Error(`no target in test/mutations/targets/ matches ${parts.join(' ')}`)

for (const target of targets) {
  const result = await mutate(target)
  console.log(summary(target, result))
  for (const problem of problems(target, result)) {
    console.log(`  ${problem}`)
    process.exitCode = 1
  }
}
