/** `build.mjs` with the real bundler, in a project of two small modules. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { checkout } from '../../support/checkout.ts'
import { folderOf } from '../../support/local.ts'

/** The plugin makes something happen at a known moment of the build. */
const CONFIG = `
import { writeFileSync } from 'node:fs'

const { SIGNAL, EDIT } = process.env
const incident = {
  name: 'incident',
  buildStart: () => void (EDIT && writeFileSync('src/one.ts', EDIT)),
  generateBundle: () => void (SIGNAL && process.kill(process.pid, SIGNAL)),
}
export default { entry: 'src/*.ts', outDir: 'lib', fixedExtension: false, plugins: [incident] }
`

const sourceOf = (word: string) => `#!/usr/bin/env node\nconsole.log('${word}')\n`

test('the build', async (t) => {
  const folder = folderOf(t)
  const [source, output] = [join(folder, 'src', 'one.ts'), join(folder, 'lib', 'one.js')]
  for (const directory of ['src', 'node_modules']) mkdirSync(join(folder, directory))
  symlinkSync(join(checkout, 'node_modules', 'tsdown'), join(folder, 'node_modules', 'tsdown'))
  cpSync(join(checkout, 'build.mjs'), join(folder, 'build.mjs'))
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
  writeFileSync(join(folder, 'tsdown.config.ts'), CONFIG)
  writeFileSync(join(folder, 'src', 'two.ts'), sourceOf('other'))
  const edit = (word: string) => writeFileSync(source, sourceOf(word))
  const built = () => readFileSync(output, 'utf8')
  const build = (env: NodeJS.ProcessEnv = {}, ...flags: string[]) =>
    spawnSync(process.execPath, [join(folder, 'build.mjs'), ...flags, 'lib'], { env, encoding: 'utf8' })

  await t.test('says that it builds, and makes programs executable', () => {
    edit('first')
    assert.match(build().stderr, /^Building lib\//)
    assert.equal(spawnSync(output, { encoding: 'utf8' }).stdout, 'first\n')
  })

  await t.test('does nothing while the source has the same contents', () => {
    const builtAt = statSync(output).mtimeMs
    edit('first')
    assert.equal(build().stderr, '')
    assert.equal(statSync(output).mtimeMs, builtAt)
  })

  await t.test('detects a change with the same size and an old date', () => {
    edit('older')
    utimesSync(source, 1, 1)
    assert.match(build().stderr, /the source has changed/)
    assert.match(built(), /older/)
  })

  await t.test("adds the declarations once, for each `npm ci` but the checkout's own", () => {
    const prepare = (project: string) =>
      build({ npm_command: 'ci', npm_config_local_prefix: project }, '--full').stderr
    assert.equal(prepare(folder), '')
    assert.match(prepare(checkout), /because it has no type declarations/)
    assert.equal(prepare(checkout), '')
    assert.equal(build().stderr, '')
  })

  await t.test('removes the output of a deleted source', () => {
    rmSync(join(folder, 'src', 'two.ts'))
    build()
    assert.deepEqual(readdirSync(join(folder, 'lib')), ['one.js'])
  })

  await t.test('restores a deleted output', () => {
    rmSync(output)
    assert.match(build().stderr, /lib\/one.js was changed or deleted/)
    assert.match(built(), /older/)
  })

  await t.test('fails at a syntax error, and keeps the output', () => {
    writeFileSync(source, 'const const')
    const { status, stderr } = build()
    assert.equal(status, 1)
    assert.match(stderr, /src\/one.ts/)
    assert.match(built(), /older/)
  })

  await t.test('keeps the output if it is killed, and the next call builds', () => {
    edit('newer')
    assert.equal(build({ SIGNAL: 'SIGKILL' }).signal, 'SIGKILL')
    assert.match(built(), /older/)
    build()
    assert.match(built(), /newer/)
  })

  await t.test('builds again if another branch was checked out only during the last build', () => {
    edit('main')
    build({ EDIT: sourceOf('branch') })
    assert.match(built(), /branch/)
    edit('main')
    build()
    assert.match(built(), /main/)
  })
})
