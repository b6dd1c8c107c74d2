/**
 * Real UDP and TCP that a pack can cut without privileges. Like a firewall, a cut drops datagrams
 * silently, and stalls connections until it heals. Only the side that has dialled stalls a
 * connection, in both directions.
 */
import type { Packets, StreamEvents, Streams, Transport } from 'folkmoot'
import { sockets } from '../../../workers/network/index.ts'
import { TcpConnections } from '../../../workers/network/tcp-connections.ts'

export class CuttableNetwork {
  #unreachable = new Set<string>()
  /** What the cut has stalled, in order. */
  readonly #stalled: (() => void)[] = []

  cut(ips: readonly string[]): void {
    this.#unreachable = new Set(ips)
  }

  heal(): void {
    this.#unreachable.clear()
    for (const action of this.#stalled.splice(0)) action()
  }

  transport(ownIp: string): Transport {
    return {
      packets: (events): Packets => {
        const udp = sockets.packets({
          packet: (bytes, ip, port) => {
            if (!this.#unreachable.has(ip)) events.packet(bytes, ip, port)
          },
          unsent: (seqNo, error) => events.unsent(seqNo, error),
        })
        return {
          bind: (ip, port) => udp.bind(ip, port),
          send: (packet, ip, port, seqNo) => {
            if (!this.#unreachable.has(ip)) udp.send(packet, ip, port, seqNo)
          },
          close: () => udp.close(),
        }
      },
      streams: (events) => this.#streams(ownIp, events),
    }
  }

  #streams(ownIp: string, events: StreamEvents): Streams {
    /** The peer of each dialled stream that is still open. */
    const peers = new Map<number, string>()
    const whenReachable = (ip: string, action: () => void) => {
      if (this.#unreachable.has(ip)) this.#stalled.push(action)
      else action()
    }
    const whileOpen = (stream: number, action: () => void) =>
      whenReachable(peers.get(stream) ?? '', () => {
        if (peers.has(stream)) action()
      })
    const accepted = sockets.streams(events)
    const dialled = new TcpConnections({
      accepted: () => undefined,
      connected: (stream) => whileOpen(stream, () => events.connected(stream)),
      data: (stream, bytes) => whileOpen(stream, () => events.data(stream, bytes)),
      closed: (stream, error) => whileOpen(stream, () => events.closed(stream, error)),
    })
    const use = (stream: number, action: (streams: Streams) => void) => {
      const ip = peers.get(stream)
      if (ip === undefined) action(accepted)
      else whenReachable(ip, () => action(dialled))
    }
    return {
      listen: (ip, port) => accepted.listen(ip, port),
      dial: (stream, ip, port) => {
        peers.set(stream, ip)
        // A watcher compares the source of a connection with the member's address.
        whileOpen(stream, () => dialled.dial(stream, ip, port, { localAddress: ownIp }))
      },
      write: (stream, bytes) => use(stream, (streams) => streams.write(stream, bytes)),
      end: (stream) => use(stream, (streams) => streams.end(stream)),
      destroy: (stream) => {
        use(stream, (streams) => streams.destroy(stream))
        peers.delete(stream)
      },
      close: async () => {
        peers.clear()
        await Promise.all([accepted.close(), dialled.close()])
      },
    }
  }
}
