/** Publishes one message for `events.mjs`. See the guide "Recipes". */
import { randomUUID } from 'node:crypto'
import { Cluster } from 'folkmoot'

const [seed, subject, text] = process.argv.slice(2)
const cluster = await Cluster.create({
  nodeName: `script-${randomUUID()}`,
  bind: '127.0.0.1:0',
  seeds: [seed],
  ready: false,
})
const isJoined = (await cluster.waitForJoin()) === 'joined'
if (isJoined) await cluster.publish('news', text, { subject })
const { how } = await cluster.drain()
await cluster.shutdown()
if (!isJoined || how !== 'done') process.exitCode = 1
