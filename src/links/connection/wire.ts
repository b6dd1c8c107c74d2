/** The byte stream under a link. */
import type { LinkStreams } from '../context.ts'

/** Pieces that are smaller on average are faster to join than to write one by one. */
const MIN_PIECE_BYTES = 4_096

export interface Wire {
  /** Returns true if neither these pieces nor earlier ones are still in use. */
  write(pieces: readonly Uint8Array[], length: number): boolean
  destroy(): void
}

export function wireOf(streams: LinkStreams, id: number, onDestroy: () => void): Wire {
  return {
    write: (pieces, length) => {
      const isLarge = length > pieces.length * MIN_PIECE_BYTES
      if (streams.writev !== undefined)
        return streams.writev(id, isLarge ? pieces : [Buffer.concat(pieces, length)])
      streams.write(id, Buffer.concat(pieces, length))
      return true
    },
    destroy: () => {
      onDestroy()
      streams.destroy(id)
    },
  }
}
