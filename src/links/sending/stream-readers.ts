/** The caller's end of streamed responses: the parts that have arrived, until the application reads them. */
import { RequestFailed } from '../../errors/links.ts'
import { DONE } from '../../util/async-iterable.ts'
import { Fifo } from '../../util/fifo.ts'
import { NEVER } from '../../util/time.ts'
import type { LinkContext } from '../context.ts'
import { CHUNK_COST_BYTES, FRAME, type Frame, STREAM_WINDOW_BYTES } from '../frames/protocol.ts'
import type { Reply, ReplyStream } from '../types.ts'
import { type PartSink, type Request, replyOf } from './request.ts'

/** The garbage collector may never find a dropped stream in an idle process, so reading must begin in time. */
const MAX_UNREAD_MS = 60_000
const CONFIRMED_BYTES = STREAM_WINDOW_BYTES / 4

/** It has the property `error` if the stream has failed. The reason of a signal can be any value. */
export interface StreamEnd {
  readonly error?: unknown
}

interface Settlers<Value> {
  resolve(value: Value): void
  reject(error: unknown): void
}

/** The streams of a process, and the memory that they share. */
export class StreamReaders {
  readonly context: LinkContext
  /** Those that are running, or have unread parts. */
  readonly open = new Set<PartReader>()

  constructor(context: LinkContext) {
    this.context = context
  }

  /** If the memory is used up, the streams with the most unread parts fail, those unread for longest first. */
  makeRoom(): void {
    const { memory } = this.context
    const maxBytes = memory.parts.maxBytes / (memory.isFull ? 4 : 1)
    if (memory.parts.bytes < maxBytes) return
    const behind = [...this.open].filter(({ bytes }) => bytes > 0)
    for (const reader of behind.sort((a, b) => b.bytes * (1 + b.idleTicks) - a.bytes * (1 + a.idleTicks))) {
      // Free a quarter of the limit, so that the next parts do not repeat this search.
      if (memory.parts.bytes < 0.75 * maxBytes) return
      reader.discard('full', 'the unread parts of streams have used up their share of messagingMemoryLimit')
    }
  }

  tick(): void {
    for (const reader of this.open) reader.tick()
  }
}

export class PartReader implements PartSink {
  /** The cost of the unread parts. */
  bytes = 0
  /** Ticks since the last read. */
  idleTicks = 0
  readonly request: Request
  readonly hasTimeout: boolean
  readonly #all: StreamReaders
  readonly #parts = new Fifo<{ readonly reply: Reply; readonly cost: number }>()
  /** Each refers to its stream, which must not be collected while a read waits. */
  readonly #reads = new Fifo<Settlers<IteratorResult<Reply>> & { readonly stream: Parts }>()
  /** Dropped at the first part, since it refers to the stream through the promise. */
  #call: Settlers<ReplyStream> | undefined
  /** The cost of the parts that were read since the last `read` frame. */
  #unconfirmedBytes = 0
  /** When a stream that nobody reads is discarded. */
  #expiresAt = NEVER
  #end: StreamEnd | undefined
  #onEnd: ((end: StreamEnd) => void) | undefined

  constructor(all: StreamReaders, request: Request, hasTimeout: boolean, call: Settlers<ReplyStream>) {
    this.#all = all
    this.request = request
    this.hasTimeout = hasTimeout
    this.#call = call
    all.open.add(this)
  }

  get hasStarted(): boolean {
    return this.#call === undefined
  }

  /** Whether a drain has nothing to wait for. The reader of a failed stream may be gone. */
  get isDone(): boolean {
    return this.#end !== undefined && (this.bytes === 0 || 'error' in this.#end)
  }

