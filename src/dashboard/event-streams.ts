/**
 * The readers of a stream of server-sent events. Each text is written once and shared by all readers. A
 * reader that does not read keeps its position, and nothing is sent to it until it continues.
 * After a while it is disconnected.
 */
import type { ServerResponse } from 'node:http'
import { isServerClosed } from './closing-server.ts'
import { HEARTBEAT_INTERVAL_MS } from './protocol.ts'

const BATCH_DELAY_MS = 50
const HEARTBEAT = Buffer.from(':\n\n')
/**
 * How often to check whether the application is closing its server, which waits for all streams to
 * end.
 */
const CLOSE_POLL_INTERVAL_MS = 250
/** Milliseconds without progress after which a reader is disconnected. */
const STALL_TIMEOUT_MS = 30_000

export interface StreamStep<Position> {
  readonly chunks: readonly Buffer[]
  /** That of a reader that has got these chunks. */
  readonly position: Position
}

export interface StreamSource<Position> {
  /** What a reader at this position lacks, if anything. A new reader has no position. */
  after(position: Position | undefined): StreamStep<Position> | undefined
  /** The last reader has gone. */
  release(): void
}

interface StreamClient<Position> {
  readonly response: ServerResponse
  readonly isAllowed: () => boolean
  position: Position | undefined
  /** The time since which its buffers are full; 0 if they are not. */
  blockedAt: number
}

export class EventStreams<Position> {
  readonly #source: StreamSource<Position>
  readonly #readers = new Set<StreamClient<Position>>()
  #gathering: NodeJS.Timeout | undefined
  #heartbeat: NodeJS.Timeout | undefined
  #looking: NodeJS.Timeout | undefined

  constructor(source: StreamSource<Position>) {
    this.#source = source
  }

  get size(): number {
    return this.#readers.size
  }

  /** The stream ends when `isAllowed` returns false. `position` is that from an earlier connection. */
  add(response: ServerResponse, isAllowed: () => boolean, position?: Position): void {
    const reader = { response, isAllowed, position, blockedAt: 0 }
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
    this.#looking ??= setInterval(() => this.endUnwanted(), CLOSE_POLL_INTERVAL_MS).unref()
    response.on('drain', () => {
      reader.blockedAt = 0
      if (this.#readers.has(reader)) this.#write(reader, this.#source.after(reader.position))
    })
    response.on('close', () => this.#remove(reader))
    this.#write(reader, this.#source.after(position))
    // It tells a reader that has missed nothing that its state is current.
    if (reader.blockedAt === 0) this.#send(reader, HEARTBEAT)
  }

  /** Called when the source may have more. */
  onChanged(): void {
    if (this.size === 0) return
    this.#gathering ??= setTimeout(() => {
      this.#gathering = undefined
      this.#writeAll()
    }, BATCH_DELAY_MS).unref()
  }

  /** Ends the streams whose session is over, or whose server is closing. */
  endUnwanted(): void {
    for (const reader of this.#readers)
      if (!reader.isAllowed() || isServerClosed(reader.response)) this.#end(reader)
  }

  close(): void {
    for (const reader of this.#readers) this.#end(reader)
  }

  #end(reader: StreamClient<Position>): void {
    this.#remove(reader)
    // A reader that does not read would keep its connection forever.
    if (reader.blockedAt > 0) reader.response.destroy()
    else reader.response.end()
  }

  #remove(reader: StreamClient<Position>): void {
    if (!this.#readers.delete(reader) || this.size > 0) return
    clearTimeout(this.#gathering)
    clearInterval(this.#heartbeat)
    clearInterval(this.#looking)
    this.#gathering = undefined
    this.#heartbeat = undefined
    this.#looking = undefined
    this.#source.release()
  }

  #writeAll(): void {
    // Most readers have the same position, and share one buffer.
    const steps = new Map<Position | undefined, StreamStep<Position> | undefined>()
    for (const reader of this.#readers) {
      if (reader.blockedAt > 0) continue
      if (!steps.has(reader.position)) steps.set(reader.position, this.#source.after(reader.position))
      this.#write(reader, steps.get(reader.position))
    }
  }

  #write(reader: StreamClient<Position>, step: StreamStep<Position> | undefined): void {
    if (step === undefined) return
    reader.position = step.position
    for (const chunk of step.chunks) if (chunk.length > 0) this.#send(reader, chunk)
  }

  #send(reader: StreamClient<Position>, bytes: Buffer): void {
    if (!reader.response.write(bytes)) reader.blockedAt = Date.now()
  }

  /** Disconnects readers that are gone. */
  #beat(): void {
    const now = Date.now()
    for (const reader of this.#readers) {
      if (reader.blockedAt === 0) this.#send(reader, HEARTBEAT)
      else if (now - reader.blockedAt > STALL_TIMEOUT_MS) this.#end(reader)
    }
  }
}
