/**
 * `node dist/test/mutations/run.js [PART]...` removes each condition of the targets whose paths
 * contain a part, and prints the share that the unit tests catch and the survivors.
 * With `--seed N [--size N]`, it runs a sample of all kinds of mutants in the files of `SAMPLED`.
 */
import { parseArgs } from 'node:util'
import { mutate, problems, runMutants, summary } from './mutate.ts'
import { allMutants, report, SAMPLE_SIZE, sample } from './sample.ts'
import { SAMPLED } from './targets/messaging.ts'
import { TARGETS } from './targets.ts'

const { values, positionals: parts } = parseArgs({
  options: { seed: { type: 'string' }, size: { type: 'string' } },
  allowPositionals: true,
})

function selected<Item extends { source: string }>(items: readonly Item[]): Item[] {
  const found = items.filter(
    ({ source }) => parts.length === 0 || parts.some((part) => source.includes(part)),
  )
  if (found.length === 0) throw new Error(`no target in test/mutations/targets/ matches ${parts.join(' ')}`)
  return found
}

async function runTargets(): Promise<void> {
  for (const target of selected(TARGETS)) {
    const result = await mutate(target)
    console.log(summary(target, result))
    for (const problem of problems(target, result)) {
      console.log(`  ${problem}`)
      process.exitCode = 1
    }
  }
}

async function runSample(seed: number, size: number): Promise<void> {
  if (!Number.isInteger(seed) || !Number.isInteger(size) || size < 1)
    throw new Error('a sample needs an integer as --seed, and one above 0 as --size')
  const mutants = selected(allMutants(SAMPLED.sources))
  console.log(`Seed ${seed}, among ${mutants.length} mutants`)
  console.log(report(await runMutants(sample(mutants, seed, size), SAMPLED.tests)))
}

if (values.seed === undefined && values.size === undefined) await runTargets()
else await runSample(Number(values.seed), Number(values.size ?? SAMPLE_SIZE))
