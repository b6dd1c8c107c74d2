/**
 * Node's options for the threads of a cluster. By default a thread loads again each file of
 * `--require` and `--import` that the program was started with, such as an exporter of metrics that
 * listens on a port. These threads do not.
 */

/**
 * Options that a thread needs to load a module of the application, such as a loader for TypeScript.
 */
const LOADER_OPTIONS =
  /^(-r|-C|--(require|import|(experimental-)?loader|conditions|preserve-symlinks(-main)?|(no-)?(experimental-)?(strip|transform)-types))(=|$)/
const OPTIONS_WITH_VALUE = /^(-r|-C|--(require|import|(experimental-)?loader|conditions))$/
/** The files with which packages are found in a project with Yarn's Plug'n'Play. */
const PLUG_AND_PLAY = /(^|[/\\=])\.pnp\.(c?js|loader\.mjs)$/

/** The options of the command line that a thread gets. */
export function keptOptions(given: readonly string[], loadsModules: boolean): string[] {
  const kept: string[] = []
  for (let i = 0; i < given.length; i++) {
    const option = OPTIONS_WITH_VALUE.test(given[i]) ? given.slice(i, i + 2) : [given[i]]
    i += option.length - 1
    const isKept = loadsModules ? LOADER_OPTIONS.test(option[0]) : PLUG_AND_PLAY.test(option.join('='))
    if (isKept) kept.push(...option)
  }
  return kept
}

/**
 * Splits the variable NODE_OPTIONS into words. A word in double quotes may contain spaces; a
 * backslash escapes `"` and `\`.
 */
export function wordsOf(nodeOptions: string): string[] {
  const words = nodeOptions.match(/(?:[^\s"]|"(?:\\.|[^"\\])*")+/g) ?? []
  return words.map((word) => word.replace(/"((?:\\.|[^"\\])*)"/g, (_, text) => text.replace(/\\(.)/g, '$1')))
}

function commandLine(): string[] {
  return [...wordsOf(process.env.NODE_OPTIONS ?? ''), ...process.execArgv]
}

/** Whether the program was started with files to load before its own. */
export function hasPreloads(): boolean {
  return commandLine().some((option) => /^(-r|--require|--import)(=|$)/.test(option))
}

/**
 * Options to start a thread with. A thread that loads a module of the application gets all options
 * of the program, which is Node's default. Node refuses `--input-type` in a thread. With it, the
 * thread gets only the options for loading modules.
 */
export function nodeOptions(loadsModules: boolean): { execArgv?: string[]; env?: NodeJS.ProcessEnv } {
  const given = commandLine()
  if (loadsModules && !given.some((option) => option.startsWith('--input-type'))) return {}
  const execArgv = keptOptions(given, loadsModules)
  if (process.sourceMapsEnabled) execArgv.push('--enable-source-maps')
  return { execArgv, env: { ...process.env, NODE_OPTIONS: '' } }
}
