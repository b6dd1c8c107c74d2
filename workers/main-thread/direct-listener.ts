/** The listener for the second connections of busy links. */
import { once } from 'node:events'
import { createServer, type OnReadOpts, Socket, type SocketConstructorOpts } from 'node:net'
import type { Listener } from '../../src/links/context.ts'
import type { Settings } from '../../src/options/options.ts'
import { parseIp } from '../../src/wire/address.ts'
import { Networks } from '../../src/wire/networks.ts'
import { addressToBind } from '../network/addresses.ts'
import { isNetRefused } from '../network/tcp-connections.ts'
import { KEEP_ALIVE_MS } from '../network/tcp-server.ts'
import { plainIp } from '../network/udp.ts'

/** Rejects if the port cannot be opened. Accepted sockets are paused, and outlive the listener. */
export async function listenDirectly(
  settings: Settings,
  accept: (socket: Socket) => void,
): Promise<Listener> {
  if (settings.directPort === false || isNetRefused()) throw new Error('this process opens no direct port')
  const { ip } = await addressToBind(settings)
  const networks = new Networks(settings.cidrsAllowed)
  const isAllowed = ({ remoteAddress = '' }: Socket): boolean =>
    settings.cidrsAllowed.length === 0 ||
    networks.allows(parseIp(plainIp(remoteAddress).split('%')[0]) ?? new Uint8Array(0))
  const options = {
    allowHalfOpen: true,
    pauseOnConnect: true,
    noDelay: true,
    keepAlive: true,
    keepAliveInitialDelay: KEEP_ALIVE_MS,
  }
  const server = createServer(options, (socket) => (isAllowed(socket) ? accept(socket) : socket.destroy()))
  await once(server.listen({ host: ip, port: settings.directPort, exclusive: true }), 'listening')
  // A connection could not be accepted, for example without free file descriptors. Its link stays.
  server.on('error', () => undefined)
  const address = server.address()
  return { port: typeof address === 'object' ? (address?.port ?? 0) : 0, close: () => void server.close() }
}

/**
 * Resumes an accepted socket. A server lacks the option `onread`, without which each read allocates a
 * buffer and passes through a stream, so the handle moves to a new socket. That is not documented: on
 * other runtimes, or if Node.js changes it, the socket stays as it is and emits `data`.
 */
export function readInto(accepted: Socket, onread: OnReadOpts): Socket {
  const handle: unknown = Reflect.get(accepted, '_handle')
  const isNode = process.versions.bun === undefined && process.versions.deno === undefined
  if (!isNode || typeof Object(handle).useUserBuffer !== 'function') return accepted.resume()
  const options: SocketConstructorOpts & Record<string, unknown> = { handle, onread, allowHalfOpen: true }
  const socket = new Socket(options)
  if (Reflect.get(socket, '_handle') !== handle) return accepted.resume()
  Reflect.set(accepted, '_handle', null)
  accepted.destroy()
  return socket
}
