/** A worker that PM2 or `share-primary.mjs` reloads. See the guide "Shared member". */
import { handleSignals } from 'folkmoot'
import { cluster } from './share-member.mjs'

async function ended() {
  // Close your pools here, after the last handler has returned.
}
// The deadline allows for jobs with a timeout of 100 s.
handleSignals(cluster, { drain: { deadline: 110_000 }, ended })

try {
  await cluster.waitForJoin()
  // Load your data and subscribe to your topics here.
  cluster.setReady()
  // The process manager now stops the worker that this one replaces.
  process.send?.('ready')
  console.log(`worker ${process.pid} is ready`)
} catch (error) {
  // A refused join ends the process. A signal during the start is not an error.
  if (cluster.state === 'alive') throw error
}
