/**
 * A service whose member operators can control. Its arguments are the address for them, and a seed.
 * A client's `leave` does what SIGTERM does.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster, handleSignals } from 'folkmoot'
import { serveAgent } from 'folkmoot/agent'

const [address, seed] = process.argv.slice(2)
const cluster = await Cluster.create({ nodeName: 'service', bind: '127.0.0.1:0', profile: 'local' })
handleSignals(cluster, {
  drain: { until: () => sleep(200).then(() => console.log('drained')) },
  ended: () => console.log('ended'),
})
await serveAgent(cluster, { address, leave: () => process.kill(process.pid, 'SIGTERM') })
await cluster.join([seed])
console.log('ready')
