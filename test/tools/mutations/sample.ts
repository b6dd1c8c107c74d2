/** A seeded sample of all mutants of many files. The choice does not depend on what the tests catch. */
import { createHash } from 'node:crypto'
import { type Mutant, mutantsOf } from './mutants.ts'
import { describeSurvivor, filesOf, type Result, runMutants, type Target } from './mutate.ts'
import { readSource } from './replacement.ts'

export const SAMPLE_SIZE = 100

/** Source files that have the same tests. */
export interface Area extends Pick<Target, 'tests'> {
  /** Files, or directories with a final slash. */
  sources: readonly string[]
}

function sourcesOf({ sources }: Area): string[] {
  return sources.flatMap((path) => filesOf(path, '.ts'))
}

export function allMutants(areas: readonly Area[]): Mutant[] {
  return areas.flatMap(sourcesOf).flatMap((file) => mutantsOf(file, readSource(file)))
}

/** Runs each mutant with the tests of its area. */
export async function runInAreas(mutants: readonly Mutant[], areas: readonly Area[]): Promise<Result> {
  const result: Result = { total: mutants.length, survivors: [], endless: [] }
  for (const area of areas) {
    const sources = sourcesOf(area)
    const own = mutants.filter(({ source }) => sources.includes(source))
    const { survivors, endless } = await runMutants(own, area.tests)
    result.survivors.push(...survivors)
    result.endless.push(...endless)
  }
  return result
}

/**
 * Takes the mutants whose names have the lowest hashes. An edit therefore replaces only as many of them
 * as it removes from the sample or adds to it.
 */
export function sample(mutants: readonly Mutant[], seed: number, size = SAMPLE_SIZE): Mutant[] {
  const hashes = mutants.map(({ source, name }) =>
    createHash('sha256').update(`${seed} ${source} ${name}`).digest('hex'),
  )
  const lowest = new Set(hashes.toSorted().slice(0, size))
  return mutants.filter((_, index) => lowest.has(hashes[index]))
}

export function report({ total, survivors, endless }: Result): string {
  return [
    `${total - survivors.length} of ${total} caught`,
    ...survivors.map(describeSurvivor),
    ...endless.map(
      ({ source, line, name }) => `${source}:${line} caught by a test that did not end  ${name}`,
    ),
  ].join('\n  ')
}
