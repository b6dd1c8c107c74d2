/**
 * A bounded queue of records for a client that may read slowly. Each stream and monitor has one.
 * When it is full, the oldest records are dropped: the client receives their count once it reads
 * again, and the first drop is logged.
 */

/** The connection of a client. */
export interface ClientSocket {
  /** `ip:port` of the client, for the log. */
  readonly peer: string
  /** Whether it came through a socket file or a named pipe, which only the user of this process can open. */
  readonly isPrivate?: boolean
  write(bytes: Uint8Array): void
  /** Bytes that were written and not yet sent. */
  waiting(): number
  /** Stops reading until `resume`. */
  pause(): void
  resume(): void
  /** Closes the connection after everything is sent. */
  close(): void
}

/** Serf has the same limit. */
const MAX_QUEUED_RECORDS = 512
/** With more unsent bytes than this, nothing is written. */
export const MAX_UNREAD_BYTES = 256 * 1024

export class PushQueue<Item> {
  readonly #link: ClientSocket
  readonly #encode: (item: Item) => Uint8Array
  readonly #lost: (count: number) => Uint8Array
  readonly #onDrop: () => void
  #items: Item[] = []
  #dropped = 0

  /**
   * `lost` encodes the number of dropped records. `onDrop` is called for the first one since
   * the client has read.
   */
  constructor(
    link: ClientSocket,
    encode: (item: Item) => Uint8Array,
    lost: (count: number) => Uint8Array,
    onDrop: () => void,
  ) {
    this.#link = link
    this.#encode = encode
    this.#lost = lost
    this.#onDrop = onDrop
  }

  push(item: Item): void {
    this.#items.push(item)
    if (this.#items.length > MAX_QUEUED_RECORDS) {
      this.#items.shift()
      this.#dropped += 1
      if (this.#dropped === 1) this.#onDrop()
    }
    this.drain()
  }

  /** Writes as many records as the client has room for. */
  drain(): void {
    while (this.#items.length > 0 && this.#link.waiting() < MAX_UNREAD_BYTES) {
      if (this.#dropped > 0) this.#link.write(this.#lost(this.#dropped))
      this.#dropped = 0
      const item = this.#items.shift()
      if (item !== undefined) this.#link.write(this.#encode(item))
    }
  }
}
