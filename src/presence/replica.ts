/** This process's copy of the entries of one other process. */
import { isDeepStrictEqual } from 'node:util'
import { RequestFailed } from '../errors/links.ts'
import type { Subscriber } from '../links/types.ts'
import type { Payload } from '../mail/payload.ts'
import { backoffDelay } from '../util/backoff.ts'
import type { PresenceContext } from './context.ts'
import {
  type Content,
  FLAG,
  MAX_PAGE,
  MAX_TOTAL_BYTES,
  type Page,
  readPages,
  TICK_MS,
  writePoll,
} from './protocol.ts'
import type { InvalidEntry, PresenceEntry } from './types.ts'
import { accept } from './values.ts'

/** The entries of a process that has not responded for 30 s are hidden. */
const MAX_SILENT_TICKS = 6
const POLL_TIMEOUT_MS = MAX_SILENT_TICKS * TICK_MS
const RETRY_MS = { min: 25, max: 2_000 } as const
/** Entries beyond it are hidden. A copy mixes older and newer entries, so it may exceed the owner's limit. */
const MAX_REPLICA_BYTES = 2 * MAX_TOTAL_BYTES

export interface ReplicaEvents {
  /** A poll has succeeded while entries were missing. */
  progress(): void
  /** It is unlisted, and has no entries left. */
  ended(): void
}

export class Replica {
  readonly owner: Subscriber
  /** Whether it has all entries, and the last poll has succeeded. */
  isCurrent = false
  #isListed = true
  readonly #context: PresenceContext
  readonly #events: ReplicaEvents
  readonly #rows: (PresenceEntry | undefined)[] = []
  #sizes = new Uint16Array(0)
  #bytes = 0
  #session = 0
  #received = 0
  #flags = 0
  #silentTicks = 0
  #failures = 0
  #mustPoll = false
  #mustHide = false
  #isWorking = false
  #poll: AbortController | undefined

  constructor(context: PresenceContext, owner: Subscriber, events: ReplicaEvents) {
    this.#context = context
    this.owner = owner
    this.#events = events
  }

  get isListed(): boolean {
    return this.#isListed
  }

  /** The ID of its session at the owner, or 0. */
  get session(): number {
    return this.#session
  }

