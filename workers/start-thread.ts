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
 * These versions of Node read a thread's ES module through libuv's pool. If the application has
 * saturated it, the thread does not start.
 */
const READS_IN_POOL =
  /^(20|22)\./.test(process.versions.node) &&
  ['bun', 'deno', 'electron'].every((runtime) => !(runtime in process.versions))

/**
 * Whether the thread has the application's loaders, whose modules it could not load with `require`.
 */
function hasLoaders({ execArgv }: WorkerOptions): boolean {
  return execArgv === undefined || execArgv.some((option) => option !== '--enable-source-maps')
}

/**
 * The path of a thread file next to this one, if it is known and wanted. Otherwise undefined, and
 * the literal path is used. That fails in a CommonJS bundle, whose `import.meta` is empty. Next.js
 * copies the thread file without its imports, so the installed package must be used. In a webpack
 * bundle, `import.meta.url` is the package's location on the build machine.
 */
function fileBesideThis(name: string, isWanted: boolean): string | undefined {
  const here: string | undefined = import.meta.url
  if (here === undefined) return join(__dirname, `${name}.js`)
  // Newer versions of Node run the TypeScript source directly.
  if (here.endsWith('.ts')) return join(dirname(fileURLToPath(here)), `${name}.ts`)
  const isKnown = isWanted && import.meta.webpack === undefined
  if (process.env.NEXT_RUNTIME === undefined && !isKnown) return undefined
  const file = join(dirname(fileURLToPath(here)), `${name}.js`)
  return existsSync(file) ? file : undefined
}

/** Undefined in a bundle, which lacks this file. */
export function callHandlerFile(): string | undefined {
  const file = fileBesideThis('call-handler', true)
  return file !== undefined && existsSync(file) ? file : undefined
}

/**
 * Starts a thread from a path that is known only at run time. Turbopack treats `new Worker` with a
 * variable as a request to trace the whole directory, and fails on the types in it.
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
