/**
 * Released versions, for clusters with several versions. They are built from the history of the
 * repository, and kept in the cache directory.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { cacheDirectory } from './cache.ts'

/** The commits of 0.1.0 to 0.5.0. `last` is the last one without links. */
export const RELEASES = {
  first: '4197819',
  second: 'b968f86',
  last: 'ad57405',
  withLinks: 'c0875118',
  withHello: '061c3965e6c2a9eca3d54a8ca99ddb7535951a96',
} as const
export type Release = keyof typeof RELEASES

/** The releases that have links, by version. */
export const LINKED_RELEASES = [
  ['0.4.0', 'withLinks'],
  ['0.5.0', 'withHello'],
] as const
const here = import.meta.dirname

export const MISSING_COMMITS: readonly string[] = Object.values(RELEASES).filter(
  (commit) => spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: here }).status !== 0,
)

/** The directory of a built release, with `dist/` and, since 0.2.0, `lib/`. */
export function releasedFolder(release: Release): string {
  const commit = RELEASES[release]
  if (MISSING_COMMITS.includes(commit))
    throw new Error(`commit ${commit} is not in this clone: fetch the whole history`)
  const cache = cacheDirectory('releases')
  const folder = join(cache, commit)
  const built = join(folder, 'dist', 'built')
  if (existsSync(built)) return folder
  mkdirSync(cache, { recursive: true })
  // The folder gets its name when the build is complete, so that an interrupted or
  // parallel build is not used.
  const work = mkdtempSync(join(cache, 'building-'))
  try {
    const source = execFileSync('git', ['archive', commit], { cwd: rootOf(here), maxBuffer: 2 ** 28 })
    execFileSync('tar', ['-x', '-C', work], { input: source })
    build(work)
    writeFileSync(join(work, 'dist', 'built'), '')
    renameSync(work, folder)
  } catch (error) {
    // Another process may have been faster.
    if (!existsSync(built)) throw error
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
  return folder
}

/** Builds without type checks and declarations, which take most of the time. */
function build(cwd: string): void {
  const { scripts } = JSON.parse(readFileSync(join(cwd, 'package.json'), 'utf8'))
  const npm = (...args: string[]) => execFileSync('npm', args, { cwd })
  npm('ci', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund')
  const unchecked = 'tsc --noCheck --declaration false --declarationMap false'
  npm('exec', '--call', scripts.build.replace('tsc', unchecked))
  // The native loader of Node.js 24 rejects the JSON import in the configuration of 0.2.0.
  if (scripts.prepare?.startsWith('tsdown'))
    npm('run', 'prepare', '--', '--no-dts', '--config-loader', 'unrun')
}

/** The root of the repository, since `git archive` packs the folder in which it is called. */
function rootOf(folder: string): string {
  return execFileSync('git', ['rev-parse', '--show-toplevel'], { cwd: folder, encoding: 'utf8' }).trim()
}
