/** Packages that load this one in their own ways, with their default settings. */
import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { blockWith } from '../integration/docs/pages.ts'
import { consumer, folderIn, hosts, run, tarball, withoutRegistry } from './installations.ts'

const skip = await withoutRegistry()

test('runs in Jest, which cannot load ES modules', { skip }, async (t) => {
  const suite = `const { Cluster } = require('folkmoot')
const { simulate } = require('folkmoot/simulator')
test('a member starts', async () => {
  expect(typeof simulate).toBe('function')
  const one = await Cluster.create({ nodeName: 'one', bind: '127.0.0.1:0' })
  expect(one.members()).toHaveLength(1)
  await one.shutdown()
}, 30000)
`
  const folder = folderIn(t, await consumer(), { 'package.json': '{}', 'pool.test.js': suite })
  const jest = join(await hosts(), 'node_modules', 'jest', 'bin', 'jest.js')
  assert.match(await run(process.execPath, [jest, '--rootDir', folder], { cwd: folder }), /1 passed, 1 total/)
})

test("keeps the states of objects when Vite's server evaluates an edited module", { skip }, async (t) => {
  const program = `import { readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { createServer } from 'vite'
const vite = await createServer({ server: { middlewareMode: true, ws: false }, logLevel: 'silent' })
const load = () => vite.ssrLoadModule('/carts.mjs')
const first = await load()
console.log(await first.carts.get('민지').add())
const edited = readFileSync('carts.mjs', 'utf8').replace('count: 0', '$&, step: 10').replace('++cart.count', '(cart.count += cart.step)')
// The watcher of files may not have started yet.
while ((await load()) === first) await sleep(200, writeFileSync('carts.mjs', edited))
console.log(await (await load()).carts.get('민지').add(), await first.carts.get('민수').add())
await Promise.all([vite.close(), (await globalThis.member).shutdown()])
`
  const folder = folderIn(t, await hosts(), {
    'package.json': '{}',
    'main.mjs': program,
    'carts.mjs': blockWith('docs/guide/frameworks.md', '// carts.mjs'),
  })
  cpSync(join(await consumer(), 'node_modules'), join(folder, 'node_modules'), { recursive: true })
  assert.equal(await run(process.execPath, ['--no-warnings', 'main.mjs'], { cwd: folder }), '1\n11 10\n')
})

test('registers metrics with prom-client 14', { skip }, async (t) => {
  const folder = folderIn(t, tmpdir(), { 'package.json': '{ "name": "app", "private": true }' })
  const install = (name: string) => run('npm', ['install', name, '--no-audit', '--no-fund'], { cwd: folder })
  await install('prom-client@14')
  await install(await tarball())
  const program = `import { Cluster } from 'folkmoot'
import { registerMetrics } from 'folkmoot/metrics/prometheus'
import { register } from 'prom-client'
const cluster = await Cluster.create({ nodeName: 'one', bind: '127.0.0.1:0' })
await registerMetrics(cluster, register)
console.log(/^folkmoot_members\\{.* 1$/m.test(await register.metrics()))
await cluster.shutdown()
`
  assert.equal(
    await run(process.execPath, ['--input-type=module', '--eval', program], { cwd: folder }),
    'true\n',
  )
})
