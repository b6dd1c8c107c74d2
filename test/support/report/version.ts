import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { checkout } from '../checkout.ts'

/** Describes the source in a checkout, such as `3.0.0 (commit 48d11888, with uncommitted changes)`. */
export function folkmootVersion(folder: string = checkout): string {
  const { version } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  const git = (...args: string[]) => spawnSync('git', args, { cwd: folder, encoding: 'utf8' }).stdout?.trim()
  // An unpacked archive may lie in the repository of another project.
  const commit = existsSync(join(folder, '.git')) && git('rev-parse', '--short=8', 'HEAD')
  if (!commit) return `${version} (commit unknown)`
  const changes = git('--no-optional-locks', 'status', '--porcelain', '--untracked-files=no')
  return `${version} (commit ${commit}${changes ? ', with uncommitted changes' : ''})`
}
