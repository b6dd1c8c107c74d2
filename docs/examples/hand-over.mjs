/**
 * Moves Socket.IO clients to another instance without a missed message. A client opens its next
 * connection before the old one ends. `prepareHandOver()` runs in the server, and `follow()` in the client.
 */
const HAND_OVER_TIMEOUT_MS = 10_000
/** Must exceed the number of messages that arrive during one move. */
const MAX_REMEMBERED_IDS = 10_000

/**
 * Returns a function that resolves when the clients have moved, or after 10 s. Call it in `until`, and
 * pass the option `server` to `handleSignals()`, so that the clients cannot come back to this instance.
 *
 * @param {import('socket.io').Server} io
 */
export function prepareHandOver(io) {
  let isMoving = false
  io.on('connection', (socket) => {
    if (isMoving) socket.emit('move')
    socket.once('moved', async () => {
      // The response of each server arrives after its earlier broadcasts. The next connection gets the later ones.
      await io.in(socket.id).fetchSockets().catch(console.error)
      socket.disconnect()
    })
  })
  return async function handOver() {
    isMoving = true
    io.local.emit('move')
    const deadline = performance.now() + HAND_OVER_TIMEOUT_MS
    while (io.engine.clientsCount > 0 && performance.now() < deadline)
      await new Promise((resolve) => setTimeout(resolve, 50))
  }
}

/**
 * `open()` returns a new socket, made with `forceNew: true`. `onMessage` gets each `message` event once,
 * by its `id`. The property `socket` of the result is the one to send with.
 *
 * @template {{ id: unknown }} Message
 * @param {() => import('socket.io-client').Socket} open
 * @param {(message: Message) => void} onMessage
 */
export function follow(open, onMessage) {
  const ids = new Set()
  const connection = { socket: connect() }
  return connection

  function connect() {
    const socket = open()
    socket.on('message', (message) => {
      if (ids.has(message.id)) return
      ids.add(message.id)
      if (ids.size > MAX_REMEMBERED_IDS) ids.delete(ids.values().next().value)
      onMessage(message)
    })
    socket.once('move', () => {
      socket.io.reconnection(false)
      const next = connect()
      const takeOver = () => {
        if (connection.socket === socket) connection.socket = next
      }
      socket.once('disconnect', takeOver)
      next.once('connect', () => {
        takeOver()
        socket.emit('moved')
      })
    })
    return socket
  }
}
