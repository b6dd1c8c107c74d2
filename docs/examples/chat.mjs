/** A chat whose users do not notice a deployment. Start it with `node run.mjs chat`. */
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster, handleSignals } from 'folkmoot'
import { presence } from 'folkmoot/presence'
import { createAdapter } from 'folkmoot/socket.io'
import { Server } from 'socket.io'
import { prepareHandOver } from './hand-over.mjs'

/** A user stays online this long after a connection has closed, so that a reload goes unnoticed. */
const OFFLINE_DELAY_MS = 5_000
const MAX_LENGTH = { user: 40, id: 40, text: 2_000 }

const { NAME, HOST, PORT, CLUSTER_PORT, SEEDS } = process.env

// Only members with this role run the chat. The cluster can also have agents, scripts and other services.
const tags = { role: 'chat' }
const cluster = await Cluster.create({
  nodeName: NAME,
  tags,
  bind: `${HOST}:${CLUSTER_PORT}`,
  seeds: SEEDS?.split(','),
})

/**
 * @param {string} file
 * @param {string} type
 */
const read = (file, type) => ({ type, body: readFileSync(new URL(file, import.meta.url)) })
const files = new Map([
  ['/', read('chat.html', 'text/html')],
  ['/chat.css', read('chat.css', 'text/css')],
  ['/hand-over.mjs', read('hand-over.mjs', 'text/javascript')],
])
const server = createServer((request, response) => {
  const file = files.get(request.url?.split('?')[0] ?? '')
  if (file === undefined) response.writeHead(404).end()
  else response.writeHead(200, { 'content-type': `${file.type}; charset=utf-8` }).end(file.body)
})
// Without HTTP long-polling, a load balancer needs no sticky sessions.
const io = new Server(server, { adapter: await createAdapter(cluster, { tags }), transports: ['websocket'] })
const handOver = prepareHandOver(io)

// Each connection is an entry under the name of its user. The entries of a crashed instance vanish.
const online = await presence(cluster, 'online', { tags })

/** Two users can have the same name, so an entry's value is the ID of its user. */
const users = () =>
  [...online.keys()].sort().flatMap((user) => {
    const instances = new Map(online.get(user).map(({ value, name }) => [value, name]))
    return [...instances].map(([userId, instance]) => ({ user, userId, instance }))
  })

const characters = new Intl.Segmenter()

/**
 * Shortens a text between two characters, since an emoji has several code units.
 *
 * @param {string} text
 * @param {number} maxLength
 */
const shorten = (text, maxLength) => text.slice(0, characters.segment(text).containing(maxLength)?.index)

/**
 * A page shows any run of spaces as one, so names that look the same must become the same.
 *
 * @param {unknown} value
 * @param {number} maxLength
 */
const textOf = (value, maxLength) =>
  typeof value === 'string' ? shorten(value.replace(/\s+/g, ' ').trim(), maxLength).trim().normalize() : ''

let isUpdateScheduled = false
online.on('change', async () => {
  if (isUpdateScheduled) return
  isUpdateScheduled = true
  // A longer list is sent less often.
  await sleep(100 + 3 * online.size)
  isUpdateScheduled = false
  // Every instance gets every change, so each notifies only its own clients.
  io.local.emit('online', users())
})

let lastRemoval = Promise.resolve()
io.on('connection', (socket) => {
  // A real application takes both from its sign-in.
  const userId = textOf(socket.handshake.auth.userId, MAX_LENGTH.id)
  let user = textOf(socket.handshake.auth.user, MAX_LENGTH.user) || 'anonymous'
  let entry = online.add(user, userId)
  // The sender makes the ID, so that each page shows a repeated message once.
  socket.on('message', (text, id, ack) => {
    if (typeof text !== 'string' || typeof id !== 'string') return
    io.emit('message', {
      id: textOf(id, MAX_LENGTH.id),
      user,
      userId,
      text: shorten(text, MAX_LENGTH.text),
      at: Date.now(),
    })
    if (typeof ack === 'function') ack()
  })
  socket.on('rename', (name) => {
    user = textOf(name, MAX_LENGTH.user) || user
    entry.remove()
    entry = online.add(user, userId)
    socket.emit('renamed', user)
  })
  socket.on('disconnect', () => {
    lastRemoval = sleep(OFFLINE_DELAY_MS).then(entry.remove)
  })
  socket.emit('welcome', { user, instance: NAME })
})

async function until() {
  await handOver()
  await io.close()
  // The entries of this instance vanish when it leaves, which would cut the delay short.
  await lastRemoval
}

handleSignals(cluster, { server, drain: { until } })
// Browsers must use the load balancer, so that they can move to another instance.
server.listen(Number(PORT), HOST, () => console.log(`${NAME} is ready`))
