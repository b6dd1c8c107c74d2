/** The ways to close a connection of HTTP/1 that was upgraded, usually to a WebSocket. */
import type { Socket } from 'node:net'

const GOING_AWAY = 1001

/**
 * Begins the closing handshake, if the package `ws` has this socket, as it does under most frameworks.
 * Without one, the WebSocket of Node.js emits `error`, after which a client such as graphql-ws gives up.
 * The frame cannot be written here, since a proxy may have passed on a part of another frame.
 */
export function closeWebSocket(socket: Socket): boolean {
  const webSocket = Object.getOwnPropertySymbols(socket)
    .map((key) => Reflect.get(socket, key))
    .find((value) => typeof value?.terminate === 'function' && typeof value.close === 'function')
  webSocket?.close(GOING_AWAY)
  return webSocket !== undefined
}

/** A proxy closes its upstream connection only at the event `end`, which `destroy()` alone does not cause. */
export function destroyUpgraded(socket: Socket): void {
  if (socket.destroyed) return
  if (!closeWebSocket(socket)) {
    socket.push(null)
    socket.read(0)
  }
  socket.destroy()
}
