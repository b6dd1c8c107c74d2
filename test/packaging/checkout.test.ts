/**
 * A fresh clone on each supported version of Node, with the README's commands: install, start,
 * test, and use the package in a folder beside it.
 */
import assert from 'node:assert/strict'
import { cpSync, existsSync, mkdirSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { blockUnder, folderIn, hosts, root, run, shellWith, withoutRegistry } from './workshop.ts'

const skip = await withoutRegistry()

/** Members with each choice of threads, over real sockets. */
const TESTS = 'cluster/start-and-stop'

/**
 * What the compiler has made here. Only the clone on the newest Node compiles, and only what
 * differs, which saves minutes.
 */
const COMPILED = ['.tsbuildinfo', 'package.json', 'bench', 'harness', 'src', 'test', 'workers']

describe('a fresh clone', { concurrency: 2, skip: skip !== false }, () => {
  for (const version of ['20.19.3', '22.12.0', '22', '24', '26']) {
    test(`installs, starts and passes tests on Node ${version}`, async (t) => {
      const folder = folderIn(t, tmpdir())
      const checkout = join(folder, 'folkmoot')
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
      for (const name of COMPILED)
        cpSync(join(root, 'dist', name), join(checkout, 'dist', name), { recursive: true })
      const [demo, tests] = await Promise.all([
        inCheckout('npm start -- --for 20'),
        inCheckout(`npm test ${version === '26' ? '' : '--ignore-scripts'} -- ${TESTS}`),
      ])
      assert.match(demo, /anna +member-join +bert[\s\S]*leaving/)
      // What npm 12 says stands behind the output.
      assert.match(tests, /^[1-9]\d* passed, 0 failed$/m)

      if (version !== '26') return
      await inCheckout(blockUnder('First program', 'sh', 'README.md'))
      const program = "console.log(typeof require('folkmoot').Cluster)"
      assert.equal(await run('node', ['--eval', program], { cwd: join(folder, 'first'), env }), 'function\n')
    })
  }
})
