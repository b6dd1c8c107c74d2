/**
 * Makes the compiled sources a package named `folkmoot`: what tests, benchmarks and programs of
 * the README import by that name are the same modules that tests import by path, and no bundle has
 * to be built for them.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { checkout } from './support/checkout.ts'

const read = (file: string) => JSON.parse(readFileSync(join(checkout, file), 'utf8'))

const { name, version, type } = read('package.json')
const paths: Record<string, string[]> = read('tsconfig.json').compilerOptions.paths
const exported = Object.entries(paths).map(([specifier, [source]]) => [
  specifier.replace(name, '.'),
  source.replace(/\.ts$/, '.js'),
])
const exports = {
  ...Object.fromEntries(exported),
  './workers/cli/main': './src/cli/main.js',
  './workers/*': './workers/*.js',
  './package.json': './package.json',
}
writeFileSync(
  join(checkout, 'dist', 'package.json'),
  JSON.stringify({ name, version, type, exports }, null, 2),
)
