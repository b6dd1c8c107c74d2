/** A chat with a list of who is online. Start it with `node run.mjs chat`. */
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { Cluster, handleSignals } from 'folkmoot'
import { presence } from 'folkmoot/presence'
import { createAdapter } from 'folkmoot/socket.io'
import { Server } from 'socket.io'

const { NAME, HOST, PORT, CLUSTER_PORT, SEEDS } = process.env
const cluster = await Cluster.create({ nodeName: NAME, bind: `${HOST}:${CLUSTER_PORT}`, seeds: SEEDS.split(',') })

const page = readFileSync(new URL('chat.html', import.meta.url))
const server = createServer((_request, response) => response.setHeader('content-type', 'text/html').end(page))
// Without HTTP long-polling, a load balancer needs no sticky sessions.
const io = new Server(server, { adapter: await createAdapter(cluster), transports: ['websocket'] })

// Each connection is an entry under the name of its user. The entries of a crashed instance vanish.
const online = await presence(cluster, 'online')
const users = () => [...online.keys()].sort()

let timer
online.on('change', () => {
  // Every instance gets every change, so each notifies only its own clients.
  timer ??= setTimeout(() => {
    timer = undefined
    io.local.emit('online', users())
  }, 100)
})

io.on('connection', (socket) => {
  const name = socket.handshake.auth.user
  const user = typeof name === 'string' ? name.slice(0, 40) : 'anonymous'
  socket.on('message', (text, ack) => {
    if (typeof text !== 'string') return
    io.emit('message', { user, text })
    if (typeof ack === 'function') ack()
  })
  socket.on('disconnect', online.add(user, null).remove)
  socket.emit('instance', NAME)
})

// Clients are disconnected before the member leaves, so they receive broadcasts until then.
function closeServer() {
  server.closeAllConnections()
  return io.close()
}

handleSignals(cluster, { drain: { until: closeServer } })
server.listen(PORT, HOST, () => console.log(`${NAME} is ready at http://${HOST}:${PORT}`))
