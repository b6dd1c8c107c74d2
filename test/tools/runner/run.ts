/**
 * `npm test`: runs one stage of the tests (stages.ts), or the files that have one of the parts in their
 * paths. `node test/tools/runner/run.ts [PART...]` runs the unit tests from source.
 *
 * No file runs twice. If `TEST_RESULTS` names a file, the results are appended to it, and `--summary`
 * prints the summary of all runs that have written there.
 */
import '../../support/system-path.ts'
import { spawnSync } from 'node:child_process'
import { appendFileSync, chmodSync, mkdtempSync, readdirSync, readFileSync, rmdirSync, rmSync } from 'node:fs'
import { availableParallelism, cpus, tmpdir } from 'node:os'
import { join, sep } from 'node:path'
import { run } from 'node:test'
import { spec } from 'node:test/reporters'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { checkout, modulePath } from '../../support/checkout.ts'
import { IS_CI, IS_RELEASE, SCALE } from '../../support/scale.ts'
import { Usage } from '../../support/usage.ts'
import { OUTDATED_TESTS, previousTests } from './previous-release.ts'
import { productImportsOf } from './product-imports.ts'
import { isForRelease, isLongRunning, isStage, runsAloneInRelease, STAGES, stageOf } from './stages.ts'

const MAX_CONCURRENT_FILES = Math.max(8, availableParallelism())
/** A further file starts while this share of the CPU time is idle: many tests wait for timers. */
const MIN_IDLE_SHARE = 0.35
const LOAD_SAMPLE_MS = 500
/** Tests use these modules as tools, and never to reach into a member. */
const TOOL_MODULES = /^src\/(cli|util|wire)\//
const MAX_ERROR_CHARS = 3_000

interface Result {
  name: string
  seconds: number
  passed: number
  failures: string[]
  /** The message of the first failure, since a CI service may keep only the end of a log. */
  firstError?: string
  /** The reason for each skipped test or suite. */
  skips: string[]
}

const isSource = import.meta.filename.endsWith('.ts')
const usage = new Usage(`Usage: npm test -- [FLAGS] [PART...]

Without arguments, it runs the stage quick. Parts select the files of any stage whose paths contain one.

  --stage NAME  one of ${Object.keys(STAGES).join(', ')}
  --shard I/N   divides the files into N shards, and runs shard I, such as 1/3
  --list        prints the selected files, and runs none
  --build-lib   updates lib/ first, if the selected files may use it. npm test passes this flag
  --summary     prints the summary of all runs that have written to the file $TEST_RESULTS`)
const { values, positionals: parts } = usage.parse({
  options: {
    stage: { type: 'string' },
    shard: { type: 'string', default: '1/1' },
    list: { type: 'boolean' },
    'build-lib': { type: 'boolean' },
    summary: { type: 'boolean' },
  },
  allowPositionals: true,
})
const stage = values.stage ?? (parts.length === 0 && !isSource ? 'quick' : undefined)
if (stage !== undefined && !isStage(stage))
  usage.fail(`the stages are ${Object.keys(STAGES).join(', ')}, not ${stage}`)
const [shard, shardCount] = values.shard.split('/').map(Number)
if (!/^\d+\/\d+$/.test(values.shard) || shard < 1 || shard > shardCount)
  usage.fail(`--shard must be I/N with I from 1 to N, not ${values.shard}`)
// Outdated tests of the previous release fail only at their own timeouts.
const FILE_TIMEOUT_MS = (IS_RELEASE || stage === 'compatibility' ? 3_600_000 : 480_000) * Math.max(1, SCALE)

function selectedFiles(): string[] {
  return readdirSync(join(checkout, 'test'), { recursive: true, encoding: 'utf8' })
    .map((file) => file.replaceAll(sep, '/'))
    .filter((file) => file.endsWith('.test.ts') && (!isSource || file.startsWith('unit/')))
    .filter((file) => stage === undefined || stageOf(file) === stage)
    .filter((file) => parts.length === 0 || parts.some((part) => file.includes(part)))
    .filter((file) => IS_RELEASE || !isForRelease(file) || parts.some((part) => part.includes('.release')))
    .sort((a, b) => Number(isLongRunning(b)) - Number(isLongRunning(a)) || a.localeCompare(b))
}

