/**
 * `node dist/test/tools/mutations/run.js [PART]...` removes each condition of the targets whose paths
 * contain a part, and prints the share that the unit tests catch and the survivors.
 * With `--sample NAME [--seed N] [--size N]`, it draws a sample of all kinds of mutants, and runs those
 * whose paths contain a part.
 */
import { parseArgs } from 'node:util'
import { mutate, problems, summary } from './mutate.ts'
import { allMutants, report, runInAreas, SAMPLE_SIZE, sample } from './sample.ts'
import { SAMPLES, TARGETS } from './targets.ts'

const { values, positionals: parts } = parseArgs({
  options: { sample: { type: 'string' }, seed: { type: 'string' }, size: { type: 'string' } },
  allowPositionals: true,
})

function selected<Item extends { source: string }>(items: readonly Item[]): Item[] {
  const found = items.filter(
    ({ source }) => parts.length === 0 || parts.some((part) => source.includes(part)),
  )
  if (found.length === 0) throw new Error(`no target or mutant matches ${parts.join(' ')}`)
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

async function runSample(name: string, seed: number, size: number): Promise<void> {
  if (!Object.hasOwn(SAMPLES, name)) throw new Error(`--sample must be ${Object.keys(SAMPLES).join(' or ')}`)
  if (!Number.isInteger(seed) || !Number.isInteger(size) || size < 1)
    throw new Error('a sample needs an integer as --seed, and one above 0 as --size')
  const mutants = allMutants(SAMPLES[name])
  console.log(`Seed ${seed}, among ${mutants.length} mutants`)
  console.log(report(await runInAreas(selected(sample(mutants, seed, size)), SAMPLES[name])))
}

if (Object.keys(values).length === 0) await runTargets()
else await runSample(values.sample ?? '', Number(values.seed ?? 1), Number(values.size ?? SAMPLE_SIZE))
