/** Streams the messages of one subject to each browser. See the guide "Recipes". */
import { createServer } from 'node:http'
import { pipeline } from 'node:stream/promises'
import { Cluster, handleSignals } from 'folkmoot'

const [nodeName, ...seeds] = process.argv.slice(2)
const cluster = await Cluster.create({ nodeName, bind: '127.0.0.1:0', seeds })

/** @param {AsyncIterable<import('folkmoot').Message>} messages */
async function* asEvents(messages) {
  for await (const message of messages) yield `data: ${JSON.stringify(message.text())}\n\n`
}

/** @type {Set<import('node:http').ServerResponse>} */
const streams = new Set()
cluster.on('resync', ({ causes }) => {
  if (causes.every((cause) => cause === 'member-join')) return
  for (const response of streams) if (!response.writableEnded) response.write('event: resync\ndata:\n\n')
})

const server = createServer(async (request, response) => {
  const subject = request.url?.slice(1) ?? ''
  if (!/^[\w.-]{1,255}$/.test(subject)) return response.writeHead(404).end()
  const messages = cluster.messages('news', { subject })
  response.on('close', () => messages.return())
  await messages.ready
  // By default, nginx buffers a response, and closes it after 60 s of silence.
  response.writeHead(200, { 'content-type': 'text/event-stream', 'x-accel-buffering': 'no' }).flushHeaders()
  const heartbeat = setInterval(() => response.writableEnded || response.write(':\n\n'), 15_000)
  streams.add(response)
  // A client that has left, or has fallen too far behind, loses its connection.
  await pipeline(asEvents(messages), response).catch(() => undefined)
  streams.delete(response)
  clearInterval(heartbeat)
})
server.listen(0, '127.0.0.1', () => {
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address())
  console.log(`member 127.0.0.1:${cluster.localMember().port}, http://127.0.0.1:${port}`)
})
handleSignals(cluster, { server, isEndless: () => true })
