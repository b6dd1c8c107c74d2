/** Switches mutants on, and finds those with which no test fails. */
import { instrument, type Mutant } from './mutants.ts'
import type { TestFile } from './nearest-tests.ts'
import { type Attempt, attemptsOf, type Progress } from './progress.ts'
import { replacement } from './replacement.ts'
import { type TestId, TestThread, TIMEOUT } from './test-thread.ts'

/**
 * `survived`: all of its tests pass, although the mutant changes a value in some. `not reached`: it changes
 * no value in any of its tests. `undecided`: no test has caught it yet, but some have not run.
 */
export type Fate = 'caught' | 'caught by a timeout' | 'survived' | 'not reached' | 'undecided'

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

/** One mutant in the test file that runs. */
interface Trial {
  mutant: number
  /** `source:line`. */
  line: string
  attempt: Attempt
}

/** A test is taken to loop when it needs this much more than without a mutant. */
const TIMEOUT_FACTOR = 5
const TIMEOUT_MARGIN_MS = 1_000
/** A timeout counts only if it repeats in a new thread, with so many times the limit. */
const CONFIRMATION_FACTOR = 3
/** A quicker test tries each mutant alone, since one mutant of a group can undo another. */
const MIN_GROUPED_TEST_MS = 50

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

function limitMsOf({ ms }: Baseline): number {
  return ms * TIMEOUT_FACTOR + TIMEOUT_MARGIN_MS
}

/** Resolves to undefined if the test passes with the mutant. */
async function tryMutant(thread: TestThread, baseline: Baseline, mutant: number): Promise<Attempt['caught']> {
  const { test } = baseline
  const first = (await thread.run(test, [mutant], limitMsOf(baseline))).failure
  if (first === undefined) return undefined
  if (first !== TIMEOUT && (await thread.run(test)).failure === undefined) return 'caught'
  // The test was slow, or now fails without the mutant too: an earlier run may have left state behind.
  await thread.stop()
  const { failure } = await thread.run(test, [mutant], limitMsOf(baseline) * CONFIRMATION_FACTOR)
  await thread.stop()
  if (failure === undefined) return undefined
  return failure === TIMEOUT ? 'caught by a timeout' : 'caught'
}

/**
 * Runs the test with all these mutants at once, since each survivor would otherwise repeat every slow test.
 * A group that fails is split, so only a mutant that fails the test alone is caught. A mutant that changes
 * no value because another one skips its code gets no result.
 */
async function tryGroup(thread: TestThread, baseline: Baseline, group: readonly Trial[]): Promise<void> {
  const { test } = baseline
  if (group.length === 1) {
    const [{ mutant, attempt }] = group
    const caught = await tryMutant(thread, baseline, mutant)
    if (caught === undefined) attempt.survivedTests.push(test.index)
    else attempt.caught = caught
    return
  }
  const mutants = group.map(({ mutant }) => mutant)
  const { affected = [] } = await thread.run(test, mutants, limitMsOf(baseline))
  const survivors = group.filter(({ mutant }) => affected.includes(mutant))
  for (const { attempt } of survivors) attempt.survivedTests.push(test.index)
  if (survivors.length > 0) return
  // Neighbours are separated first, since two guards that back each other up fail only together.
  for (const parity of [0, 1]) {
    const half = group.filter((_, index) => index % 2 === parity)
    await tryGroup(thread, baseline, half)
  }
}

/** A group has one mutant of each line, since two of the same line often undo each other. */
function nextGroup({ ms }: Baseline, trials: readonly Trial[]): Trial[] {
  if (ms < MIN_GROUPED_TEST_MS) return trials.slice(0, 1)
  return [...new Map(trials.map((trial) => [trial.line, trial])).values()]
}

async function runFile(
  thread: TestThread,
  file: string,
  trials: readonly Trial[],
  broken: string[],
): Promise<void> {
  for (const baseline of await runBaseline(thread, file, broken)) {
    // An unaffected test takes the same path with this mutant as without it.
    const isOpen = ({ mutant, attempt }: Trial): boolean =>
      baseline.affected.has(mutant) && !attempt.caught && !attempt.survivedTests.includes(baseline.test.index)
    while (trials.some(isOpen)) await tryGroup(thread, baseline, nextGroup(baseline, trials.filter(isOpen)))
  }
  for (const { attempt } of trials) attempt.isComplete = true
}

/** `attempts` are those of this mutant, in the order of `tests`. */
function fateOf({ source }: Mutant, tests: readonly TestFile[], attempts: readonly Attempt[]): Fate {
  for (const { caught } of attempts) if (caught !== undefined) return caught
  if (tests.some(({ sources }, index) => sources.includes(source) && !attempts[index].isComplete))
    return 'undecided'
  return attempts.some(({ survivedTests }) => survivedTests.length > 0) ? 'survived' : 'not reached'
}

/**
 * Each file runs for the mutants that the files before it have not caught, until `signal` aborts.
 * The run adds to `progress`, and repeats nothing that is recorded there.
 */
export async function runMutants(
  mutants: readonly Mutant[],
  tests: readonly TestFile[],
  signal: AbortSignal,
  progress: Progress = {},
): Promise<Result> {
  const files = tests.map(({ file }) => file)
  const attempts = attemptsOf(progress, files, mutants)
  const attemptsByMutant = mutants.map((_, index) => attempts.map((ofFile) => ofFile[index]))
  const currentFates = () => mutants.map((mutant, index) => fateOf(mutant, tests, attemptsByMutant[index]))
  const unfinished: string[] = []
  const broken: string[] = []
  const modules = [...instrument(mutants)].map(([source, text]) => replacement(source, text))
  const thread = new TestThread(modules, mutants.length, signal)
  try {
    for (const [index, { file, sources }] of tests.entries()) {
      const fates = currentFates()
      const trials = mutants
        .map(({ source, line }, mutant) => ({
          mutant,
          line: `${source}:${line}`,
          attempt: attempts[index][mutant],
        }))
        .filter(({ mutant, attempt }) => !attempt.isComplete && !isCaught(fates[mutant]))
      if (!trials.some(({ mutant }) => sources.includes(mutants[mutant].source))) continue
      await runFile(thread, file, trials, broken).catch((error: unknown) => {
        if (!signal.aborted) throw error
        unfinished.push(file)
      })
    }
  } finally {
    await thread.stop()
  }
  return { fates: currentFates(), unfinished, broken }
}
