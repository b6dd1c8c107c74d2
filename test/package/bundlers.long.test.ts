/**
 * Bundles built as the documentation describes: a program with two members and their threads runs
 * without `node_modules`, and ends by itself. Vitest needs no configuration.
 */
import assert from 'node:assert/strict'
import { cpSync, mkdirSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { programOf } from '../integration/docs/pages.ts'
import { IS_FULL_MATRIX } from '../support/scale.ts'
import { bundlers, consumer, folderIn, root, run, withoutRegistry } from './installations.ts'

const skip = await withoutRegistry()

const recipe = (bundler: string) =>
  programOf(bundler === 'Vite' ? 'bundlers/vite.config.mjs' : `bundlers/${bundler.toLowerCase()}.mjs`)

const MEET = `
async function meet(Cluster, options) {
  const create = (nodeName) => Cluster.create({ nodeName, bind: '127.0.0.1:0', ...options })
  const [one, two] = await Promise.all([create('one'), create('two')])
  await two.join([\`127.0.0.1:\${one.localMember().port}\`])
  const names = two.members().map(({ name }) => name)
  await Promise.all([one.shutdown(), two.shutdown()])
  return names
}`
const MAIN = `import { dirname, join } from 'node:path'
import { Cluster } from 'folkmoot'
// In CommonJS, as most packages are, and requires modules of Node.
import { Registry } from 'prom-client'
${MEET}
async function handled() {
  const cluster = await Cluster.create({ nodeName: 'one', bind: '127.0.0.1:0', threads: 'one' })
  const heard = new Promise((resolve) => cluster.once('handler-failed', resolve))
  try {
    cluster.handle('query', 'who', { module: join(dirname(process.argv[1]), 'handler.mjs'), export: 'who' })
    const { answers } = await cluster.query('who', undefined, { timeout: 30_000 }).finished
    return answers.length === 1 ? Buffer.from(answers[0].payload).toString() : (await heard).error
  } catch (error) {
    return error.code
  } finally {
    await cluster.shutdown()
  }
}
if (process.argv[2] === 'handle') console.log(await handled())
else console.log(\`\${(await meet(Cluster, { threads: process.argv[2] })).length} members\`, typeof Registry)
`

/** A folder with the packed package and the bundlers in its `node_modules`. */
async function bundlerFolder(t: TestContext, files: Record<string, string>): Promise<string> {
  const [package_, tools] = [await consumer(), await bundlers()]
  const folder = folderIn(t, tools, files)
  mkdirSync(join(folder, 'node_modules'))
  for (const [name, from] of [
    ['folkmoot', package_],
    ['prom-client', root],
  ]) {
    symlinkSync(join(from, 'node_modules', name), join(folder, 'node_modules', name))
  }
  return folder
}

/** Copies the bundle to a folder without `node_modules`. */
function moveAway(t: TestContext, built: string, main: string): string {
  const folder = folderIn(t, tmpdir(), {
    'package.json': main.endsWith('.cjs') ? '{}' : '{ "type": "module" }',
    'handler.mjs':
      "import { isMainThread } from 'node:worker_threads'\nexport const who = () => 'main: ' + isMainThread\n",
  })
  cpSync(built, folder, { recursive: true })
  return folder
}

async function start(folder: string, main: string, ...args: string[]): Promise<string> {
  return await run(process.execPath, [join(folder, main), ...args], { timeout: 30_000 })
}

for (const [bundler, main] of [
  ['esbuild', 'main.js'],
  ['Vite', 'main.js'],
  ['rolldown', 'main.js'],
  ['Rollup', 'main.js'],
  ['webpack', 'main.mjs'],
].slice(0, IS_FULL_MATRIX ? undefined : 2)) {
  test(`runs a bundle of ${bundler} as documented`, { skip }, async (t) => {
    const file = bundler === 'Vite' ? 'vite.config.mjs' : 'build.mjs'
    const folder = await bundlerFolder(t, { 'main.js': MAIN, [file]: recipe(bundler) })
    const vite = join(await bundlers(), 'node_modules', 'vite', 'bin', 'vite.js')
    await run(process.execPath, bundler === 'Vite' ? [vite, 'build'] : [file], { cwd: folder })
    const built = join(folder, bundler === 'webpack' || bundler === 'Vite' ? 'dist' : 'out')
    const home = moveAway(t, built, main)
    for (const threads of ['per-actor', 'one']) {
      assert.equal(await start(home, main, threads), '2 members function\n')
    }
    // The bundle of webpack has the path of the package in it, which still exists here.
    const without = bundler === 'webpack' ? 'main: false\n' : 'ERR_HANDLERS_UNAVAILABLE\n'
    assert.equal(await start(home, main, 'handle'), without)
    // As after `npm install piscina` in that folder.
    symlinkSync(join(await consumer(), 'node_modules'), join(home, 'node_modules'))
    assert.equal(await start(home, main, 'handle'), 'main: false\n')
  })
}

const REFUSED_JOIN = `import { BindFailed, Cluster, JoinRefused } from 'folkmoot'
class Minified {}
const create = (key) =>
  Cluster.create({ nodeName: 'n' + key, bind: '127.0.0.1:0', encryptionKeys: [Buffer.alloc(32, key)], threads: process.argv[2] })
const [one, two] = [await create(1), await create(2)]
const error = await two.join(['127.0.0.1:' + one.localMember().port]).catch((error) => error)
console.log(error.name, error.code, error instanceof JoinRefused, error instanceof BindFailed, new Minified().constructor.name !== 'Minified')
await Promise.all([one.shutdown(), two.shutdown()])
`
const ROLLUP_MINIFIER =
  "{ renderChunk: async (code) => (await import('esbuild')).transform(code, { minify: true, format: 'esm' }).then((result) => result.code) }"

for (const [bundler, setting, addition] of [
  ['esbuild', 'bundle: true', ', minify: true'],
  ['Vite', 'ssr: true', ', minify: true'],
  ['rolldown', "format: 'esm'", ', minify: true'],
  ['Rollup', 'commonjs()', `, ${ROLLUP_MINIFIER}`],
  ['webpack', "mode: 'production'", ''],
].slice(0, IS_FULL_MATRIX ? undefined : 2))
  test(`errors keep their class, name and code in a minified bundle of ${bundler}`, { skip }, async (t) => {
    const file = bundler === 'Vite' ? 'vite.config.mjs' : 'build.mjs'
    const build = recipe(bundler).replace(setting, setting + addition)
    const folder = await bundlerFolder(t, { 'main.js': REFUSED_JOIN, [file]: build })
    const vite = join(await bundlers(), 'node_modules', 'vite', 'bin', 'vite.js')
    await run(process.execPath, bundler === 'Vite' ? [vite, 'build'] : [file], { cwd: folder })
    const main = bundler === 'webpack' ? 'main.mjs' : 'main.js'
    const home = moveAway(t, join(folder, bundler === 'webpack' || bundler === 'Vite' ? 'dist' : 'out'), main)
    for (const threads of ['per-actor', 'one'])
      assert.match(await start(home, main, threads), /^JoinRefused ERR_JOIN_REFUSED true false true$/m)
  })

test('runs a CommonJS bundle of esbuild', { skip }, async (t) => {
  const build = recipe('esbuild')
    .replace("format: 'esm'", "format: 'cjs', logLevel: 'error'")
    .replace(/^ *banner: .*$/m, '')
  const main = `${MEET}\nmeet(Cluster, {}).then(({ length }) => console.log(length, 'members'))\n`
  for (const load of ["import { Cluster } from 'folkmoot'", "const { Cluster } = require('folkmoot')"]) {
    const folder = await bundlerFolder(t, {
      'main.js': load + main,
      'build.mjs': build,
      'package.json': '{}',
    })
    await run(process.execPath, ['build.mjs'], { cwd: folder })
    const home = moveAway(t, join(folder, 'out'), 'main.cjs')
    assert.equal(await start(home, 'main.js'), '2 members\n')
  }
})

test('finds the thread files of a CommonJS bundle by the option workers', { skip }, async (t) => {
  const main = `const { Cluster } = require('folkmoot')
const { join } = require('node:path')
${MEET}
const names = ['detector', 'gossip', 'dispatch']
const workers = Object.fromEntries(names.map((name) => [name, join(__dirname, 'threads', \`\${name}.cjs\`)]))
meet(Cluster, { workers }).then((names) => console.log(\`\${names.length} members\`))
`
  const build = recipe('esbuild')
    .replace('out }))', "out: 'threads/' + out }))")
    .replace("format: 'esm'", "format: 'cjs', outExtension: { '.js': '.cjs' }, logLevel: 'error'")
    .replace(/^ *banner: .*$/m, '')
  const folder = await bundlerFolder(t, { 'main.js': main, 'build.mjs': build, 'package.json': '{}' })
  await run(process.execPath, ['build.mjs'], { cwd: folder })
  assert.equal(await start(moveAway(t, join(folder, 'out'), 'main.cjs'), 'main.cjs'), '2 members\n')
})

for (const pool of IS_FULL_MATRIX ? ['forks', 'threads'] : ['threads']) {
  test(`runs in Vitest with tests in ${pool}`, { skip }, async (t) => {
    const suite = `import { Cluster } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'
import { expect, test } from 'vitest'
${MEET}
test('two members', async () => {
  expect(await meet(Cluster, {})).toEqual(['one', 'two'])
})
test('a simulation', async () => {
  const heard = []
  const program = (cluster, { name }) => setTimeout(() => cluster.userEvent(name), 3_600_000)
  const sim = await simulate({ nodes: 4, program })
  sim.nodes[0].cluster.on('user-event', ({ name }) => heard.push(name))
  sim.partition(sim.nodes.slice(0, 2))
  await sim.advance('2h')
  expect(heard.sort()).toEqual(['n1', 'n2'])
  sim.heal()
  await sim.until(() => sim.isOneView)
  await sim.end()
  expect(Date.now()).toBeGreaterThan(Date.UTC(2026, 0, 1, 3))
})
`
    const folder = await bundlerFolder(t, { 'two.test.js': suite })
    const vitest = join(await bundlers(), 'node_modules', 'vitest', 'vitest.mjs')
    const output = await run(process.execPath, [vitest, 'run', `--pool=${pool}`, '--testTimeout=60000'], {
      cwd: folder,
    })
    assert.match(output, /2 passed/)
    assert.doesNotMatch(output, /unhandled|did not exit|close timed out/i)
  })
}
