/**
 * Installs from a git URL with the newest package managers, and the settings that the
 * documentation names.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { describe, type TestContext, test } from 'node:test'
import {
  blockUnder,
  consumer,
  folderIn,
  hosts,
  LONG_COMMAND_TIMEOUT_MS,
  root,
  run,
  shellWith,
  withoutRegistry,
} from './installations.ts'

const skip = await withoutRegistry()

/**
 * Takes the tools out of a clone, and lets `prepare` copy a package that is built already. The
 * package manager has the same to allow, and the install takes seconds.
 */
async function simplify(clone: string): Promise<void> {
  cpSync(join(await consumer(), 'node_modules', 'folkmoot', 'lib'), join(clone, 'built'), { recursive: true })
  const edit = (name: string, change: (content: Manifest & Lock) => void) => {
    const content = JSON.parse(readFileSync(join(clone, name), 'utf8'))
    change(content)
    writeFileSync(join(clone, name), JSON.stringify(content))
  }
  edit('package.json', (manifest) => {
    manifest.devDependencies = {}
    manifest.scripts = { prepare: 'cp -r built/. lib' }
  })
  edit('package-lock.json', (lock) => {
    lock.packages[''].devDependencies = {}
    lock.packages = Object.fromEntries(Object.entries(lock.packages).filter(([, { dev }]) => !dev))
  })
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.org']
  await run('git', ['add', '.'], { cwd: clone })
  await run('git', [...author, 'commit', '--quiet', '--message', 'Simplify'], { cwd: clone })
}

interface Manifest {
  devDependencies: Record<string, string>
  scripts: Record<string, string>
}

interface Lock {
  packages: Record<string, { dev?: boolean; devDependencies?: Record<string, string> }>
}

/** Serves a clone at `git://`, as `folkmoot.git`. Returns the address without the name. */
async function serve(t: TestContext, folder: string): Promise<string> {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    const git = spawn('git', ['daemon', '--inetd', '--export-all', `--base-path=${folder}`], {
      stdio: ['pipe', 'pipe', 'ignore'],
    })
    // A client may close its end early.
    pipeline(socket, git.stdin, () => {})
    pipeline(git.stdout, socket, () => {})
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close())
  const address = server.address()
  assert.ok(address !== null && typeof address === 'object')
  return `git://127.0.0.1:${address.port}`
}

/** The first one builds the package as it is. */
const TABLE: [manager: string, node: string, program: string, settings: string | undefined][] = [
  ['npm', '26', 'npm-12/bin/npm-cli.js', undefined],
  ['pnpm', '24', 'pnpm-12/bin/pnpm.mjs', 'pnpm-workspace.yaml'],
  ['Yarn', '22', '@yarnpkg/cli-dist/bin/yarn.js', '.yarnrc.yml'],
]

describe('installs from a git URL', { concurrency: 2, skip }, () => {
  for (const [manager, version, program, settings] of TABLE) {
    test(`with ${manager}`, async (t) => {
      const served = folderIn(t, tmpdir())
      const clone = join(served, 'folkmoot.git')
      await run('git', ['clone', '--quiet', root, clone])
      if (manager !== 'npm') await simplify(clone)
      const commit = (await run('git', ['rev-parse', 'HEAD'], { cwd: clone })).trim()
      const server = await serve(t, served)
      const documented = (language: string) => {
        const block = blockUnder(`${manager} and git`, language).replace('COMMIT', commit)
        // Only the names in the settings of pnpm have the prefix for each kind of URL.
        const documentedHost =
          language === 'sh' ? /(git\+)?https:\/\/git\.example\.org/ : 'https://git.example.org'
        return block.replace(documentedHost, server)
      }
      const folder = folderIn(t, tmpdir(), {
        'package.json': '{ "name": "app", "version": "1.0.0", "private": true }\n',
        // Without this file Yarn looks for the project in the folders above.
        ...(manager === 'Yarn' && { 'yarn.lock': '' }),
        ...(settings !== undefined && { [settings]: documented('yaml') }),
      })
      // Otherwise only `yarn node` finds the package.
      const env = { ...(await shellWith(version)), YARN_NODE_LINKER: 'node-modules' }
      const [, ...args] = documented('sh').trim().split(' ')
      await run('node', [join(await hosts(), 'node_modules', program), ...args], {
        cwd: folder,
        env,
        // Only npm gets the clone as it is, so it installs the build tools and builds the package.
        ...(manager === 'npm' && { timeout: LONG_COMMAND_TIMEOUT_MS }),
      })
      const use =
        "console.log(typeof require('folkmoot').Cluster, typeof require('folkmoot/simulator').simulate)"
      assert.equal(await run('node', ['--eval', use], { cwd: folder, env }), 'function function\n')
      assert.ok(existsSync(join(folder, 'node_modules', 'folkmoot', 'lib', 'index.d.ts')), 'it has its types')
      const command = join('node_modules', '.bin', 'folkmoot')
      assert.match(await run(command, ['version'], { cwd: folder, env }), /Agent Protocol/)
    })
  }
})
