/**
 * Subscriptions of GraphQL and tRPC, each over server-sent events and over a WebSocket. Its arguments are
 * the guide's resolver and the guide's option `isEndless`. Each item is the ID of this process.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { initTRPC } from '@trpc/server'
import { createHTTPHandler } from '@trpc/server/adapters/standalone'
import { applyWSSHandler } from '@trpc/server/adapters/ws'
import { Cluster, handleSignals } from 'folkmoot'
import { useServer } from 'graphql-ws/use/ws'
import { createSchema, createYoga } from 'graphql-yoga'
import { WebSocketServer } from 'ws'

const [resolver, isEndless] = process.argv.slice(2)
const cluster = await Cluster.create({ nodeName: 'web', bind: '127.0.0.1:0', threads: 'one' })
const evaluate = (properties) =>
  new Function('cluster', 'loss', `return { ${properties} }`)(cluster, new AbortController())

const schema = createSchema({
  typeDefs: 'type Query { ok: Boolean } type Subscription { status(order: ID!): String }',
  resolvers: { Subscription: { status: evaluate(resolver) } },
})
const yoga = createYoga({ schema, logging: false })

const trpc = initTRPC.create()
const router = trpc.router({
  status: trpc.procedure.subscription(async function* ({ signal }) {
    for await (const message of cluster.messages('orders', { signal })) yield message.json().status
  }),
})
const trpcHandler = createHTTPHandler({ router, basePath: '/trpc/' })

const server = createServer((request, response) =>
  (request.url.startsWith('/trpc') ? trpcHandler : yoga)(request, response),
)
const sockets = {
  '/graphql': new WebSocketServer({ noServer: true }),
  '/trpc': new WebSocketServer({ noServer: true }),
}
useServer({ schema }, sockets['/graphql'])
applyWSSHandler({ wss: sockets['/trpc'], router })
server.on('upgrade', (request, socket, head) => {
  const target = sockets[request.url]
  target.handleUpgrade(request, socket, head, (client) => target.emit('connection', client, request))
})

handleSignals(cluster, { server, ...evaluate(isEndless) })
const publish = () => cluster.publish('orders', { status: String(process.pid) }, { subject: '42' })
setInterval(() => cluster.state === 'alive' && publish(), 200).unref()
await once(server.listen(0, '127.0.0.1'), 'listening')
console.log(`port ${server.address().port}\nmember 127.0.0.1:${cluster.localMember().port}`)