  setListed(isListed: boolean): void {
    if (isListed === this.#isListed) return
    this.#isListed = isListed
    this.#silentTicks = 0
    if (!isListed) this.#hide()
    this.poll()
  }

  poll(): void {
    this.#mustPoll = true
    if (!this.#isWorking) void this.#work()
  }

  /** The owner has published a page. */
  receive(message: Payload): void {
    for (const page of this.#read(message) ?? []) if (!this.#apply(page)) this.poll()
  }

  tick(): void {
    if (++this.#silentTicks === MAX_SILENT_TICKS) {
      this.#context.count('timeouts')
      this.#hide()
    }
    if (this.#silentTicks > 1) this.isCurrent = false
  }

  /** A heartbeat has shown that a poll would return nothing. */
  confirm(): void {
    this.#silentTicks = 0
  }

  close(): void {
    this.#poll?.abort()
  }

  #hide(): void {
    this.#mustHide = true
    this.#session = 0
    this.isCurrent = false
    this.#poll?.abort()
  }

  /** Polls and removals take turns, so that pages never meet a copy that is partly removed. */
  async #work(): Promise<void> {
    this.#isWorking = true
    while (!this.#context.isClosed) {
      if (this.#mustHide) await this.#removeAll()
      else if (this.#mustPoll && this.#isListed) await this.#pollOnce()
      else break
    }
    this.#isWorking = false
    if (!this.#isListed) this.#events.ended()
  }

  async #pollOnce(): Promise<void> {
    const { cluster, topic } = this.#context
    const slots = this.#rows.length
    const poll = writePoll({ session: this.#session, received: this.#received, slots })
    this.#mustPoll = false
    this.#poll = new AbortController()
    const { signal } = this.#poll
    let reply: Payload
    try {
      reply = await cluster.request(this.owner, topic, poll, { timeout: POLL_TIMEOUT_MS, signal })
    } catch (error) {
      return signal.aborted ? undefined : this.#onFailure(error)
    }
    await this.#context.turn()
    if (signal.aborted) return
    const pages = this.#read(reply)
    const first = pages?.at(0)
    if (first?.number === 1 && first.session !== this.#session) {
      // Late pages of the old session have filled slots that the new one would not overwrite.
      if (this.#rows.length > slots) {
        this.#session = 0
        return this.poll()
      }
      this.#session = first.session
      this.#received = 0
      this.#context.count('loads')
    }
    const wasCurrent = this.isCurrent
    const isValid =
      this.#session !== 0 && pages?.every((page) => signal.aborted || this.#apply(page)) === true
    if (signal.aborted) return
    this.isCurrent = isValid && (this.#flags & FLAG.loaded) !== 0
    if (!isValid) return
    this.#silentTicks = this.#failures = 0
    if (!wasCurrent) this.#events.progress()
  }

  #onFailure(error: unknown): void {
    this.isCurrent = false
    // Any other error means that the cluster is shut down.
    if (!(error instanceof RequestFailed)) return
    if (error.reason === 'not-alive' || error.reason === 'no-subscriber') this.#hide()
    const delay = backoffDelay(this.#failures++, RETRY_MS.min, RETRY_MS.max)
    // From then on, the ticks are the retries.
    if (delay < RETRY_MS.max) setTimeout(() => this.poll(), delay).unref()
  }

  #read(payload: Payload): Page[] | undefined {
    try {
      return readPages(payload.text())
    } catch {
      this.#context.dropped('malformed')
      return undefined
    }
  }

  /** Returns false if an earlier page is missing. */
  #apply({ session, number, flags, slots }: Page): boolean {
    if (session !== this.#session || session === 0 || number > this.#received + 1) return false
    if (number <= this.#received) return true
    const invalid: InvalidEntry[] = []
    this.#received = number
    this.#flags = flags
    for (const [slot, content] of slots) this.#write(slot, content, invalid)
    this.#context.count('pages.received')
    if (flags & FLAG.poll) this.poll()
    this.#context.emit(invalid)
    return true
  }

  #write(slot: number, content: Content | undefined, invalid: InvalidEntry[]): void {
    if (content === undefined) return this.#clear(slot)
    const { entries, schema } = this.#context
    const { key, bytes } = content
    const result = accept(schema, content.value)
    const old = this.#rows[slot]
    const isSameEntry = old?.key === key && entries.hasTimes(old, content)
    if (isSameEntry && result.issues === undefined && isDeepStrictEqual(old.value, result.value)) return
    this.#clear(slot)
    if (result.issues !== undefined) {
      invalid.push({ key, ...this.owner, issues: result.issues })
      return this.#context.dropped('invalid')
    }
    if (this.#bytes + bytes > MAX_REPLICA_BYTES) return this.#context.dropped('full')
    this.#rows[slot] = entries.add(this.owner, key, result.value, content)
    if (slot >= this.#sizes.length) this.#growSizes(2 * (slot + 1))
    this.#sizes[slot] = bytes
    this.#bytes += bytes
  }

  #growSizes(length: number): void {
    const sizes = new Uint16Array(length)
    sizes.set(this.#sizes)
    this.#sizes = sizes
  }

  #clear(slot: number): void {
    if (this.#rows[slot] === undefined) return
    this.#context.entries.remove(this.#rows[slot])
    this.#rows[slot] = undefined
    this.#bytes -= this.#sizes[slot]
  }

  async #removeAll(): Promise<void> {
    while (this.#rows.length > 0) {
      await this.#context.turn()
      if (this.#context.isClosed) return
      const rest = Math.max(0, this.#rows.length - MAX_PAGE.slots)
      for (let slot = rest; slot < this.#rows.length; slot++) this.#clear(slot)
      this.#rows.length = rest
      this.#context.emit()
    }
    this.#mustHide = false
  }
}
