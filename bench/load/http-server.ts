/**
 * An HTTP server with or without a member in its process: `node http-server.js nothing|THREADS`. It
 * gets orders over IPC, and ends with that channel.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { PackedCluster } from '../../test/support/measured/packed.ts'

export type Beside = 'nothing' | 'per-actor' | 'one' | 'none'

/** The ports of the server and of its member, which is 0 without a member. */
export interface Listening {
  http: number
  gossip: number
}

const BODY = JSON.stringify({
  hello: 'world',
  items: Array.from({ length: 20 }, (_, i) => ({ id: i, name: `item ${i}` })),
})

const server = createServer((_request, response) => {
  // Parses and writes JSON, as most request handlers do.
  response.setHeader('content-type', 'application/json')
  response.end(JSON.stringify(JSON.parse(BODY)))
})
// Closing an idle connection would reset a request that the client has just sent on it.
server.keepAliveTimeout = 0
server.listen(0, '127.0.0.1')
await once(server, 'listening')
const address = server.address()
const http = address !== null && typeof address === 'object' ? address.port : 0

const [, , beside] = process.argv
const threads = (['per-actor', 'one', 'none'] as const).find((one) => one === beside)
const cluster = threads && (await PackedCluster.create({ nodeName: 'web', bind: '127.0.0.1:0', threads }))
cluster?.on('user-event', () => undefined)

process.on('disconnect', () => process.exit())
process.on('message', async (seed: string) => {
  await cluster?.join([seed])
  process.send?.('joined')
})
const listening: Listening = { http, gossip: cluster?.localMember().port ?? 0 }
process.send?.(listening)
