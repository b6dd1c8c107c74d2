/**
 * CPU time that all members of a simulation share, as on a host with too many of them. The turns of
 * their actors wait in one queue, and each datagram and connection delays the turns behind it. So
 * timers run late, acks wait in sockets, and full sockets drop datagrams.
 */
import type { Counters } from '../util/counters.ts'
import type { Schedule } from './schedule.ts'

/**
 * Milliseconds that one core needs, for the sender and again for the receiver. They are fitted to
 * formations of 300 members with real sockets, and include the handling of the messages.
 */
const DATAGRAM_MS = 0.07
const CONNECTION_MS = 0.3
const BYTE_MS = 0.000_1

/** The fields of mail that have a price. */
export interface PricedMail {
  type: string
  bytes?: Uint8Array
}

export class SharedCpu {
  readonly #schedule: Schedule
  readonly #network: Counters<string>
  readonly #turns: (() => readonly PricedMail[])[] = []
  /** Milliseconds of one core that all turns have used. */
  usedMs = 0
  /** May be a fraction. */
  cores = Number.POSITIVE_INFINITY

  /** `network` has the counters of the network. */
  constructor(schedule: Schedule, network: Counters<string>) {
    this.#schedule = schedule
    this.#network = network
  }

  /** Runs a turn after those that already wait. The turn returns the mail that it has handled. */
  enqueue(turn: () => readonly PricedMail[]): void {
    if (this.#turns.push(turn) === 1) this.#schedule.at(this.#schedule.now, () => this.#runFirst())
  }

  /** A turn stays in the queue until its time is used up. */
  #runFirst(): void {
    const before = this.#sendingMs
    const received = this.#turns[0]()
    const usedMs = received.reduce((sum, mail) => sum + priceOf(mail), this.#sendingMs - before)
    this.usedMs += usedMs
    this.#schedule.at(this.#schedule.now + usedMs / this.cores, () => {
      this.#turns.shift()
      if (this.#turns.length > 0) this.#runFirst()
    })
  }

  /** The price of everything that was sent so far. */
  get #sendingMs(): number {
    const network = this.#network
    const bytes = network.get('bytes') + network.get('stream-bytes')
    return network.get('sent') * DATAGRAM_MS + network.get('dialled') * CONNECTION_MS + bytes * BYTE_MS
  }
}

function priceOf({ type, bytes }: PricedMail): number {
  if (type === 'stream-accepted') return CONNECTION_MS
  const bytesMs = (bytes?.length ?? 0) * BYTE_MS
  if (type === 'packet') return DATAGRAM_MS + bytesMs
  return type === 'stream-data' ? bytesMs : 0
}
