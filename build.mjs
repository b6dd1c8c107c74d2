/**
 * `node build.mjs [dist] [lib]` builds these directories, unless they are current.
 * `--full` adds the type declarations to `lib/`, except during the checkout's own `npm ci`.
 * This file is JavaScript because Node.js 20 runs it before anything is compiled.
 */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { parseArgs } from 'node:util'

const SHARED_INPUTS = ['build.mjs', 'package.json', 'package-lock.json', 'tsconfig.json', 'src', 'workers']
const TARGETS = {
  dist: {
    config: 'test/tools/build/build.config.mjs',
    inputs: [...SHARED_INPUTS, 'bench', 'test'],
    finalScript: 'dist/test/tools/build/compiled-package.js',
  },
  lib: { config: 'tsdown.config.ts', inputs: [...SHARED_INPUTS, 'tsdown.config.ts'] },
}
/** Editors, npm and the benchmarks write these among the sources. */
const IGNORED_PATHS = /\/\.|\/node_modules$|^bench\/results$/
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP']

function filesIn(path) {
  const stats = IGNORED_PATHS.test(path) ? undefined : statSync(path, { throwIfNoEntry: false })
  if (stats === undefined) return []
  if (!stats.isDirectory()) return [path]
  return readdirSync(path)
    .sort()
    .flatMap((name) => filesIn(`${path}/${name}`))
}

/** It reads the contents, because a restored or moved file can be older than the last build. */
function hashInputs(target) {
  const hash = createHash('sha256')
  for (const file of TARGETS[target].inputs.flatMap(filesIn))
    hash.update(`\0${file}\0`).update(readFileSync(file))
  return hash.digest('hex')
}

function stampOf(file) {
  const stats = statSync(file, { throwIfNoEntry: false })
  return stats && `${stats.size} ${stats.mtimeMs}`
}

/** The record of the last complete build. Several checkouts can share one `node_modules`. */
function recordFileOf(target) {
  const checkout = createHash('sha256')
    .update(import.meta.dirname)
    .digest('hex')
    .slice(0, 12)
  return join('node_modules', '.cache', 'folkmoot', `${target}-${checkout}.json`)
}

function readRecord(target) {
  try {
    return JSON.parse(readFileSync(recordFileOf(target), 'utf8'))
  } catch {
    return undefined
  }
}

/** Returns undefined if the target is current. */
function reasonToBuild(target, inputs, isFull) {
  const record = readRecord(target)
  if (record === undefined || !existsSync(target)) return 'there is no complete build'
  if (record.inputs !== inputs) return 'the source has changed'
  if (isFull && !record.isFull) return 'it has no type declarations'
  const changed = Object.keys(record.outputs).find((file) => stampOf(file) !== record.outputs[file])
  return changed && `${changed} was changed or deleted`
}

function writeFile(path, content, mode) {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, content, { mode })
}

/** It compiles in memory, so that a failed or interrupted build leaves the directory as it was. */
async function compile(target, isFull) {
  const { build } = await import('tsdown')
  const options = { config: TARGETS[target].config, write: false, clean: false, logLevel: 'error' }
  const bundles = await build(isFull ? options : { ...options, dts: false })
  // tsdown reports some errors only in this way.
  if (process.exitCode) process.exit()
  return bundles.flatMap(({ chunks }) => chunks)
}

function replaceOutput(target, chunks) {
  rmSync(recordFileOf(target), { force: true })
  rmSync(target, { recursive: true, force: true, maxRetries: 3 })
  for (const { fileName, code, source } of chunks)
    writeFile(join(target, fileName), code ?? source, code?.startsWith('#!') ? 0o755 : 0o666)
  const { finalScript } = TARGETS[target]
  if (finalScript !== undefined) execFileSync(process.execPath, [finalScript], { stdio: 'inherit' })
}

/** A signal that has a listener waits until synchronous work has ended. */
async function runUninterrupted(work) {
  const exit = () => process.exit(1)
  for (const signal of SIGNALS) process.on(signal, exit)
  work()
  // The event loop polls for signals between these two turns at the latest.
  await nextTurn()
  await nextTurn()
  for (const signal of SIGNALS) process.off(signal, exit)
}

function log(line) {
  if (process.env.npm_config_loglevel !== 'silent') console.error(line)
}

async function update(target, isFull) {
  const inputs = hashInputs(target)
  const reason = reasonToBuild(target, inputs, isFull)
  if (reason === undefined) return
  log(`Building ${target}/, because ${reason}.`)
  const chunks = await compile(target, isFull)
  // Another command may have built the same meanwhile, and is using it.
  if (reasonToBuild(target, inputs, isFull) === undefined) return
  await runUninterrupted(() => replaceOutput(target, chunks))
  if (target === 'lib' && !isFull) log('It has no type declarations: `npm run prepare` adds them.')
  // After an edit during the build, the output may match neither version of the source.
  if (hashInputs(target) !== inputs) return
  const outputs = Object.fromEntries(filesIn(target).map((file) => [file, stampOf(file)]))
  writeFile(recordFileOf(target), JSON.stringify({ inputs, outputs, isFull }))
}

/** The `npm ci` of a project that depends on a git URL also runs `prepare`, and needs the declarations. */
function isOwnCleanInstall() {
  const { npm_command: command, npm_config_local_prefix: project } = process.env
  return command === 'ci' && project !== undefined && realpathSync(project) === import.meta.dirname
}

try {
  const { values, positionals } = parseArgs({
    options: { full: { type: 'boolean' } },
    allowPositionals: true,
  })
  if (positionals.length === 0 || !positionals.every((target) => Object.hasOwn(TARGETS, target)))
    throw new Error('Usage: node build.mjs [--full] [dist] [lib]')
  process.chdir(import.meta.dirname)
  for (const target of positionals) await update(target, values.full && !isOwnCleanInstall())
} catch (error) {
  console.error(error.message)
  process.exit(1)
}
