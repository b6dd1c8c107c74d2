/**
 * Writes to a TLS socket from buffers that it reuses, one at a time. Node.js would join all waiting writes in
 * new memory, and keep large frames until a garbage collection. Both cost more than the encryption.
 */
import type { Socket } from 'node:net'
import { MAX_UNREAD_LINK_BYTES } from '../../src/mail/link-window.ts'
import { Fifo } from '../../src/util/fifo.ts'

const CHUNK_BYTES = 128 * 1024
/** Enough for the window of one link. Further buffers are left to the garbage collector. */
const MAX_SPARE_CHUNKS = 10

const spareChunks: ArrayBufferLike[] = []

/** A small write gets a buffer of its own size, since many links may write in one turn. */
function allocate(bytes: number): Buffer {
  if (bytes < CHUNK_BYTES / 2) return Buffer.allocUnsafe(bytes)
  return Buffer.from(spareChunks.pop() ?? new ArrayBuffer(CHUNK_BYTES), 0, Math.min(bytes, CHUNK_BYTES))
}

export class TlsWriter {
  readonly #socket: Socket
  /** The first is being written. Beyond `MAX_UNREAD_LINK_BYTES`, the socket is closed. */
  readonly #chunks = new Fifo<Buffer>()
  #queuedBytes = 0

  constructor(socket: Socket) {
    this.#socket = socket
  }

  /**
   * TLS passes only the first write of a turn to the kernel at once, and the others at the end of the turn.
   * The last frames of a link, such as its goodbye, would be lost if its socket closed before that.
   */
  get hasBacklog(): boolean {
    return this.#queuedBytes > 0
  }

  /** Copies the pieces. */
  write(pieces: readonly Uint8Array[]): void {
    if (this.#queuedBytes > MAX_UNREAD_LINK_BYTES)
      return void this.#socket.destroy(new Error('the peer does not read'))
    const wasIdle = !this.hasBacklog
    let leftBytes = 0
    for (const { length } of pieces) leftBytes += length
    this.#queuedBytes += leftBytes
    for (let index = 0, offset = 0; leftBytes > 0; ) {
      const chunk = allocate(leftBytes)
      for (let filled = 0; filled < chunk.length; ) {
        const piece = pieces[index]
        const length = Math.min(piece.length - offset, chunk.length - filled)
        chunk.set(length === piece.length ? piece : piece.subarray(offset, offset + length), filled)
        filled += length
        offset += length
        if (offset < piece.length) continue
        index += 1
        offset = 0
      }
      leftBytes -= chunk.length
      this.#chunks.push(chunk)
    }
    if (wasIdle) this.#writeFirst()
  }

  #writeFirst(): void {
    const chunk = this.#chunks.first
    if (chunk !== undefined) this.#socket.write(chunk, this.#onWritten)
  }

  readonly #onWritten = (error?: Error | null): void => {
    const chunk = this.#chunks.shift()
    if (error || chunk === undefined || this.#socket.destroyed) return
    this.#queuedBytes -= chunk.length
    if (chunk.length >= CHUNK_BYTES / 2 && spareChunks.length < MAX_SPARE_CHUNKS)
      spareChunks.push(chunk.buffer)
    this.#writeFirst()
  }
}
