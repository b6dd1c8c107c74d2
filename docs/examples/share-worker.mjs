/** A worker that `share-primary.mjs` starts and reloads. See the guide "Shared member". */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { handleSignals } from 'folkmoot'
import { cluster, tags } from './share-member.mjs'

// A refusal ends the process.
await cluster.waitForJoin()

const server = createServer((_request, response) => response.end(`worker ${process.pid}`))

async function ended() {
  // Close your pools here, after the last handler has returned.
}
// The deadline allows for jobs with a timeout of 100 s.
handleSignals(cluster, { server, drain: { deadline: 110_000 }, ended })

// Load your data and subscribe to your topics here.
// All workers share this port, so a worker listens only when it can respond.
await once(server.listen(Number(process.env.PORT || 8080), process.env.HOST || undefined), 'listening')
await cluster.warmUp({ tags })
await cluster.setReady()
// The primary now stops the worker that this one replaces.
process.send?.('ready')
console.log(`worker ${process.pid} is ready`)
