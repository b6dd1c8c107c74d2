/** The sockets of the links that the main thread dials or accepts, or the streams of a custom transport. */
import { isIP, type OnReadOpts } from 'node:net'
import type { LinkStreams } from '../../src/links/context.ts'
import type { StreamEvents, Streams, Transport } from '../../src/mail/transport.ts'
import { isUnspecified } from '../../src/options/addresses.ts'
import type { Settings } from '../../src/options/options.ts'
import { parseIp } from '../../src/wire/address.ts'
import { isLoopback, Networks } from '../../src/wire/networks.ts'
import { boundIps } from '../network/addresses.ts'
import { loadTransport } from '../network/custom-transport.ts'
import { TcpConnections } from '../network/tcp-connections.ts'
import { KEEP_ALIVE_MS } from '../network/tcp-server.ts'
import { guardTransport } from '../network/transport-guard.ts'
import { listenDirectly, readInto } from './direct-listener.ts'
import { free } from './free.ts'

/** Below about 30 messages a second, a second socket would save too little. */
export const BUSY_LINK_MESSAGES = 64
const READ_BUFFER_BYTES = 256 * 1024

export async function linkStreams(
  settings: Settings,
  given: Transport | undefined,
  events: StreamEvents,
): Promise<LinkStreams> {
  const transport = given ?? (await loadTransport(settings.transport))
  if (transport !== undefined) return dialOnly(guardTransport(transport, () => undefined).streams(events))
  const connections = new TcpConnections({
    ...events,
    data: (stream, bytes) => {
      events.data(stream, bytes)
      free([bytes])
    },
  })
  connections.zones.bind(settings.bindIp)
  const options = { keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS }
  // Links keep nothing of a chunk, so their sockets share one buffer.
  const readBuffer = Buffer.allocUnsafeSlow(READ_BUFFER_BYTES)
  const onreadOf = (stream: number): OnReadOpts => ({
    buffer: readBuffer,
    callback: (length) => {
      events.data(stream, readBuffer.subarray(0, length))
      return true
    },
  })
  let lastAccepted = 0
  return {
    listen: () =>
      listenDirectly(settings, (socket) => {
        const stream = ++lastAccepted
        const { remoteAddress = '', remotePort = 0 } = socket
        connections.adopt(stream, readInto(socket, onreadOf(stream)))
        events.accepted(stream, remoteAddress, remotePort)
      }),
    dial: (stream, ip, port) => {
      const localAddress = sourceAddress(settings, ip)
      connections.dial(stream, ip, port, {
        ...options,
        onread: onreadOf(stream),
        ...(localAddress !== undefined && { localAddress }),
      })
    },
    write: (stream, bytes) => connections.write(stream, bytes),
    writev: (stream, pieces) => connections.writev(stream, pieces),
    destroy: (stream) => connections.destroy(stream),
    close: () => connections.close(),
  }
}

function dialOnly(streams: Streams): LinkStreams {
  return {
    dial: (stream, ip, port) => streams.dial(stream, ip, port),
    write: (stream, bytes) => streams.write(stream, bytes),
    destroy: (stream) => streams.destroy(stream),
    close: () => streams.close(),
  }
}

/**
 * The address from which a link to `to` leaves, since its acceptor compares that with
 * `cidrsAllowed`. Undefined leaves the choice to the operating system.
 */
export function sourceAddress(
  { bindIp, advertiseIp, cidrsAllowed }: Pick<Settings, 'bindIp' | 'advertiseIp' | 'cidrsAllowed'>,
  to: string,
  hostIps = () => boundIps('::'),
): string | undefined {
  const reaches = (ip: string) => isIP(ip) === isIP(to) && (isLoopback(to) || !isLoopback(ip))
  if (isIP(bindIp) !== 0 && !isUnspecified(bindIp)) return reaches(bindIp) ? bindIp : undefined
  if (cidrsAllowed.length === 0) return undefined
  const networks = new Networks(cidrsAllowed)
  const allowed = [...new Set([...hostIps(), ...(isLoopback(advertiseIp) ? [advertiseIp] : [])])].filter(
    (ip) => reaches(ip) && networks.allows(parseIp(ip) ?? new Uint8Array(0)),
  )
  if (allowed.includes(advertiseIp)) return advertiseIp
  // Among several addresses, only the routes show which one reaches the peer.
  return allowed.length === 1 ? allowed[0] : undefined
}
