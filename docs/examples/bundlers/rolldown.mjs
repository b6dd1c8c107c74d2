/** Bundles a service with rolldown. See the guide "Frameworks and bundlers". */
import { build } from 'rolldown'

const names = ['detector', 'gossip', 'dispatch', 'member']
const threads = names.map((name) => [name, `folkmoot/workers/${name}`])
await build({
  input: { main: './main.js', ...Object.fromEntries(threads) },
  output: { dir: 'out', format: 'esm' },
  platform: 'node',
})
