/**
 * Makes the compiled sources a package named `folkmoot`: what tests, benchmarks and programs of
 * the README import by that name are the same modules that tests import by path, and no bundle has
 * to be built for them. With Node's option `--conditions=bundle`, the names lead to `lib/` instead.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { checkout } from '../../support/checkout.ts'

const read = (file: string) => JSON.parse(readFileSync(join(checkout, file), 'utf8'))

const { name, version, type, exports: published } = read('package.json')
const paths: Record<string, string[]> = read('tsconfig.json').compilerOptions.paths

/** An export cannot lead out of its package, so a module in `dist/` forwards to the bundle. */
function writeForwarder(subpath: string): string {
  const bundle = posix.normalize(published[subpath].default)
  const forwarder = `./bundle/${bundle.replaceAll('/', '-')}`
  writeFileSync(join(checkout, 'dist', forwarder), `export * from '../../${bundle}'\n`)
  return forwarder
}

mkdirSync(join(checkout, 'dist', 'bundle'), { recursive: true })
const exported = Object.entries(paths).map(([specifier, [source]]) => {
  const subpath = specifier.replace(name, '.')
  return [subpath, { bundle: writeForwarder(subpath), default: source.replace(/\.ts$/, '.js') }]
})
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
