/** Runs `WatchConnections` on the main thread, with real sockets or a custom transport. */
import { isIP } from 'node:net'
import {
  type ToWatchConnections,
  WatchConnections,
  type WatchStreams,
} from '../../src/gossip/failure/watch-connections.ts'
import type { WatcherList } from '../../src/mail/mail.ts'
import type { StreamEvents, Streams, Transport } from '../../src/mail/transport.ts'
import type { Settings } from '../../src/options/options.ts'
import { clearTimeout, performance, setTimeout } from '../../src/system/timers.ts'
import { isLoopback } from '../../src/wire/networks.ts'
import { boundIps } from '../network/addresses.ts'
import { TcpConnections } from '../network/tcp-connections.ts'
import { KEEP_ALIVE_MS } from '../network/tcp-server.ts'
import { guardTransport } from '../network/transport-guard.ts'

const WILDCARD_ADDRESS = '0.0.0.0'

export class Watching {
  /** Undefined with a transport that only the threads of the actors load. */
  readonly #streams: HeldStreams | undefined
  readonly #connections: WatchConnections | undefined
  #timer: NodeJS.Timeout | undefined
  #isClosed = false
  #isHeld = false

  constructor({ transport: loaded, bindIp }: Pick<Settings, 'transport' | 'bindIp'>, transport?: Transport) {
    if (loaded !== undefined) return
    const events: StreamEvents = {
      accepted: (stream) => this.#streams?.destroy(stream),
      connected: (stream) => this.#receive({ type: 'connected', stream }),
      data: (stream) => this.#receive({ type: 'data', stream }),
      closed: (stream, error) => this.#receive({ type: 'closed', stream, error }),
    }
    this.#streams = transport === undefined ? new HeldSockets(events, bindIp) : ownStreams(transport, events)
    this.#connections = new WatchConnections(this.#streams)
  }

  receive(mail: WatcherList): void {
    this.#receive(mail)
  }

  /**
   * Another process is about to take over. Until it does, the open connections show the watchers
   * that the member is not dead. No new ones are opened, since they would displace those of the
   * other process.
   */
  hold(): void {
    this.#isHeld = true
    clearTimeout(this.#timer)
  }

  /** Tells the watchers that the closing of their connections is not evidence of an exit. */
  release(): void {
    this.#isHeld = false
    this.#receive({ type: 'end' })
  }

  /** Tells the watchers that this member will be back in a moment. */
  announceRestart(): void {
    this.#isHeld = false
    this.#receive({ type: 'restart' })
  }

  /** Closes the connections. Their watchers then check whether this member still responds. */
  async close(): Promise<void> {
    this.#isClosed = true
    clearTimeout(this.#timer)
    await this.#streams?.close()
  }

  #receive(mail: ToWatchConnections): void {
    if (this.#isClosed || this.#isHeld) return
    this.#connections?.receive(mail, performance.now())
    this.#plan()
  }

  /** The timer does not keep the process alive. */
  #plan(): void {
    clearTimeout(this.#timer)
    const wakeAt = this.#connections?.wakeAt ?? Number.POSITIVE_INFINITY
    if (wakeAt === Number.POSITIVE_INFINITY) return
    this.#timer = setTimeout(
      () => {
        this.#connections?.wake(performance.now())
        this.#plan()
      },
      Math.max(1, wakeAt - performance.now()),
    )
    this.#timer.unref()
  }
}

type HeldStreams = WatchStreams & Pick<Streams, 'close'>

/**
 * TCP connections that do not keep the process alive, and that NATs and load balancers do not
 * expire.
 */
class HeldSockets implements HeldStreams {
  readonly #connections: TcpConnections

  constructor(events: StreamEvents, bindIp: string) {
    this.#connections = new TcpConnections(events)
    this.#connections.zones.bind(bindIp)
  }

  dial(stream: number, ip: string, port: number, from: string): void {
    const options = { keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS }
    this.#connections.dial(stream, ip, port, { ...options, ...localAddress(from, ip) }).unref()
  }

  write(stream: number, bytes: Uint8Array): void {
    this.#connections.write(stream, bytes)
  }

  destroy(stream: number): void {
    this.#connections.destroy(stream)
  }

  close(): Promise<void> {
    return this.#connections.close()
  }
}

/**
 * Binds to the advertised address, if this machine has it. The watcher compares the source with it.
 */
function localAddress(ip: string, to: string): { localAddress?: string } {
  const isOwn = isLoopback(ip) || boundIps(WILDCARD_ADDRESS).includes(ip)
  return isOwn && isIP(ip) === isIP(to) ? { localAddress: ip } : {}
}

/** A custom transport chooses the source address itself. */
function ownStreams(transport: Transport, events: StreamEvents): HeldStreams {
  return guardTransport(transport, () => undefined).streams(events)
}
