/** A chat with a list of who is online. Start it with `node run.mjs chat`. */
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { Cluster, handleSignals } from 'folkmoot'
import { createAdapter } from 'folkmoot/socket.io'
import { Server } from 'socket.io'

const { NAME, HOST, PORT, CLUSTER_PORT, SEEDS } = process.env
const cluster = await Cluster.create({ nodeName: NAME, bind: `${HOST}:${CLUSTER_PORT}`, seeds: SEEDS.split(',') })

const page = readFileSync(new URL('chat.html', import.meta.url))
const server = createServer((_request, response) => response.setHeader('content-type', 'text/html').end(page))
// Without HTTP long-polling, a load balancer needs no sticky sessions.
const io = new Server(server, { adapter: await createAdapter(cluster), transports: ['websocket'] })

let isRefreshing = false
let isOutdated = false

/** Sends the list of all users to the clients of this instance. No instance stores the list. */
async function refreshOnline() {
  isOutdated = true
  if (isRefreshing) return
  isRefreshing = true
  while (isOutdated) {
    isOutdated = false
    try {
      const sockets = await io.fetchSockets()
      io.local.emit('online', sockets.map(({ data }) => data.user).sort())
    } catch {
      isOutdated = true // An instance has not responded for 5 s.
    }
  }
  isRefreshing = false
}

function announcePresence() {
  io.serverSideEmit('presence')
  refreshOnline()
}

io.on('presence', refreshOnline)
// An instance that crashes cannot announce that its users are gone.
cluster.on('resync', refreshOnline)

io.on('connection', (socket) => {
  const name = socket.handshake.auth.user
  const user = typeof name === 'string' ? name.slice(0, 40) : 'anonymous'
  socket.data.user = user
  socket.on('message', (text, ack) => {
    if (typeof text !== 'string') return
    io.emit('message', { user, text })
    if (typeof ack === 'function') ack()
  })
  socket.on('disconnect', announcePresence)
  announcePresence()
})

// Clients are disconnected before the member leaves, so they receive broadcasts until then.
function closeServer() {
  server.closeAllConnections()
  return io.close()
}

handleSignals(cluster, { drain: { until: closeServer } })
server.listen(PORT, HOST, () => console.log(`${NAME} is ready at http://${HOST}:${PORT}`))
