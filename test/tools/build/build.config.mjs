/** Compiles every module into `dist/` for tests and benchmarks, since Node.js 20 cannot run TypeScript. */
import { join } from 'node:path'
import { defineConfig } from 'tsdown'
import { DASHBOARD_PAGE } from '../../../src/dashboard/view/build.mjs'
import { exposePrivateFields } from '../../support/actors/private-fields.mjs'

const PRIVATE_FIELDS = {
  name: 'private-fields',
  transform: (code, path) => ({ code: exposePrivateFields(path, code), map: null }),
}

export default defineConfig({
  cwd: join(import.meta.dirname, '../../..'),
  entry: ['{src,workers,bench,test}/**/*.ts', '!**/*.d.ts', '!src/dashboard/view/**'],
  root: '.',
  outDir: 'dist',
  unbundle: true,
  platform: 'node',
  target: 'node20.19',
  fixedExtension: false,
  dts: false,
  sourcemap: true,
  treeshake: false,
  // Tests change constants in copies of the compiled modules.
  inputOptions: { optimization: { inlineConst: false } },
  tsconfig: false,
  deps: { skipNodeModulesBundle: true, neverBundle: [/^folkmoot/] },
  plugins: [DASHBOARD_PAGE, PRIVATE_FIELDS],
})
