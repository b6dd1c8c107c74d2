/** Starts a member and two handlers in threads of their own, and prints their responses. */
import { Cluster } from 'folkmoot'
import { LOAD_TOLERANT } from '../../../support/local.ts'

const cluster = await Cluster.create({ ...LOAD_TOLERANT, nodeName: 'limited', bind: '127.0.0.1:0' })
const module = new URL('../../links/thread-handlers.js', import.meta.url)
for (const topic of process.argv.slice(2)) {
  cluster.handle('message', topic, { module, export: 'parse', timeout: 120_000 })
  console.log((await cluster.request('limited', topic, JSON.stringify(topic), { timeout: 120_000 })).text())
}
await cluster.shutdown()
