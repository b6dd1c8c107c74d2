/** If a thread of `handle()` cannot start, its job fails at once, and the next jobs succeed. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { folderOf } from '../../support/local.ts'

const PROGRAM = fileURLToPath(new URL('./failed-start-program.js', import.meta.url))

async function assertRecovers(failure: RegExp, command: string, ...args: string[]): Promise<void> {
  const { during, after } = JSON.parse((await promisify(execFile)(command, args)).stdout)
  assert.match(during[0], failure)
  assert.match(during[1], failure)
  assert.deepEqual(after, new Array(6).fill('done'))
}

test('without file descriptors', { skip: process.platform !== 'linux' && 'needs ulimit' }, () =>
  assertRecovers(
    /^threw: .*EMFILE/,
    'sh',
    '-c',
    'ulimit -n 256 && exec "$@"',
    'sh',
    process.execPath,
    PROGRAM,
    'files',
  ),
)

for (const [what, code, failure] of [
  ['throws', "throw new Error('the exporter is down')", /^threw: the exporter is down/],
  ['exits', 'process.exit(1)', /^threw: handle: the thread has exited during its start/],
] as const)
  test(`with a preloaded module that ${what}`, (t) => {
    const [preload, marker] = ['preload.cjs', 'marker'].map((name) => join(folderOf(t), name))
    writeFileSync(preload, `if (require('node:fs').existsSync(${JSON.stringify(marker)})) ${code}`)
    return assertRecovers(failure, process.execPath, '--require', preload, PROGRAM, 'preload', marker)
  })
