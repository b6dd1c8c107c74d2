/** Removes each condition of a source file in turn, and finds those that no unit test needs. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { checkout } from '../helpers/checkout.ts'
import { instrument, type Mutant } from './conditions.ts'
import { readSource, replacement } from './replacement.ts'
import { TestThread } from './test-thread.ts'

export interface Target {
  source: string
  /** Test files, or directories with a final slash. Their tests start no thread or process. */
  tests: readonly string[]
  /** The mutants that may survive, by name, each with the reason. */
  accepted?: Readonly<Record<string, string>>
}

export interface Survivor extends Mutant {
  /** False if the condition already has the forced value in all tests, or no test evaluates it. */
  isReached: boolean
}

export interface Result {
  total: number
  survivors: Survivor[]
}

interface Baseline {
  test: number
  ms: number
  affected: Set<number>
}

/** A test is taken to loop when it needs this much more than without a mutant. */
const TIMEOUT_FACTOR = 5
const TIMEOUT_MARGIN_MS = 2_000

function testFiles(path: string): string[] {
  if (!path.endsWith('/')) return [path]
  return readdirSync(join(checkout, path), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.test.ts'))
    .sort()
    .map((file) => path + file)
}

/** Runs each test without a mutant, and returns the tests with the fastest first. */
async function runBaseline(thread: TestThread): Promise<Baseline[]> {
  const baselines: Baseline[] = []
  for (const [test, { file, name }] of (await thread.start()).entries()) {
    const { failure, affected, ms } = await thread.run(test)
    if (failure !== undefined) throw new Error(`${file}: "${name}" fails without a mutant: ${failure}`)
    baselines.push({ test, ms, affected: new Set(affected) })
  }
  return baselines.sort((a, b) => a.ms - b.ms)
}

async function isCaught(thread: TestThread, mutant: number, tests: readonly Baseline[]): Promise<boolean> {
  for (const { test, ms } of tests) {
    const limitMs = ms * TIMEOUT_FACTOR + TIMEOUT_MARGIN_MS
    if ((await thread.run(test, mutant, limitMs)).failure === undefined) continue
    if ((await thread.run(test)).failure === undefined) return true
    // The test now fails without the mutant too, so an earlier run has left state behind.
    await thread.stop()
    const { failure } = await thread.run(test, mutant, limitMs)
    await thread.stop()
    if (failure !== undefined) return true
  }
  return false
}

export async function mutate({ source, tests }: Target): Promise<Result> {
  const { mutants, text } = instrument(readSource(source))
  if (mutants.length === 0) return { total: 0, survivors: [] }
  const thread = new TestThread(tests.flatMap(testFiles), replacement(source, text))
  try {
    const baselines = await runBaseline(thread)
    const survivors: Survivor[] = []
    for (const [index, mutant] of mutants.entries()) {
      // The other tests take the same path with and without this mutant.
      const reaching = baselines.filter(({ affected }) => affected.has(index))
      if (!(await isCaught(thread, index, reaching)))
        survivors.push({ ...mutant, isReached: reaching.length > 0 })
    }
    return { total: mutants.length, survivors }
  } finally {
    await thread.stop()
  }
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
    ...survivors
      .filter(({ name }) => !(name in accepted))
      .map(
        ({ line, name, isReached }) => `${source}:${line} ${isReached ? 'survived' : 'not reached'}  ${name}`,
      ),
    ...Object.keys(accepted)
      .filter((name) => !survivors.some((survivor) => survivor.name === name))
      .map((name) => `${source} accepted, but caught or gone  ${name}`),
  ]
}
