/** Bundles a service with esbuild. See the guide "Frameworks and bundlers". */
import { build } from 'esbuild'

const names = ['detector', 'gossip', 'dispatch', 'member']
const threads = names.map((out) => ({ in: `folkmoot/workers/${out}`, out }))
// CommonJS packages call `require`, which an ES module lacks.
const defineRequire =
  "import { createRequire as requireFrom } from 'node:module'; const require = requireFrom(import.meta.url)"

await build({
  entryPoints: [{ in: './main.js', out: 'main' }, ...threads],
  bundle: true,
  outdir: 'out',
  format: 'esm',
  platform: 'node',
  banner: { js: defineRequire },
})
