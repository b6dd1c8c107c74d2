/** What the test files have shown about each mutant so far, so that a later run can continue. */
import { createHash } from 'node:crypto'
import type { Mutant } from './mutants.ts'
import { readSource } from './replacement.ts'

/** One mutant in one test file. */
export interface Attempt {
  caught?: 'caught' | 'caught by a timeout'
  /** The indexes of the tests that passed although the mutant changed a value in them. */
  survivedTests: number[]
  /** Whether all tests of the file have run. */
  isComplete: boolean
}

/** The attempts by test file and mutant. It is stored as JSON. */
export type Progress = Record<string, Record<string, Attempt>>

function versionOf(file: string): string {
  return createHash('sha256').update(file).update(readSource(file)).digest('base64url').slice(0, 12)
}

/**
 * For each file, the attempt of each mutant. Missing ones are added to `progress`. An edit of a test file
 * or of a mutant's source file makes its attempts start anew.
 */
export function attemptsOf(
  progress: Progress,
  files: readonly string[],
  mutants: readonly Mutant[],
): Attempt[][] {
  const keys = mutants.map(({ source, node, kind, label }) =>
    [versionOf(source), node.pos, node.end, kind, label].join(),
  )
  return files.map(versionOf).map((version) => {
    progress[version] ??= {}
    return keys.map((key) => {
      progress[version][key] ??= { survivedTests: [], isComplete: false }
      return progress[version][key]
    })
  })
}
