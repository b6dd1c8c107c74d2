/** Switches on one mutant at a time, and finds those with which no test fails. */
import { instrument, type Mutant } from './mutants.ts'
import type { TestFile } from './nearest-tests.ts'
import { replacement } from './replacement.ts'
import { type TestId, TestThread, TIMEOUT } from './test-thread.ts'

/**
 * `survived`: the mutant changed a value in a test that still passed. `not reached`: it changes no value
 * in any of its tests. `not tried`: the run stopped before a test had run with it.
 */
export type Fate = 'caught' | 'caught by a timeout' | 'survived' | 'not reached' | 'not tried'

export interface Result {
  /** In the order of the mutants. */
  readonly fates: Fate[]
  /** The test files that were still needed when the run stopped. */
  readonly unfinished: string[]
  /** The tests and files that fail without a mutant, and are therefore left out. */
  readonly broken: string[]
}

interface Baseline {
  test: TestId
  ms: number
  affected: Set<number>
}

/** A test is taken to loop when it needs this much more than without a mutant. */
const TIMEOUT_FACTOR = 5
const TIMEOUT_MARGIN_MS = 1_000
/** A timeout counts only if it repeats in a new thread, with so many times the limit. */
const CONFIRMATION_FACTOR = 3

export function isCaught(fate: Fate): boolean {
  return fate === 'caught' || fate === 'caught by a timeout'
}

/** Runs each test of the file without a mutant, and returns those that pass, with the fastest first. */
async function runBaseline(thread: TestThread, file: string, broken: string[]): Promise<Baseline[]> {
  const baselines: Baseline[] = []
  const { names = [], failure: loadFailure } = await thread.load(file)
  if (loadFailure !== undefined) broken.push(`${file}: ${loadFailure}`)
  for (const [index, name] of names.entries()) {
    const test = { file, index }
    const { failure, affected, ms } = await thread.run(test)
    if (failure === undefined) baselines.push({ test, ms, affected: new Set(affected) })
    else broken.push(`${file}: "${name}": ${failure}`)
  }
  return baselines.sort((a, b) => a.ms - b.ms)
}

async function fateIn(thread: TestThread, { test, ms }: Baseline, mutant: number): Promise<Fate> {
  const limitMs = ms * TIMEOUT_FACTOR + TIMEOUT_MARGIN_MS
  const first = (await thread.run(test, mutant, limitMs)).failure
  if (first === undefined) return 'survived'
  if (first !== TIMEOUT && (await thread.run(test)).failure === undefined) return 'caught'
  // The test was slow, or now fails without the mutant too: an earlier run may have left state behind.
  await thread.stop()
  const { failure } = await thread.run(test, mutant, limitMs * CONFIRMATION_FACTOR)
  await thread.stop()
  if (failure === undefined) return 'survived'
  return failure === TIMEOUT ? 'caught by a timeout' : 'caught'
}

async function runFile(thread: TestThread, file: string, { fates, broken }: Result): Promise<void> {
  // With any other mutant, this test takes the same path as without it.
  for (const baseline of await runBaseline(thread, file, broken))
    for (const mutant of baseline.affected)
      if (!isCaught(fates[mutant])) fates[mutant] = await fateIn(thread, baseline, mutant)
}

/** Each file runs for the mutants that the files before it have not caught, until `signal` aborts. */
export async function runMutants(
  mutants: readonly Mutant[],
  tests: readonly TestFile[],
  signal: AbortSignal,
): Promise<Result> {
  const result: Result = { fates: mutants.map(() => 'not tried'), unfinished: [], broken: [] }
  const { fates } = result
  const modules = [...instrument(mutants)].map(([source, text]) => replacement(source, text))
  const thread = new TestThread(modules, mutants.length, signal)
  const unfinishedSources = new Set<string>()
  try {
    for (const { file, sources } of tests) {
      if (mutants.every(({ source }, index) => isCaught(fates[index]) || !sources.includes(source))) continue
      await runFile(thread, file, result).catch((error: unknown) => {
        if (!signal.aborted) throw error
        result.unfinished.push(file)
        for (const source of sources) unfinishedSources.add(source)
      })
    }
  } finally {
    await thread.stop()
  }
  for (const [index, { source }] of mutants.entries())
    if (fates[index] === 'not tried' && !unfinishedSources.has(source)) fates[index] = 'not reached'
  return result
}
