/** Git for Windows checks out with CRLF by default (`core.autocrlf=true` in its installer). */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { checkout } from '../../support/checkout.ts'
import { folderOf } from '../../support/local.ts'

test('a checkout has LF, which the linter and the style hash of the dashboard require', {
  skip: !existsSync(join(checkout, '.git')) && 'this is not a Git checkout',
}, (t) => {
  const directory = folderOf(t)
  const files = ['src/dashboard/view/style.css', 'src/index.ts', 'README.md', '.ci/run']
  const args = ['-c', 'core.autocrlf=true', 'checkout-index', `--prefix=${directory}/`, ...files]
  execFileSync('git', args, { cwd: checkout })
  assert.deepEqual(
    files.filter((file) => readFileSync(join(directory, file)).includes('\r')),
    [],
  )
})