  onChunk(frame: Frame): boolean {
    if (this.bytes + this.#unconfirmedBytes >= STREAM_WINDOW_BYTES) return false
    this.#add(frame)
    return true
  }

  onResponse(frame: Frame): void {
    if (frame.payload.length + frame.textBytes > 0) this.#add(frame)
    this.#start()
    this.#finish({})
  }

  onFailed(error: unknown): void {
    this.#call?.reject(error)
    this.#expiresAt = this.#all.context.environment.now() + MAX_UNREAD_MS
    this.#finish({ error })
  }

  whenEnded(listener: (end: StreamEnd) => void): void {
    if (this.#end === undefined) this.#onEnd = listener
    else listener(this.#end)
  }

  read(stream: Parts): Promise<IteratorResult<Reply>> {
    const part = this.#parts.shift()
    const end = this.#end
    this.idleTicks = 0
    this.#expiresAt = NEVER
    if (part !== undefined) {
      this.#count(-part.cost)
      this.#confirm(part.cost)
      return Promise.resolve({ done: false, value: part.reply })
    }
    if (end === undefined)
      return new Promise((resolve, reject) => this.#reads.push({ resolve, reject, stream }))
    return 'error' in end ? Promise.reject(end.error) : Promise.resolve(DONE)
  }

  /** The application wants no more parts. */
  close(): void {
    this.#finish({})
    this.request.abort(undefined)
    this.#clear()
  }

  discard(reason: 'full' | 'timeout', detail: string): void {
    this.request.fail(reason, detail)
    // A stream that has arrived completely must not look complete without its last parts.
    if (!this.isDone) this.#end = { error: new RequestFailed(this.request.call, reason, true, detail) }
    this.#clear()
  }

  tick(): void {
    this.idleTicks += 1
    if (this.#expiresAt !== NEVER && this.#all.context.environment.now() >= this.#expiresAt)
      this.discard(
        'timeout',
        'the caller did not begin to read the stream. To read it later, pass a longer timeout',
      )
  }

  #add(frame: Frame): void {
    const reply = replyOf(this.request.call.member, frame)
    const cost = CHUNK_COST_BYTES + frame.payload.length + frame.textBytes
    const read = this.#reads.shift()
    if (read !== undefined) {
      this.#confirm(cost)
      return read.resolve({ done: false, value: reply })
    }
    this.#all.makeRoom()
    if (this.#end !== undefined) return
    this.#parts.push({ reply, cost })
    this.#count(cost)
    this.#start()
  }

  #start(): void {
    if (this.#call === undefined) return
    const { environment } = this.#all.context
    const stream = new Parts(this)
    this.#expiresAt = Math.max(this.request.deadline, environment.now() + MAX_UNREAD_MS)
    if (!this.hasTimeout) this.request.call.timeout = NEVER
    this.request.onStreaming()
    environment.whenCollected?.(stream, closerOf(new WeakRef(this)))
    this.#call.resolve(stream)
    this.#call = undefined
  }

  #confirm(cost: number): void {
    this.#unconfirmedBytes += cost
    if (this.#unconfirmedBytes < CONFIRMED_BYTES || this.request.isCancelled) return
    const payload = Buffer.allocUnsafe(4)
    payload.writeUInt32BE(this.#unconfirmedBytes)
    this.#unconfirmedBytes = 0
    this.request.carrier?.send(FRAME.read, this.request.id, '', payload)
  }

  #finish(end: StreamEnd): void {
    if (this.#end !== undefined) return
    this.#end = end
    this.#count(0)
    for (const { resolve, reject } of this.#reads) {
      if ('error' in end) reject(end.error)
      else resolve(DONE)
    }
    this.#reads.clear()
    this.#onEnd?.(end)
  }

  #clear(): void {
    this.#parts.clear()
    this.#count(-this.bytes)
  }

  #count(bytes: number): void {
    this.bytes += bytes
    this.#all.context.memory.parts.bytes += bytes
    if (this.bytes === 0 && this.#end !== undefined) this.#all.open.delete(this)
  }
}

/** The reference is weak, since a reader can lead to its stream through the listeners of the caller's signal. */
function closerOf(reader: WeakRef<PartReader>): () => void {
  return () => reader.deref()?.close()
}

/** What the application holds. Its reader does not refer to it, so the garbage collector can report it as dropped. */
export class Parts implements ReplyStream {
  readonly from: string
  readonly #reader: PartReader

  constructor(reader: PartReader) {
    this.from = reader.request.call.member
    this.#reader = reader
  }

  /** Calls `listener` when the last part has arrived, or the stream has failed or was closed. */
  static whenEnded(stream: Parts, listener: (end: StreamEnd) => void): void {
    stream.#reader.whenEnded(listener)
  }

  next(): Promise<IteratorResult<Reply>> {
    return this.#reader.read(this)
  }

  async return(): Promise<IteratorResult<Reply>> {
    this.#reader.close()
    return DONE
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#reader.close()
  }
}
