/**
 * Finds this host's source address for a peer. The system only looks up the route, and sends
 * nothing.
 */
import { createSocket } from 'node:dgram'
import { isIPv6 } from 'node:net'
import { scopeOf } from '../../src/wire/networks.ts'

/** Any port will do, since there is no packet. */
const ANY_PORT = 9

/** The source address of packets to an IP address; undefined without a route. */
export function sourceFor(peer: string): string | undefined {
  const family = isIPv6(peer) ? 6 : 4
  // With a synchronous custom lookup, the socket is connected when `connect` returns.
  const socket = createSocket({
    type: family === 6 ? 'udp6' : 'udp4',
    lookup: (host, _options, done) => done(null, host, family),
  })
  try {
    socket.on('error', () => undefined)
    socket.connect(ANY_PORT, peer)
    const { address } = socket.address()
    // Without a route it is 0.0.0.0 or ::.
    return scopeOf(address.split('%')[0]) === 'none' ? undefined : address
  } catch {
    return undefined
  } finally {
    socket.close()
  }
}