/** The shards take turns, so that each gets its share of the long-running files. */
function shardOf<Item>(items: Iterable<Item>): Item[] {
  return [...items].filter((_, index) => index % shardCount === shard - 1)
}

function updateLibrary(files: readonly string[]): void {
  const needsOnlyDist = (file: string) => ['quick', 'slow', 'simulator'].includes(stageOf(file) ?? '')
  if (!IS_CI && stage !== 'compatibility' && files.every(needsOnlyDist)) return
  const { status } = spawnSync(process.execPath, [join(checkout, 'build.mjs'), 'lib'], { stdio: 'inherit' })
  if (status !== 0) process.exit(1)
}

/**
 * The module that each process runs, by its name in the report. The unit tests of a directory share
 * a process, because loading the source costs more than most of them.
 */
function modulesOf(files: readonly string[], scratch: string): Map<string, string> {
  const modules = new Map<string, string>()
  for (const file of files) {
    const name = /^unit\/[^/]+\//.exec(file)?.[0] ?? file
    const path = modulePath(`test/${file}`)
    const module = name === file ? path : join(scratch, `${name.split('/')[1]}.mjs`)
    if (name !== file) appendFileSync(module, `import ${JSON.stringify(pathToFileURL(path))}\n`)
    modules.set(name, module)
  }
  return modules
}

/**
 * A member starts from the bundle with half the CPU time. So in CI, `folkmoot` is the bundle for each
 * test of real processes that needs only the public API, and for its child processes.
 */
