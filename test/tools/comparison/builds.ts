/** The builds that are compared, and the processes in which they run. */
import { type ChildProcess, fork } from 'node:child_process'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Calls, type Functions, kill, killAtExit } from '../../support/processes/child-process.ts'
import type { Scope } from '../../support/servers/programs.ts'

export interface Build {
  /** True for the previous release, and false for the build under test. */
  readonly isBaseline: boolean
  /** A checkout with a built `lib/`. Undefined for the build that the name `folkmoot` leads to. */
  readonly folder: string | undefined
}

/** What to import for an entry point, such as `index` or `simulator`. */
export function specifierOf({ folder }: Build, entry: string): string {
  if (folder !== undefined) return pathToFileURL(join(folder, 'lib', `${entry}.js`)).href
  return entry === 'index' ? 'folkmoot' : `folkmoot/${entry}`
}

export interface Program<Offered extends Functions> {
  readonly child: ChildProcess
  readonly calls: Calls<Offered>
}

/** Starts a process that lives until the scope ends. */
export async function startProgram<Offered extends Functions>(
  scope: Scope,
  module: URL,
  { isBaseline }: Build,
): Promise<Program<Offered>> {
  const child = fork(module, { execArgv: ['--no-warnings'], serialization: 'advanced' })
  killAtExit(child)
  scope.after(() => kill(child))
  const calls = new Calls<Offered>(child, isBaseline ? 'the baseline' : 'this build')
  await calls.ready
  return { child, calls }
}

/** Runs `work`, and then stops all that it has started, in reverse order. */
export async function inScope<Result>(work: (scope: Scope) => Promise<Result>): Promise<Result> {
  const ends: (() => unknown)[] = []
  try {
    return await work({ after: (end) => ends.push(end) })
  } finally {
    for (const end of ends.reverse()) await end()
  }
}

export const SILENT_LOGGER = { debug() {}, info() {}, warn() {}, error() {} }
