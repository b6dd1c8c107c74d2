/**
 * Whether the application has closed the server that a request came to. Such a server ends when its
 * last connection does.
 */
import { Server, type Socket } from 'node:net'

/**
 * Servers that were seen to listen. Others get their connections from elsewhere, and never listen.
 */
const listening = new WeakSet<Server>()

export function isServerClosed({ socket }: { readonly socket: Socket | null }): boolean {
  // Undefined where a request has no server, as in tests of a framework.
  const server: unknown = socket === null ? undefined : Reflect.get(socket, 'server')
  if (!(server instanceof Server)) return false
  if (server.listening) listening.add(server)
  return !server.listening && listening.has(server)
}
