/** The results of batches: their file, which collects the steps of a run, and their summary. */
import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { IS_FULL_MATRIX, SEED } from '../../support/scale.ts'
import { isTooCostly } from './stages.ts'

const MAX_LISTED_FILES = 10

/** What distinguishes two runs of the same file. */
export const FORM = `Node.js ${process.versions.node}, seed ${SEED}${IS_FULL_MATRIX ? ', full matrix' : ''}`

export interface Result {
  name: string
  form: string
  usesBundle: boolean
  seconds: number
  /** For each file of the batch, with its child processes. It is 0 if the batch was killed. */
  cpuSeconds: Record<string, number>
  passed: number
  failures: string[]
  /** The message of the first failure, since a CI service may keep only the end of a log. */
  firstError?: string
  /** The reason for each skipped test or suite. */
  skips: string[]
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0)

export function readResults(file: string | undefined): Result[] {
  if (file === undefined || !existsSync(file)) return []
  return readFileSync(file, 'utf8')
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line))
}

export function appendResult(file: string | undefined, result: Result): void {
  if (file !== undefined) appendFileSync(file, `${JSON.stringify(result)}\n`)
}

export function printResult({ name, passed, failures, seconds, cpuSeconds }: Result): void {
  const times = `${seconds.toFixed(1)} s, CPU ${sum(Object.values(cpuSeconds)).toFixed(1)} s`
  console.log(`${failures.length > 0 ? '✖' : '✔'} ${name}: ${passed} passed in ${times}`)
  if (!Object.hasOwn(cpuSeconds, name)) printCosts(Object.entries(cpuSeconds))
}

function printCosts(costs: readonly [file: string, seconds: number][]): void {
  for (const [file, seconds] of costs) console.log(`${seconds.toFixed(1).padStart(8)} s  ${file}`)
}

export function printSummary(results: readonly Result[]): void {
  const costs = results.flatMap(({ cpuSeconds }) => Object.entries(cpuSeconds)).sort((a, b) => b[1] - a[1])
  console.log(`\nCPU time: ${sum(costs.map(([, seconds]) => seconds)).toFixed(0)} s. The costliest files:`)
  printCosts(costs.slice(0, MAX_LISTED_FILES))
  const tooCostly = IS_FULL_MATRIX ? [] : costs.filter(([file, seconds]) => isTooCostly(file, seconds))
  if (tooCostly.length > 0) console.log('Too costly for each push. Consider the suffix .long.test.ts:')
  printCosts(tooCostly)
  const countFiles = (onBundle: boolean): number =>
    results.flatMap(({ usesBundle, cpuSeconds }) => (usesBundle === onBundle ? Object.keys(cpuSeconds) : []))
      .length
  console.log(`Files: ${countFiles(true)} on lib/, and ${countFiles(false)} on dist/`)
  const skips = results.flatMap((result) => result.skips)
  for (const reason of new Set(skips)) console.log(`Skipped: ${reason}`)
  for (const { name, form, firstError } of results)
    if (firstError !== undefined) console.log(`The first error in ${name} (${form}): ${firstError}`)
  const failures = results.flatMap(({ name, failures }) => failures.map((title) => `${name}: ${title}`))
  for (const failure of failures) console.log(`Failed: ${failure}`)
  const skipped = skips.length > 0 ? `, ${skips.length} skipped` : ''
  console.log(`${sum(results.map(({ passed }) => passed))} passed, ${failures.length} failed${skipped}`)
}
