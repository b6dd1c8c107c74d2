/**
 * Programs that are started with --require, --import or a loader, and the threads of
 * their clusters.
 */

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import nodeModule from 'node:module'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { keptOptions, wordsOf } from '../../../../workers/main-thread/node-options.ts'
import { modulePath } from '../../../support/checkout.ts'
import { folderOf } from '../../../support/local.ts'

const library = pathToFileURL(modulePath('src/index.ts'))

/**
 * Listens on a port, as exporters of metrics do. A second one in the same process fails,
 * since the port is in use.
 */
const EXPORTER = `const { createServer } = require('node:http')
const { isMainThread } = require('node:worker_threads')
console.log('preloaded', isMainThread)
const server = createServer().listen(process.env.PORT ?? 0, '127.0.0.1', () => {
  process.env.PORT = server.address().port
  server.unref()
})
`
const MEMBER = `import { Cluster } from '${library}'
await new Promise((resolve) => setTimeout(resolve, 50))
const threads = process.env.THREADS
const one = await Cluster.create({ nodeName: 'one', bind: '127.0.0.1:0', threads, ...globalThis.options })
console.log('members', one.members().length)
await one.shutdown()
`

async function runIn(
  t: TestContext,
  files: Record<string, string>,
  args: (folder: string) => string[],
  env: (folder: string) => Record<string, string> = () => ({}),
): Promise<string> {
  // The path has a space, as on many desktops.
  const folder = folderOf(t, 'folkmoot options-')
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
  const options = { env: { ...process.env, ...env(folder) }, cwd: folder, timeout: 60_000 }
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args(folder), options)
  return stdout + stderr
}

for (const threads of ['per-actor', 'one']) {
  for (const [way, args, nodeOptions] of [
    ['--require', ['--require', './exporter.cjs'], ''],
    ['--import', ['--import', './exporter.cjs'], ''],
    ['NODE_OPTIONS', [], '--require "FOLDER/exporter.cjs"'],
  ] as const) {
    test(`loads the file of ${way} once with threads: '${threads}'`, async (t) => {
      const output = await runIn(
        t,
        { 'exporter.cjs': EXPORTER, 'member.mjs': MEMBER },
        () => [...args, 'member.mjs'],
        (folder) => ({ THREADS: threads, NODE_OPTIONS: nodeOptions.replace('FOLDER', folder) }),
      )
      assert.equal(output, 'preloaded true\nmembers 1\n')
    })
  }
}

test('creates a cluster in a preloaded file', async (t) => {
  const output = await runIn(t, { 'member.mjs': MEMBER, 'app.mjs': '' }, () => [
    '--import',
    './member.mjs',
    'app.mjs',
  ])
  assert.equal(output, 'members 1\n')
})

test('threads use the compile cache that the application has enabled', {
  skip: !('enableCompileCache' in nodeModule) && 'this Node.js has no compile cache',
}, async (t) => {
  const program = `import nodeModule from 'node:module'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
nodeModule.enableCompileCache('캐시')
await import('./member.mjs')
// Only the threads load this class.
const hasDetector = (file) => file.isFile() && readFileSync(join(file.parentPath, file.name)).includes('Prober')
console.log(readdirSync('캐시', { recursive: true, withFileTypes: true }).some(hasDetector))
`
  const output = await runIn(t, { 'member.mjs': MEMBER, 'app.mjs': program }, () => ['app.mjs'])
  assert.equal(output, 'members 1\ntrue\n')
})

test('starts threads and handlers from a program in --eval', async (t) => {
  const asked = `
const two = await Cluster.create({ nodeName: 'two', bind: '127.0.0.1:0' })
two.on('handler-failed', ({ error }) => console.log(error))
two.handle('query', 'who', { module: process.cwd() + '/handler.mjs' })
console.log((await two.query('who', undefined, { timeout: 30_000 }).finished).answers.length, 'answer')
await two.shutdown()
`
  const files = { 'handler.mjs': "export default () => 'me'\n" }
  const output = await runIn(t, files, () => ['--input-type=module', '--eval', MEMBER + asked])
  assert.equal(output, 'members 1\n1 answer\n')
})

test('loads the module of the option admit with the loader of the program', async (t) => {
  const files = {
    'loader.mjs': `import { register } from 'node:module'
register('./hooks.mjs', import.meta.url)
`,
    'hooks.mjs': `export async function load(url, context, next) {
  if (!url.endsWith('.rules')) return await next(url, context)
  return { format: 'module', source: 'export default { alive: () => undefined }', shortCircuit: true }
}
`,
    'options.mjs': `globalThis.options = { admit: { module: { url: new URL('./some.rules', import.meta.url).href } } }\n`,
    'some.rules': '',
    'member.mjs': MEMBER,
  }
  const args = ['--import', './loader.mjs', '--import', './options.mjs', '--input-type=module', '--eval']
  // Node 26 warns of `register`, which older versions need.
  const quiet = { NODE_NO_WARNINGS: '1' }
  const output = await runIn(
    t,
    files,
    () => [...args, MEMBER],
    () => quiet,
  )
  assert.equal(output, 'members 1\n')
})

test('mentions preloaded files in the error if they fail in a thread', async (t) => {
  const files = {
    'exporter.cjs': `${EXPORTER}globalThis.options = { admit: { module: { url: 'file:///rules.mjs' } } }\n`,
    'member.mjs': MEMBER,
  }
  const ended = runIn(t, files, () => ['--require', './exporter.cjs', 'member.mjs'])
  await assert.rejects(
    ended,
    /the gossip actor ended: listen EADDRINUSE.*; the thread loads a module of yours/,
  )
})

test('keeps only the options that a thread needs', () => {
  const commandLine = [
    '--title=x',
    '-r',
    './a.cjs',
    '--import=tsx',
    '--input-type=module',
    '-C',
    'dev',
    '--eval',
    '-r',
  ]
  assert.deepEqual(keptOptions(commandLine, false), [])
  assert.deepEqual(keptOptions(commandLine.slice(0, -2), true), [
    '-r',
    './a.cjs',
    '--import=tsx',
    '-C',
    'dev',
  ])
  const yarn = wordsOf(
    '--require "/my app/.pnp.cjs"  --experimental-loader file:///my%20app/.pnp.loader.mjs -r ./a.cjs',
  )
  assert.deepEqual(keptOptions(yarn, false), yarn.slice(0, 4))
  assert.deepEqual(wordsOf(String.raw`--require "a \"b\" \\c" --title=" "x`), [
    '--require',
    'a "b" \\c',
    '--title= x',
  ])
})
