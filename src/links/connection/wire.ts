/** The byte stream under a link. */
import type { LinkStreams } from '../context.ts'

/** Pieces that are smaller on average are faster to join than to write one by one. */
const MIN_PIECE_BYTES = 4_096
const JOIN_BUFFER_BYTES = 64 * 1024

/** Small pieces are joined here. The kernel usually takes them at once, and the next write can use it again. */
let joinBuffer: Buffer | undefined

export interface Wire {
  /** Returns true if neither these pieces nor earlier ones are still in use. */
  write(pieces: readonly Uint8Array[], length: number): boolean
  destroy(): void
}

export function wireOf(streams: LinkStreams, id: number, onDestroy: () => void): Wire {
  /** Whether the socket has unsent data. Each further write would then keep a whole join buffer. */
  let hasBacklog = false
  return {
    write: (pieces, length) => {
      if (streams.writev === undefined) {
        streams.write(id, Buffer.concat(pieces, length))
        return true
      }
      if (pieces.length === 1 || length > pieces.length * MIN_PIECE_BYTES)
        hasBacklog = !streams.writev(id, pieces)
      else if (hasBacklog || length > JOIN_BUFFER_BYTES)
        hasBacklog = !streams.writev(id, [Buffer.concat(pieces, length)])
      else {
        hasBacklog = !streams.writev(id, [join(pieces)])
        if (hasBacklog) joinBuffer = undefined
      }
      return !hasBacklog
    },
    destroy: () => {
      onDestroy()
      streams.destroy(id)
    },
  }
}

function join(pieces: readonly Uint8Array[]): Buffer {
  joinBuffer ??= Buffer.allocUnsafeSlow(JOIN_BUFFER_BYTES)
  let length = 0
  for (const piece of pieces) {
    joinBuffer.set(piece, length)
    length += piece.length
  }
  return joinBuffer.subarray(0, length)
}
