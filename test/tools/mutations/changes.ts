/** What has changed in a working tree since a commit. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

const MAX_DIFF_BYTES = 2 ** 28

function numbers(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, index) => first + index)
}

/** The new and changed lines of each TypeScript file, committed or not. Moving a file changes no line. */
export function changedLines(root: string, commit: string): Map<string, number[]> {
  const git = (...args: string[]): string =>
    execFileSync('git', [...args, '--', '*.ts'], {
      cwd: root,
      encoding: 'utf8',
      stdio: 'pipe',
      maxBuffer: MAX_DIFF_BYTES,
    })
  const changes = new Map<string, number[]>()
  const format = ['--unified=0', '--find-renames', '--no-prefix', '--no-color', '--no-ext-diff']
  for (const patch of git('diff', ...format, '--end-of-options', commit).split(/^diff --git /m)) {
    const file = /^\+\+\+ (.*\.ts)/m.exec(patch)?.[1]
    const hunks = [...patch.matchAll(/^@@ \S+ \+(\d+)(?:,(\d+))? @@/gm)]
    const lines = hunks.flatMap(([, first, count = '1']) => numbers(Number(first), Number(count)))
    if (file !== undefined && lines.length > 0) changes.set(file, lines)
  }
  for (const file of git('ls-files', '--others', '--exclude-standard').split('\n').filter(Boolean))
    changes.set(file, numbers(1, readFileSync(join(root, file), 'utf8').trimEnd().split('\n').length))
  return changes
}
