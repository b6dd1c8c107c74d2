/** The sockets of the links that the main thread dials, or the streams of a custom transport. */
import type { StreamEvents, Transport } from '../../src/actors/transport.ts'
import type { LinkStreams } from '../../src/links/context.ts'
import type { Settings } from '../../src/options/options.ts'
import { loadTransport } from '../network/custom-transport.ts'
import { TcpConnections } from '../network/tcp-connections.ts'
import { KEEP_ALIVE_MS } from '../network/tcp-server.ts'
import { guardTransport } from '../network/transport-guard.ts'
import { free } from './free.ts'

export async function linkStreams(
  settings: Settings,
  given: Transport | undefined,
  events: StreamEvents,
): Promise<LinkStreams> {
  const transport = given ?? (await loadTransport(settings.transport))
  if (transport !== undefined) return guardTransport(transport, () => undefined).streams(events)
  const connections = new TcpConnections({
    ...events,
    data: (stream, bytes) => {
      events.data(stream, bytes)
      free([bytes])
    },
  })
  connections.zones.bind(settings.bindIp)
  const options = { keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS }
  return {
    dial: (stream, ip, port) => void connections.dial(stream, ip, port, options),
    write: (stream, bytes) => connections.write(stream, bytes),
    writev: (stream, pieces) => connections.writev(stream, pieces),
    destroy: (stream) => connections.destroy(stream),
    close: () => connections.close(),
  }
}
