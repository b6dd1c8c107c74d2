/** Switches on one mutant at a time, and finds those with which no test fails. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { checkout } from '../../support/checkout.ts'
import { instrument, type Mutant, mutantsOf } from './mutants.ts'
import { readSource, replacement } from './replacement.ts'
import { type TestName, TestThread, TIMEOUT } from './test-thread.ts'

export interface Target {
  source: string
  /** Test files, or directories with a final slash, the nearest first. Their tests start no thread or process. */
  tests: readonly string[]
  /** The mutants that may survive, by name, each with the reason. */
  accepted?: Readonly<Record<string, string>>
}

export interface Survivor extends Mutant {
  /** False if the expression has the same value with the mutant in all tests, or no test evaluates it. */
  isReached: boolean
}

export interface Result {
  total: number
  survivors: Survivor[]
  /** The mutants that were caught because a test did not end. */
  endless: Mutant[]
}

interface Baseline {
  test: number
  ms: number
  affected: Set<number>
}

/** A test is taken to loop when it needs this much more than without a mutant. */
const TIMEOUT_FACTOR = 5
const TIMEOUT_MARGIN_MS = 2_000
/** A timeout counts only if it repeats in a new thread, with so many times the limit. */
const CONFIRMATION_FACTOR = 3

/** `path` is a file, or a directory with a final slash. */
export function filesOf(path: string, suffix: string): string[] {
  if (!path.endsWith('/')) return [path]
  return readdirSync(join(checkout, path), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith(suffix))
    .sort()
    .map((file) => path + file)
}

/** Runs each test of these files without a mutant, and returns the tests with the fastest first. */
async function runBaseline(
  thread: TestThread,
  names: readonly TestName[],
  files: readonly string[],
): Promise<Baseline[]> {
  const baselines: Baseline[] = []
  for (const [test, { file, name }] of names.entries()) {
    if (!files.includes(file)) continue
    const { failure, affected, ms } = await thread.run(test)
    if (failure !== undefined) throw new Error(`${file}: "${name}" fails without a mutant: ${failure}`)
    baselines.push({ test, ms, affected: new Set(affected) })
  }
  return baselines.sort((a, b) => a.ms - b.ms)
}

/** Returns the first failure that the mutant causes. */
async function failureOf(
  thread: TestThread,
  mutant: number,
  tests: readonly Baseline[],
): Promise<string | undefined> {
  for (const { test, ms } of tests) {
    const limitMs = ms * TIMEOUT_FACTOR + TIMEOUT_MARGIN_MS
    const first = (await thread.run(test, mutant, limitMs)).failure
    if (first === undefined) continue
    if (first !== TIMEOUT && (await thread.run(test)).failure === undefined) return first
    // The test was slow, or now fails without the mutant too: an earlier run may have left state behind.
    await thread.stop()
    const { failure } = await thread.run(test, mutant, limitMs * CONFIRMATION_FACTOR)
    await thread.stop()
    if (failure !== undefined) return failure
  }
  return undefined
}

/** Each path of `tests` runs only for the mutants that have survived the paths before it. */
export async function runMutants(mutants: readonly Mutant[], tests: Target['tests']): Promise<Result> {
  const endless: Mutant[] = []
  if (mutants.length === 0) return { total: 0, survivors: [], endless }
  const survivors = new Map(mutants.map((mutant, index) => [index, { ...mutant, isReached: false }]))
  const groups = tests.map((path) => filesOf(path, '.test.ts'))
  const thread = new TestThread(
    groups.flat(),
    [...instrument(mutants)].map(([source, text]) => replacement(source, text)),
  )
  try {
    const names = await thread.start()
    for (const files of groups) {
      if (survivors.size === 0) break
      const baselines = await runBaseline(thread, names, files)
      for (const [index, mutant] of survivors) {
        // The other tests take the same path with and without this mutant.
        const reaching = baselines.filter(({ affected }) => affected.has(index))
        mutant.isReached ||= reaching.length > 0
        const failure = await failureOf(thread, index, reaching)
        if (failure !== undefined) survivors.delete(index)
        if (failure === TIMEOUT) endless.push(mutant)
      }
    }
    return { total: mutants.length, survivors: [...survivors.values()], endless }
  } finally {
    await thread.stop()
  }
}

/** Removes each condition of the target. */
export function mutate({ source, tests }: Target): Promise<Result> {
  const conditions = mutantsOf(source, readSource(source)).filter(({ kind }) => kind === 'condition')
  return runMutants(conditions, tests)
}

export function describeSurvivor({ source, line, name, isReached }: Survivor): string {
  return `${source}:${line} ${isReached ? 'survived' : 'not reached'}  ${name}`
}

export function summary({ source, accepted = {} }: Target, { total, survivors }: Result): string {
  const caught = total - survivors.length
  const share = total === 0 ? 100 : Math.floor((100 * caught) / total)
  const count = survivors.filter(({ name }) => name in accepted).length
  return `${source}: ${caught} of ${total} caught (${share}%), ${count} accepted`
}

/** Lists the survivors that are not accepted, and the accepted mutants that do not survive. */
export function problems({ source, accepted = {} }: Target, { survivors }: Result): string[] {
  return [
    ...survivors.filter(({ name }) => !(name in accepted)).map(describeSurvivor),
    ...Object.keys(accepted)
      .filter((name) => !survivors.some((survivor) => survivor.name === name))
      .map((name) => `${source} accepted, but caught or gone  ${name}`),
  ]
}
