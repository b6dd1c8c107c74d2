/** Joins a seed, publishes a numbered message in each turn, and exits one turn after the last. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Cluster } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { LOAD_TOLERANT } from '../../support/local.ts'

const [seed, subscribers, messages] = process.argv.slice(2)
const cluster = await Cluster.create({
  ...LOAD_TOLERANT,
  nodeName: 'publisher',
  bind: '127.0.0.1:0',
  threads: 'none',
  directPort: false,
  seeds: [seed],
})
await eventually(
  'all subscribers',
  async () => (await cluster.subscribers('news')).length === Number(subscribers),
)
for (let number = 0; number < Number(messages); number++) {
  await cluster.publish('news', String(number))
  await nextTurn()
}
process.exit()
