/**
 * A fresh clone with the README's commands: install, start, test, and use the package in a folder
 * beside it. It uses the newest Node.js, and with `FULL_MATRIX=true` every supported line.
 */
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { IS_FULL_MATRIX } from '../support/scale.ts'
import {
  blockUnder,
  folderIn,
  hosts,
  NODE_LINES,
  root,
  run,
  shellWith,
  withoutRegistry,
} from './installations.ts'

const skip = await withoutRegistry()

/** Members with each choice of threads, over real sockets. */
const TESTS = 'cluster/lifecycle/start-and-stop'

describe('a fresh clone', { concurrency: 2, skip }, () => {
  for (const version of IS_FULL_MATRIX ? NODE_LINES : NODE_LINES.slice(-1)) {
    test(`installs, starts and passes tests on Node ${version}`, async (t) => {
      const folder = folderIn(t, tmpdir())
      const checkout = join(folder, 'folkmoot-main')
      await run('git', ['clone', '--quiet', root, checkout])
      const programs = join(folder, 'bin')
      if (version === '26') {
        mkdirSync(programs)
        symlinkSync(join(await hosts(), 'node_modules', 'npm-12', 'bin', 'npm-cli.js'), join(programs, 'npm'))
      }
      const env = await shellWith(version, programs)
      const inCheckout = (command: string) => run('sh', ['-ec', command], { cwd: checkout, env })

      await inCheckout('npm ci --prefer-offline')
      assert.ok(existsSync(join(checkout, 'lib', 'index.js')), 'the package is built')
      assert.ok(!existsSync(join(checkout, 'lib', 'index.d.ts')), 'the first start waits for no declarations')
      // The build writes the paths of tsconfig.json into package.json.
      assert.equal(await inCheckout('git status --porcelain'), '', 'the build changes no committed file')
      const [demo, tests] = await Promise.all([
        inCheckout('npm start -- --for 10'),
        inCheckout(`npm test -- ${TESTS}`),
      ])
      assert.match(demo, /anna +member-join +bert[\s\S]*leaving/)
      // What npm 12 says stands behind the output.
      assert.match(tests, /^[1-9]\d* passed, 0 failed$/m)

      if (version !== '26') return
      await inCheckout(blockUnder('First program', 'sh', 'README.md'))
      assert.ok(
        existsSync(join(folder, 'first/node_modules/folkmoot/lib/index.d.ts')),
        'the tarball has types',
      )
      const program = "console.log(typeof require('folkmoot').Cluster)"
      assert.equal(await run('node', ['--eval', program], { cwd: join(folder, 'first'), env }), 'function\n')
    })
  }
})
