/**
 * The transports of this package: UDP and TCP, which members use by default, and a
 * network in memory.
 */
import type { Transport } from '../../src/mail/transport.ts'
import { TcpServer } from './tcp-server.ts'
import { Udp } from './udp.ts'

export type { Crossing, Fate } from './memory-network.ts'
export { MemoryNetwork, type MemoryNetworkOptions } from './memory-network.ts'

/** UDP and TCP. An own transport can build on them. */
export const sockets: Transport = {
  packets: (events) => new Udp(events),
  streams: (events) => new TcpServer(events),
}
