/**
 * A member whose threads crash one after the other, each while its main thread is busy for three
 * seconds. It says when it is whole again.
 */
import { once } from 'node:events'
import { Cluster } from 'folkmoot'
import { plant } from '../faults/faults.ts'

const BUSY = 3_000

const [, , nodeName, bind, seed] = process.argv
const faults = plant(nodeName)
const cluster = await Cluster.create({ nodeName, bind, threads: 'per-actor' })
await cluster.join([seed])
console.log('joined')
process.once('SIGTERM', () => cluster.shutdown())
for (const actor of ['detector', 'gossip', 'dispatch'] as const) {
  await once(process.stdin, 'data')
  const restarted = once(cluster, 'restarted')
  faults.inject(actor, 'throw')
  const from = performance.now()
  while (performance.now() - from < BUSY);
  await restarted
  console.log(`${actor} is back`)
}
