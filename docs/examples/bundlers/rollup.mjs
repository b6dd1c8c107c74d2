/** Bundles a service with Rollup. See the guide "Frameworks and bundlers". */
import commonjs from '@rollup/plugin-commonjs'
import nodeResolve from '@rollup/plugin-node-resolve'
import { rollup } from 'rollup'

const names = ['detector', 'gossip', 'dispatch', 'member']
const threads = names.map((name) => [name, `folkmoot/workers/${name}`])
const bundle = await rollup({
  input: { main: './main.js', ...Object.fromEntries(threads) },
  plugins: [nodeResolve({ preferBuiltins: true }), commonjs()],
})
await bundle.write({ dir: 'out', format: 'esm' })
