/** The numbered messages of the service's rooms, and what a subscriber can tell from them. */
import { type Behavior, type Post, ROOMS } from './contract.ts'
import type { Tally } from './tally.ts'

const BEHAVIORS: readonly Behavior[] = ['quick', 'slow', 'throw']
/** Sequence number, length, room and behavior. */
const HEADER_BYTES = 11

/** The rest of the payload follows from the header, so a subscriber can verify every byte. */
export function encodePost({ room, bytes, behavior }: Post, sequence: number): Buffer {
  const payload = Buffer.alloc(HEADER_BYTES + bytes, `${room}/${sequence};`)
  payload.writeUInt32BE(sequence, 0)
  payload.writeUInt32BE(bytes, 4)
  payload.writeUInt16BE(room, 8)
  payload[10] = BEHAVIORS.indexOf(behavior)
  return payload
}

/** Returns undefined unless the payload is an intact post of this room. */
export function decodePost(payload: Uint8Array, room: number): (Post & { sequence: number }) | undefined {
  if (payload.length < HEADER_BYTES) return undefined
  const view = Buffer.from(payload.buffer, payload.byteOffset, payload.length)
  const sequence = view.readUInt32BE(0)
  const post = { room, bytes: view.length - HEADER_BYTES, behavior: BEHAVIORS[view[10]], sequence }
  return encodePost(post, sequence).equals(view) ? post : undefined
}

/** What one subscriber has received from one publisher. */
export class Stream {
  readonly #source: string
  readonly #tally: Tally
  readonly #last = new Uint32Array(ROOMS)
  /** Whether `messages-lost` came since the last message of a room. */
  readonly #isExcused = new Uint8Array(ROOMS)

  constructor(source: string, tally: Tally) {
    this.#source = source
    this.#tally = tally
  }

  lost(): void {
    this.#isExcused.fill(1)
  }

  receive(room: number, sequence: number): void {
    const last = this.#last[room]
    const describe = () => `${sequence} after ${last} from ${this.#source} in room ${room}`
    this.#tally.observe('order', sequence > last, describe)
    this.#tally.observe('loss', sequence <= last + 1 || this.#isExcused[room] === 1, describe)
    this.#last[room] = sequence
    this.#isExcused[room] = 0
  }

  /** The number of rooms whose last message has neither arrived nor been reported as lost. */
  missing(published: Uint32Array): number {
    return published.filter((last, room) => this.#last[room] < last && this.#isExcused[room] === 0).length
  }
}
