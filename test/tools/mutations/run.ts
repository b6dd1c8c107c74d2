/** `npm run mutate`: plants small bugs in the changed lines, and prints those that no test catches. */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, sep } from 'node:path'
import { cacheDirectory } from '../../support/cache.ts'
import { checkout } from '../../support/checkout.ts'
import { Usage, wholeNumber } from '../../support/usage.ts'
import { usesVirtualTime } from '../runner/stages.ts'
import { changedLines } from './changes.ts'
import { type Mutant, mutantsOf } from './mutants.ts'
import { type Fate, isCaught, type Result, runMutants } from './mutate.ts'
import { nearestTests } from './nearest-tests.ts'
import type { Progress } from './progress.ts'
import { readSource } from './replacement.ts'

/** These tests read the source, or run it in further threads and processes, which have no mutants. */
const BLIND_TESTS =
  /^unit\/(architecture|support\/)|^simulator\/(comparison\/|links\/link-guarantees|stores\/leaders\.)/
const IMPORT_LINE = /^(import|\}) .*'$/
const MAX_LISTED_FILES = 5
const MAX_LINE_CHARS = 240
const PROGRESS_FILE = join(cacheDirectory('mutants'), `${encodeURIComponent(checkout)}.json`)

const usage = new Usage(`Usage: npm run mutate -- [FLAGS] [PART...]

Plants small bugs in the changed lines of src/ and workers/, and runs the nearest unit and simulator
tests. Parts select the source files whose paths contain one.

  --since COMMIT  mutates what differs from this commit, also if it is uncommitted (default: HEAD)
  --seconds N     stops after this time. Mutants with remaining tests are then undecided (default: 120)
  --continue      keeps the results of the last run, except those of edited source and test files
  --tests PART    runs the unit and simulator files with this part in their paths instead. Repeatable
  --list          prints the test files in their order, and runs none

The exit status is 1 unless each mutant is caught.`)
const { values, positionals: parts } = usage.parse({
  options: {
    since: { type: 'string', default: 'HEAD' },
    seconds: { type: 'string', default: '120' },
    continue: { type: 'boolean' },
    tests: { type: 'string', multiple: true },
    list: { type: 'boolean' },
  },
  allowPositionals: true,
})
const timeLimit = usage.check(() => AbortSignal.timeout(1_000 * wholeNumber('seconds', values.seconds)))
const changes = usage.check(() => changedLines(checkout, values.since))

function matches(path: string, wanted: readonly string[] = []): boolean {
  return wanted.length === 0 || wanted.some((part) => path.includes(part))
}

function changedMutants(): Mutant[] {
  return [...changes]
    .filter(([file]) => /^(src|workers)\//.test(file) && matches(file, parts))
    .flatMap(([file, lines]) => mutantsOf(file, readSource(file)).filter(({ line }) => lines.includes(line)))
}

function testFiles(): string[] {
  return readdirSync(join(checkout, 'test'), { recursive: true, encoding: 'utf8' })
    .map((file) => file.replaceAll(sep, '/'))
    .filter((file) => file.endsWith('.test.ts') && usesVirtualTime(file))
    .filter((file) => !BLIND_TESTS.test(file))
    .map((file) => `test/${file}`)
    .filter((file) => matches(file, values.tests))
    .sort()
}

function hasChangedBeyondImports(file: string): boolean {
  const lines = readSource(file).split('\n')
  return changes.get(file)?.some((line) => !IMPORT_LINE.test(lines[line - 1])) ?? false
}

function printReport(mutants: readonly Mutant[], { fates, unfinished, broken }: Result): void {
  const print = (text: string): void => console.log(text.split('\n')[0].slice(0, MAX_LINE_CHARS))
  const counts = [`${fates.filter(isCaught).length} of ${fates.length} caught`]
  for (const fate of ['undecided', 'caught by a timeout', 'survived', 'not reached'] satisfies Fate[]) {
    const found = mutants.filter((_, index) => fates[index] === fate)
    for (const { source, line, name } of found) print(`${source}:${line} ${fate}  ${name}`)
    if (!isCaught(fate)) counts.push(`${found.length} ${fate}`)
  }
  for (const test of broken) print(`Fails without a mutant: ${test}`)
  if (unfinished.length > 0) {
    print(`Stopped after ${values.seconds} s. ${unfinished.length} test files remain, beginning with:`)
    for (const file of unfinished.slice(0, MAX_LISTED_FILES)) print(`  ${file}`)
    print('Repeat the command with --continue to decide the remaining mutants.')
  }
  print(counts.join(', '))
}

const mutants = changedMutants()
if (mutants.length === 0) usage.fail(`no selected line that has changed since ${values.since} has a mutant`)
const sources = [...new Set(mutants.map(({ source }) => source))]
const files = testFiles()
if (files.length === 0) usage.fail('--tests matches no unit or simulator test that can run with mutants')
const tests = nearestTests(
  sources,
  files,
  new Set(values.tests ? files : files.filter(hasChangedBeyondImports)),
)
console.log(`${mutants.length} mutants in ${sources.length} files, with up to ${tests.length} test files`)
if (values.list) {
  for (const { file } of tests) console.log(file)
} else {
  const progress: Progress =
    values.continue && existsSync(PROGRESS_FILE) ? JSON.parse(readFileSync(PROGRESS_FILE, 'utf8')) : {}
  const result = await runMutants(mutants, tests, timeLimit, progress)
  mkdirSync(dirname(PROGRESS_FILE), { recursive: true })
  writeFileSync(PROGRESS_FILE, JSON.stringify(progress))
  printReport(mutants, result)
  if (!result.fates.every(isCaught)) process.exitCode = 1
}