function environmentOf(name: string, module: string): NodeJS.ProcessEnv {
  const usesBundle =
    IS_CI &&
    !IS_RELEASE &&
    stage !== 'compatibility' &&
    stageOf(name) === 'processes' &&
    productImportsOf(module, join(checkout, 'dist')).every((path) => TOOL_MODULES.test(path))
  if (!usesBundle) return process.env
  return { ...process.env, NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --conditions=bundle` }
}

async function runModule(name: string, module: string): Promise<Result> {
  const result: Result = { name, seconds: 0, passed: 0, failures: [], skips: [] }
  const startedAt = performance.now()
  // The option `timeout` limits files on Node.js 20, but only single tests on later versions.
  const timeout = new AbortController()
  const timer = setTimeout(
    () => timeout.abort(new Error(`timeout of ${FILE_TIMEOUT_MS} ms`)),
    FILE_TIMEOUT_MS,
  )
  // Node.js 20 and 22 ignore `env`.
  const options = { files: [module], signal: timeout.signal, env: environmentOf(name, module) }
  const events = run(options)
  events.on('test:pass', ({ details, skip }) => {
    if (skip) result.skips.push(skip === true ? `no reason given in ${name}` : skip)
    else if (details.type !== 'suite') result.passed++
  })
  events.on('test:fail', ({ details, name: title }) => {
    // A suite can also fail by itself, in a hook or while it defines its tests.
    if (Reflect.get(details.error, 'failureType') === 'subtestsFailed') return
    const outdated = stage === 'compatibility' ? OUTDATED_TESTS.get(title) : undefined
    if (outdated !== undefined) return void result.skips.push(`"${title}" is outdated: ${outdated}`)
    result.failures.push(title)
    result.firstError ??= details.error.message.slice(0, MAX_ERROR_CHARS)
  })
  let output = ''
  for await (const text of events.compose(new spec())) output += text
  clearTimeout(timer)
  result.seconds = (performance.now() - startedAt) / 1000
  const hasFailed = result.failures.length > 0
  if (hasFailed || parts.length > 0) process.stdout.write(output)
  console.log(`${hasFailed ? '✖' : '✔'} ${name}: ${result.passed} passed in ${result.seconds.toFixed(1)} s`)
  return result
}

/** Resolves to whether the machine had CPU time to spare during the next moment. */
async function hasIdleCpu(): Promise<boolean> {
  // Processes of low priority yield to the tests.
  const idleMs = () => cpus().reduce((sum, { times }) => sum + times.idle + times.nice, 0)
  const before = idleMs()
  await sleep(LOAD_SAMPLE_MS)
  return idleMs() - before > MIN_IDLE_SHARE * LOAD_SAMPLE_MS * cpus().length
}

async function runAll(modules: Map<string, string>): Promise<Result[]> {
  const all: Promise<Result>[] = []
  const running = new Set<Promise<unknown>>()
  const runsAlone = (name: string): boolean => IS_RELEASE && runsAloneInRelease(name)
  const first: Result[] = []
  for (const [name, module] of modules) if (runsAlone(name)) first.push(await runModule(name, module))
  for (const [name, module] of modules) {
    if (runsAlone(name)) continue
    while (running.size >= availableParallelism()) {
      const isIdle = await Promise.race([hasIdleCpu(), ...running])
      if (isIdle === true && running.size < MAX_CONCURRENT_FILES) break
    }
    const result = runModule(name, module)
    const finished: Promise<unknown> = result.then(() => void running.delete(finished))
    running.add(finished)
    all.push(result)
  }
  return [...first, ...(await Promise.all(all))]
}

function readResults(file: string): Result[] {
  return readFileSync(file, 'utf8')
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line))
}

/** Gives this run its own temporary directory. Killed processes and other programs leave files in it. */
function isolateTemporaryFiles(): string {
  // The name is short, because the path of a Unix socket has at most 103 bytes.
  const directory = mkdtempSync(join(tmpdir(), 'fm'))
  // Some tests run programs as another user.
  chmodSync(directory, 0o1777)
  Object.assign(process.env, { TMPDIR: directory, TEMP: directory })
  process.once('exit', () => {
    // The examples use the share `web`, whose directory does not depend on TMPDIR.
    const shares = `/tmp/folkmoot-${process.getuid?.()}`
    try {
      rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
      for (const empty of [join(shares, 'web'), shares]) rmdirSync(empty)
    } catch {
      // A directory does not exist, or is still in use.
    }
  })
  return directory
}

async function runSelected(resultsFile: string | undefined): Promise<Result[]> {
  // Each `run()` listens for signals and uncaught errors of this process.
  process.setMaxListeners(0)
  const scratch = isolateTemporaryFiles()
  const files = shardOf(selectedFiles())
  if (values['build-lib']) updateLibrary(files)
  const modules =
    stage === 'compatibility' ? new Map(shardOf(previousTests(parts))) : modulesOf(files, scratch)
  if (modules.size === 0) usage.fail('no test file matches these arguments')
  const results = await runAll(modules)
  if (resultsFile !== undefined)
    appendFileSync(resultsFile, results.map((result) => `${JSON.stringify(result)}\n`).join(''))
  return results
}

function printSummary(results: readonly Result[]): void {
  console.log('\nSlowest files:')
  for (const { name, seconds } of results.toSorted((a, b) => b.seconds - a.seconds).slice(0, 10))
    console.log(`${seconds.toFixed(1).padStart(8)} s  ${name}`)
  const skips = results.flatMap((result) => result.skips)
  for (const reason of new Set(skips)) console.log(`Skipped: ${reason}`)
  for (const { name, firstError } of results)
    if (firstError !== undefined) console.log(`The first error in ${name}: ${firstError}`)
  const failures = results.flatMap(({ name, failures }) => failures.map((title) => `${name}: ${title}`))
  for (const failure of failures) console.log(`Failed: ${failure}`)
  const passed = results.reduce((sum, result) => sum + result.passed, 0)
  console.log(
    `${passed} passed, ${failures.length} failed${skips.length > 0 ? `, ${skips.length} skipped` : ''}`,
  )
}

// Tests that start the runner themselves must not add to the results.
const resultsFile = process.env.TEST_RESULTS
delete process.env.TEST_RESULTS
if (values.list) {
  const files = stage === 'compatibility' ? previousTests(parts).keys() : selectedFiles()
  for (const file of shardOf(files)) console.log(file)
} else {
  const results = values.summary ? readResults(resultsFile ?? '') : await runSelected(resultsFile)
  printSummary(results)
  const isGreen =
    results.some(({ passed }) => passed > 0) && results.every(({ failures }) => failures.length === 0)
  // A file that has ignored its timeout would keep this process alive.
  process.stdout.write('', () => process.exit(isGreen ? 0 : 1))
}
