/**
 * Buffers successful probes for `cluster.pings()`, like memberlist's
 * `PingDelegate.NotifyPingComplete`. Nothing is stored while there is no reader.
 *
 *     next --> pings that the reader has not seen: returned immediately
 *          '-> none yet: returned with the next ping
 *
 * A reader is removed by `end`, or after a minute without a request. There are at most 64 readers.
 * The last 256 pings are kept, and a slower reader is told how many it missed.
 */

import { InvalidArgument } from '../../errors/errors.ts'
import { serializeError } from '../../errors/serialize.ts'
import type { CompletedPing } from '../../mail/commands.ts'
import type { DetectorContext } from '../context.ts'

const MAX_READERS = 64
const MAX_PINGS = 256
const READER_TIMEOUT_MS = 60_000

interface PingReader {
  /** The number of the last ping that it received. */
  last: number
  /** The pending command. */
  command: number | undefined
  askedAt: number
}

export class CompletedPings {
  readonly #context: DetectorContext
  readonly #readers = new Map<number, PingReader>()
  #pings: CompletedPing[] = []
  /** Number of the newest ping. */
  #newest = 0

  constructor(context: DetectorContext) {
    this.#context = context
  }

  /** Replies with the pings that this reader has not seen. A new reader starts at the present. */
  next(command: number, id: number): void {
    const known = this.#readers.get(id)
    if (known === undefined && this.#readers.size >= MAX_READERS) {
      const error = serializeError(new InvalidArgument(`pings: ${MAX_READERS} iterators are already open`))
      return this.#context.environment.reply(command, { ok: false, error })
    }
    const reader = known ?? { last: this.#newest, command: undefined, askedAt: 0 }
    this.#readers.set(id, reader)
    // Every command gets exactly one reply, so an earlier pending one gets an empty batch.
    this.#answer(reader)
    reader.command = command
    reader.askedAt = this.#context.clock.now
    if (reader.last < this.#newest) this.#answer(reader)
  }

  /** Removes this reader. Its pending command gets an empty batch. */
  end(id: number): void {
    const reader = this.#readers.get(id)
    if (reader === undefined) return
    this.#answer(reader)
    this.#readers.delete(id)
    if (this.#readers.size === 0) this.#pings = []
  }

  /** Records an acknowledged ping. Name and payload are copied. */
  add(name: Uint8Array, rtt: number, payload: Uint8Array | null): void {
    if (this.#readers.size === 0) return
    this.#newest += 1
    this.#pings.push({ name: name.slice(), rtt, payload: payload?.slice() ?? null })
    if (this.#pings.length > MAX_PINGS) this.#pings.shift()
    for (const [id, reader] of this.#readers) {
      if (reader.command !== undefined) this.#answer(reader)
      else if (this.#context.clock.now - reader.askedAt > READER_TIMEOUT_MS) this.end(id)
    }
  }

  #answer(reader: PingReader): void {
    if (reader.command === undefined) return
    const unread = this.#newest - reader.last
    const pings = unread === 0 ? [] : this.#pings.slice(-unread)
    const value = { pings, missed: unread - pings.length }
    this.#context.environment.reply<'next-pings'>(reader.command, { ok: true, value, after: 0 })
    reader.last = this.#newest
    reader.command = undefined
  }
}
