/** A worker that `share-primary.mjs` starts and reloads. See the guide "Shared member". */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { handleSignals } from 'folkmoot'
import { cluster } from './share-member.mjs'

const server = createServer((_request, response) => response.end(`worker ${process.pid}`))

async function ended() {
  // Close your pools here, after the last handler has returned.
}
// The deadline allows for jobs with a timeout of 100 s.
handleSignals(cluster, { server, drain: { deadline: 110_000 }, ended })

try {
  await cluster.waitForJoin()
  // Load your data and subscribe to your topics here.
  cluster.setReady()
  // All workers share this port, so a worker listens only when it can respond.
  await once(server.listen(Number(process.env.PORT || 8080), process.env.HOST || undefined), 'listening')
  // The primary now stops the worker that this one replaces.
  process.send?.('ready')
  console.log(`worker ${process.pid} is ready`)
} catch (error) {
  // A refused join ends the process. A signal during the start is not an error.
  if (cluster.state === 'alive') throw error
}
