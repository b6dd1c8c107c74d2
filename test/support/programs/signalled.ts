/**
 * A member that `handleSignals` ends. Its arguments are a seed, and the time for which it
 * drains, or `leave`.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster, handleSignals } from 'folkmoot'

const [seed, how] = process.argv.slice(2)
const cluster = await Cluster.create({
  nodeName: 'signalled',
  bind: '127.0.0.1:0',
  profile: 'local',
  threads: 'one',
})
handleSignals(cluster, {
  drain: how !== 'leave' && { until: () => sleep(Number(how)), deadline: 60_000 },
  ended: () => console.log('ended'),
})
await cluster.join([seed])
console.log('ready')
