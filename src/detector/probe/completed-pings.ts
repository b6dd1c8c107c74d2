/**
 * Pings of probes that were acknowledged in time, for `cluster.pings()`. In memberlist this is
 * `PingDelegate.NotifyPingComplete`. Nothing is kept while nothing reads them.
 *
 *     next --> pings after the last one that the reader has: answered at once
 *          '-> none yet: answered with the next ping
 *
 * A reader ends with `end`, or when it has not asked for a minute. At most 64 can read at a time.
 * The last 256 pings are kept, and a slower reader gets the number of those that it has missed.
 */
import type { CompletedPing } from '../../actors/commands.ts'
import { InvalidArgument } from '../../errors/errors.ts'
import { serializeError } from '../../errors/serialize.ts'
import type { DetectorContext } from '../context.ts'

const MAX_READERS = 64
const MAX_PINGS = 256
const READER_TIMEOUT_MS = 60_000

interface PingReader {
  /** Number of the last ping that it has. */
  last: number
  /** The command that waits for an answer. */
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

  /**
   * Answers the command with the pings that this reader has not had. A new reader gets
   * those from now on.
   */
  next(command: number, id: number): void {
    const known = this.#readers.get(id)
    if (known === undefined && this.#readers.size >= MAX_READERS) {
      const error = serializeError(new InvalidArgument(`pings: ${MAX_READERS} are read already`))
      return this.#context.environment.reply(command, { ok: false, error })
    }
    const reader = known ?? { last: this.#newest, command: undefined, askedAt: 0 }
    this.#readers.set(id, reader)
    // Each command is answered once, so an earlier one that still waits gets an empty answer.
    this.#answer(reader)
    reader.command = command
    reader.askedAt = this.#context.clock.now
    if (reader.last < this.#newest) this.#answer(reader)
  }

  /** Forgets this reader. The command that waits gets an empty answer. */
  end(id: number): void {
    const reader = this.#readers.get(id)
    if (reader === undefined) return
    this.#answer(reader)
    this.#readers.delete(id)
    if (this.#readers.size === 0) this.#pings = []
  }

  /** A ping was acknowledged. Name and payload are copied. */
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
