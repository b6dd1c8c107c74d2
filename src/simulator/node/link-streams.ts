/** The sockets of a simulated main thread, which carry links. */
import type { LinkStreams, Listener } from '../../links/context.ts'
import type { StreamEvents } from '../../mail/transport.ts'
import { lend } from '../lent-bytes.ts'
import {
  destroyStream,
  type Network,
  type NetworkNode,
  type SimulatedStream,
  type StreamReceiver,
} from '../network.ts'

export class SimulatedLinkStreams implements LinkStreams {
  readonly #network: Network
  readonly #node: NetworkNode
  readonly #events: StreamEvents
  readonly #run: (task: () => void) => void
  readonly #streams = new Map<number, SimulatedStream>()
  readonly #dialling = new Set<number>()
  #listener: Listener | undefined
  #lastAccepted = 0

  /** `run` runs a task on the main thread. */
  constructor(network: Network, node: NetworkNode, events: StreamEvents, run: (task: () => void) => void) {
    this.#network = network
    this.#node = node
    this.#events = events
    this.#run = run
  }

  dial(stream: number, ip: string, port: number): void {
    this.#dialling.add(stream)
    this.#network.dial(this.#node, ip, port, this.#receiver(stream), (opened) => {
      if (!this.#dialling.delete(stream)) return opened.destroy()
      this.#streams.set(stream, opened)
      this.#run(() => this.#events.connected(stream))
    })
  }

  async listen(): Promise<Listener> {
    this.#listener = this.#network.listen((accepted, ip, port) => {
      const stream = ++this.#lastAccepted
      this.#streams.set(stream, accepted)
      this.#run(() => this.#events.accepted(stream, ip, port))
      return this.#receiver(stream)
    })
    return this.#listener
  }

  write(stream: number, bytes: Uint8Array): void {
    this.#streams.get(stream)?.write(new Uint8Array(bytes))
  }

  destroy(stream: number): void {
    if (!this.#dialling.delete(stream)) destroyStream(this.#streams, stream)
  }

  async close(): Promise<void> {
    this.#listener?.close()
    this.#dialling.clear()
    for (const stream of this.#streams.keys()) this.destroy(stream)
  }

  #receiver(stream: number): StreamReceiver {
    return {
      isLongLived: true,
      data: (bytes) => this.#run(() => lend(bytes, (lent) => this.#events.data(stream, lent))),
      closed: (error) => this.#run(() => this.#events.closed(stream, error)),
    }
  }
}
