/** Calls one method of an object from a shell. See the guide "Recipes for objects". */
import { randomUUID } from 'node:crypto'
import { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'

const [seed, kind, key, method, ...args] = process.argv.slice(2)
const cluster = await Cluster.create({
  nodeName: `script-${randomUUID()}`,
  bind: '127.0.0.1:0',
  seeds: [seed],
  ready: false,
})
try {
  const call = Object(objects(cluster, kind).get(key))[method]
  console.dir(await call(...args.map((text) => JSON.parse(text))), { depth: null })
} finally {
  await cluster.drain()
  await cluster.shutdown()
}
