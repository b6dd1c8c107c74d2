/**
 * The readers of the event stream. Each text is written once and shared by all readers. A reader
 * that does not read keeps its position in the log, and nothing is sent to it until it continues.
 * After a while it is disconnected.
 */
import type { ServerResponse } from 'node:http'
import { isServerClosed } from './closing-server.ts'
import type { ClusterView } from './cluster-view.ts'
import { HEARTBEAT_INTERVAL_MS } from './protocol.ts'

const MAX_READERS = 1_024
const BATCH_DELAY_MS = 50
const HEARTBEAT = Buffer.from(':\n\n')
/**
 * How often to check whether the application is closing its server, which waits for all streams to
 * end.
 */
const CLOSE_POLL_INTERVAL_MS = 250
/** Milliseconds without progress after which a reader is disconnected. */
const STALL_TIMEOUT_MS = 30_000
/** Milliseconds for which a snapshot is reused. Later changes follow as events. */
const SNAPSHOT_TTL_MS = 1_000

interface StreamClient {
  readonly response: ServerResponse
  /** The number of the last event that was sent; -1 if the reader needs a snapshot. */
  position: number
  /** The time since which its buffers are full; 0 if they are not. */
  blockedAt: number
}

export class EventStreams {
  readonly #view: ClusterView
  readonly #readers = new Set<StreamClient>()
  #snapshot = { number: -1, at: 0, bytes: Buffer.alloc(0) }
  #gathering: NodeJS.Timeout | undefined
  #heartbeat: NodeJS.Timeout | undefined
  #looking: NodeJS.Timeout | undefined

  constructor(view: ClusterView) {
    this.#view = view
  }

  get isFull(): boolean {
    return this.#readers.size >= MAX_READERS
  }

  get isEmpty(): boolean {
    return this.#readers.size === 0
  }

  /** `lastId` is the id of the last event that the reader has from an earlier connection. */
  add(response: ServerResponse, lastId: string): void {
    const reader = { response, position: this.#view.log.seqOf(lastId) ?? -1, blockedAt: 0 }
    response.writeHead(200, {
      'content-type': 'text/event-stream; charset=utf-8',
      // Compression by a proxy would delay events, and so would the buffer of nginx.
      'cache-control': 'no-store, no-transform',
      'x-accel-buffering': 'no',
      // After the stream, a connection that stays open would keep a server from closing
      // for some seconds.
      connection: 'close',
    })
    response.write('retry: 1000\n\n')
    this.#readers.add(reader)
    this.#heartbeat ??= setInterval(() => this.#beat(), HEARTBEAT_INTERVAL_MS).unref()
    this.#looking ??= setInterval(() => this.#endOfClosedServers(), CLOSE_POLL_INTERVAL_MS).unref()
    response.on('drain', () => {
      reader.blockedAt = 0
      this.#write(reader)
    })
    response.on('close', () => this.#remove(reader))
    this.#write(reader)
    // It tells a reader that has missed nothing that its state is current.
    if (reader.blockedAt === 0) this.#send(reader, HEARTBEAT)
  }

  /** Called after new events. */
  onChanged(): void {
    if (this.isEmpty) return
    this.#gathering ??= setTimeout(() => {
      this.#gathering = undefined
      this.#writeAll()
    }, BATCH_DELAY_MS).unref()
  }

  close(): void {
    for (const { response } of this.#readers) response.end()
    clearTimeout(this.#gathering)
    this.#stopTimers()
  }

  #remove(reader: StreamClient): void {
    this.#readers.delete(reader)
    if (!this.isEmpty) return
    this.#stopTimers()
    this.#snapshot = { number: -1, at: 0, bytes: Buffer.alloc(0) }
  }

  #stopTimers(): void {
    clearInterval(this.#heartbeat)
    clearInterval(this.#looking)
    this.#heartbeat = undefined
    this.#looking = undefined
  }

  #endOfClosedServers(): void {
    for (const { response } of this.#readers) if (isServerClosed(response)) response.end()
  }

  #writeAll(): void {
    // Most readers have the same position, and share one buffer.
    const written = new Map<number, Buffer | undefined>()
    for (const reader of this.#readers) {
      if (!written.has(reader.position)) written.set(reader.position, this.#after(reader.position))
      this.#write(reader, written.get(reader.position))
    }
  }

  #after(position: number): Buffer | undefined {
    const text = position < 0 ? undefined : this.#view.log.textAfter(position)
    return text === undefined ? undefined : Buffer.from(text)
  }

  #write(reader: StreamClient, events = this.#after(reader.position)): void {
    if (reader.blockedAt > 0) return
    if (events === undefined) return this.#writeSnapshot(reader)
    reader.position = this.#view.log.last
    if (events.length > 0) this.#send(reader, events)
  }

  #writeSnapshot(reader: StreamClient): void {
    const now = Date.now()
    const { log } = this.#view
    if (now - this.#snapshot.at > SNAPSHOT_TTL_MS || log.textAfter(this.#snapshot.number) === undefined) {
      const text = log.message(log.last, this.#view.snapshot(now), 'snapshot')
      this.#snapshot = { number: log.last, at: now, bytes: Buffer.from(text) }
    }
    reader.position = this.#snapshot.number
    this.#send(reader, this.#snapshot.bytes)
    if (reader.blockedAt === 0 && reader.position < log.last) this.#write(reader)
  }

  #send(reader: StreamClient, bytes: Buffer): void {
    if (!reader.response.write(bytes)) reader.blockedAt = Date.now()
  }

  /** Disconnects readers that are gone. */
  #beat(): void {
    const now = Date.now()
    for (const reader of this.#readers) {
      if (reader.blockedAt === 0) this.#send(reader, HEARTBEAT)
      else if (now - reader.blockedAt > STALL_TIMEOUT_MS) reader.response.destroy()
    }
  }
}
