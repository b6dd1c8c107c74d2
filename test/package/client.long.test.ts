/** `folkmoot/client` of the package: it is small, and loads nothing of a member. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { consumer, folderIn, REQUIRE_FLAGS, run, withoutRegistry } from './installations.ts'

const skip = await withoutRegistry()
/**
 * Without a build, since the code stays readable. Half of it is the decoder of msgpack
 * and the protocol.
 */
const MAX_BYTES = 170_000
/** Modules of Node that start threads, speak with other members, or take long to load. */
const NEEDLESS = ['worker_threads', 'dgram', 'dns', 'crypto', 'zlib', 'http', 'tls']

test('is one small file as an ES module', { skip }, async () => {
  const text = readFileSync(join(await consumer(), 'node_modules', 'folkmoot', 'lib', 'client.js'), 'utf8')
  assert.ok(text.length < MAX_BYTES, `${text.length} bytes`)
  assert.doesNotMatch(text, /^(import|export) .*from/m)
})

test('loads no thread and no actor', { skip }, async (t) => {
  const report = `
const before = new Set(process.moduleLoadList)
process.on('exit', () => {
  const loaded = process.moduleLoadList.filter((name) => !before.has(name)).map((name) => name.replace('NativeModule ', ''))
  console.log(JSON.stringify(loaded.filter((name) => ${JSON.stringify(NEEDLESS)}.includes(name))))
})`
  const folder = folderIn(t, await consumer(), {
    'program.mjs': `${report}\nawait import('folkmoot/client')`,
    'program.cjs': `${report}\nrequire('folkmoot/client')
console.log(Object.keys(require.cache).filter((file) => /cluster|gossip|detector|dispatch/.test(file)).length)`,
  })
  assert.equal(await run(process.execPath, ['program.mjs'], { cwd: folder }), '[]\n')
  assert.equal(await run(process.execPath, [...REQUIRE_FLAGS, 'program.cjs'], { cwd: folder }), '0\n[]\n')
})
