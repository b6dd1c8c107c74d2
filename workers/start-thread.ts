/**
 * Starts the threads. The path of each file is a literal, so that bundlers find it. The option
 * `workers` can name other files.
 */
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Worker, type WorkerOptions } from 'node:worker_threads'
import type { ThreadFileSettings, ThreadName } from '../src/options/threads.ts'

const START_WORKER: Record<ThreadName, (options: WorkerOptions) => Worker> = {
  detector: (options) => new Worker(new URL('./detector.js', import.meta.url), options),
  gossip: (options) => new Worker(new URL('./gossip.js', import.meta.url), options),
  dispatch: (options) => new Worker(new URL('./dispatch.js', import.meta.url), options),
  member: (options) => new Worker(new URL('./member.js', import.meta.url), options),
}

declare global {
  interface ImportMeta {
    /** The version of webpack, in a bundle of it. */
    readonly webpack?: number
  }
}

/**
 * These versions of Node read an ES module for a thread through libuv's pool. If the program has
 * filled it, such a thread does not start.
 */
const READS_IN_POOL =
  /^(20|22)\./.test(process.versions.node) &&
  ['bun', 'deno', 'electron'].every((runtime) => !(runtime in process.versions))

/** Whether the thread has loaders of the program, whose modules it could not load by `require`. */
function hasLoaders({ execArgv }: WorkerOptions): boolean {
  return execArgv === undefined || execArgv.some((option) => option !== '--enable-source-maps')
}

/**
 * The path of a thread file beside this one, if it is known and wanted; otherwise undefined, and
 * the literal path works. It does not in a bundle in CommonJS, which has an empty `import.meta`.
 * Next.js copies the thread file without its imports, so the installed package must be used. In a
 * bundle of webpack, `import.meta.url` is the place of the package on the machine that built it.
 */
function fileBesideThis(name: ThreadName, isWanted: boolean): string | undefined {
  const here: string | undefined = import.meta.url
  if (here === undefined) return join(__dirname, `${name}.js`)
  // Newer versions of Node run the source as it stands.
  if (here.endsWith('.ts')) return join(dirname(fileURLToPath(here)), `${name}.ts`)
  const isKnown = isWanted && import.meta.webpack === undefined
  if (process.env.NEXT_RUNTIME === undefined && !isKnown) return undefined
  const file = join(dirname(fileURLToPath(here)), `${name}.js`)
  return existsSync(file) ? file : undefined
}

/**
 * Starts a thread from a file that is known at run time. Turbopack takes `new Worker` with a
 * variable for a request to trace the whole folder, and fails at the types in it.
 */
function started(file: string | URL, options: WorkerOptions): Worker {
  return Reflect.construct(Worker, [file, options])
}

/**
 * Starts a thread that reads its file without the pool. Node 22.12 warns of a module in `require`.
 */
function startedWithoutPool(file: string, options: WorkerOptions): Worker {
  const path = JSON.stringify(file)
  const code = `const { emitWarning } = process
process.emitWarning = () => undefined
process.getBuiltinModule('node:module').createRequire(${path})(${path})
process.emitWarning = emitWarning`
  return started(code, { ...options, eval: true, argv: [file] })
}

export function startThread(name: ThreadName, files: ThreadFileSettings, options: WorkerOptions): Worker {
  const location = files[name]
  if (location !== '') return started(/^(file|data):/.test(location) ? new URL(location) : location, options)
  const avoidsPool = READS_IN_POOL && !hasLoaders(options)
  const file = fileBesideThis(name, avoidsPool)
  if (file === undefined) return START_WORKER[name](options)
  return avoidsPool ? startedWithoutPool(file, options) : started(file, options)
}
