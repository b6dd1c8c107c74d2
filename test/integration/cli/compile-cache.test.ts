/** The entry of the command, built with the package's plugins. An empty program replaces the rest. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { checkout } from '../../support/checkout.ts'
import { folderOf } from '../../support/local.ts'

/** The further plugin hides the function from the build, as Node.js 20 does. */
const CONFIG = `
import configs from ${JSON.stringify(join(checkout, 'tsdown.config.ts'))}

const { plugins, treeshake } = configs.find(({ entry }) => 'folkmoot' in entry)
const node20 = {
  name: 'node-20',
  transform: (code) => code.replace(/^export const enableCompileCache .*$/m, ''),
}
export default {
  entry: 'src/main.ts',
  outDir: 'lib',
  fixedExtension: false,
  deps: { neverBundle: [/signals/] },
  treeshake,
  plugins: [...plugins, node20],
}
`

test('a command that was built on Node.js 20 uses the compile cache wherever there is one', (t) => {
  const folder = folderOf(t)
  const write = (file: string, text: string) => writeFileSync(join(folder, file), text)
  const node = (...args: string[]) =>
    execFileSync(process.execPath, args, { cwd: folder, encoding: 'utf8', stdio: 'pipe' })
  for (const directory of ['src', 'node_modules']) mkdirSync(join(folder, directory))
  for (const name of ['tsdown', '@jridgewell'])
    symlinkSync(join(checkout, 'node_modules', name), join(folder, 'node_modules', name))
  cpSync(join(checkout, 'build.mjs'), join(folder, 'build.mjs'))
  cpSync(join(checkout, 'src', 'cli', 'main.ts'), join(folder, 'src', 'main.ts'))
  write('src/process.ts', "console.log('loaded')\nexport const run = () => 0")
  write('package.json', '{ "type": "module" }')
  write('tsdown.config.ts', CONFIG)
  node('build.mjs', 'lib')

  write('with.cjs', "require('node:module').enableCompileCache = () => console.log('enabled')")
  assert.equal(node('--require', './with.cjs', 'lib/main.js'), 'enabled\nloaded\n')
  write('without.cjs', "delete require('node:module').enableCompileCache")
  assert.equal(node('--require', './without.cjs', 'lib/main.js'), 'loaded\n')
})
