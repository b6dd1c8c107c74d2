/** The entries of this process, and the sessions of their readers. */
import { INTERNALS } from '../cluster/internals.ts'
import { InvalidArgument, InvalidPayload } from '../errors/errors.ts'
import { MessageTooLarge, PresenceFull } from '../errors/links.ts'
import type { Subscriber } from '../links/types.ts'
import { issuesText } from '../typed/standard-schema.ts'
import { idOf, type PresenceContext } from './context.ts'
import { MAX_ENTRIES, MAX_ENTRY_BYTES, MAX_TOTAL_BYTES, type Poll } from './protocol.ts'
import { type OwnSlots, ReaderSession } from './session.ts'
import type { PresenceEntry, PresenceHandle } from './types.ts'
import { accept, jsonOf } from './values.ts'

/** The pause between pages grows with the readers, so that a process gets at most 500 pages a second. */
const PAUSE_MS = { min: 20, perReader: 2 } as const
/** Further readers are refused, and report this member as `unreachable`. */
const MAX_READERS = 1_024
/** A reader that has been silent for a minute is forgotten, and loads all entries if it returns. */
const MAX_SILENT_TICKS = 12

export class Owner implements OwnSlots {
  readonly texts: (string | undefined)[] = []
  readonly sincesUs: number[] = []
  readonly ordersUs: number[] = []
  readonly sizes: number[] = []
  readonly #rows: (PresenceEntry | undefined)[] = []
  readonly #free: number[] = []
  readonly #sessions = new Map<string, ReaderSession>()
  readonly #context: PresenceContext
  readonly #self: Subscriber
  #bytes = 0
  #flushedAt = Number.NEGATIVE_INFINITY
  #willFlush = false

  constructor(context: PresenceContext) {
    this.#context = context
    this.#self = { name: context.cluster.localMember().name, process: context.cluster.processId }
  }

  get size(): number {
    return this.texts.length - this.#free.length
  }

  add(key: string, value: unknown): PresenceHandle {
    if (typeof key !== 'string') throw new InvalidArgument('add: the key must be a string')
    if (this.size >= MAX_ENTRIES) throw new PresenceFull('add', MAX_ENTRIES, 'entries')
    const encoded = this.#encode('add', key, value, 0)
    const slot = this.#free.pop() ?? this.texts.length
    const { sinceUs, orderUs } = this.#context.entries.nextTimes()
    this.sincesUs[slot] = sinceUs
    this.ordersUs[slot] = orderUs
    this.#write(slot, encoded)
    return new Handle(this, slot)
  }

  update(slot: number, value: unknown): void {
    const row = this.#rows[slot]
    if (row === undefined) return
    const encoded = this.#encode('update', row.key, value, this.sizes[slot])
    if (encoded.text !== this.texts[slot]) this.#write(slot, encoded)
  }

  remove(slot: number): void {
    if (this.#rows[slot] === undefined) return
    this.#free.push(slot)
    this.#write(slot, undefined)
  }

  /** Returns the pages that the reader lacks. */
  poll(reader: Subscriber, { session: id, received, slots }: Poll): string {
    let session = this.sessionOf(reader)
    if (session === undefined && this.#sessions.size >= MAX_READERS)
      throw new PresenceFull('presence', MAX_READERS, 'readers')
    if (session?.id === id) session.acknowledge(received)
    else {
      session = new ReaderSession(reader, this, slots)
      this.#sessions.set(idOf(reader), session)
    }
    if (session.needsPage) this.#nextPage(session)
    return session.unacknowledged()
  }

  sessionOf(reader: Subscriber): ReaderSession | undefined {
    return this.#sessions.get(idOf(reader))
  }

  forget(reader: Subscriber): void {
    this.#sessions.delete(idOf(reader))
  }

  tick(): void {
    for (const session of this.#sessions.values())
      if (++session.silentTicks > MAX_SILENT_TICKS) this.forget(session.reader)
  }

  close(): void {
    this.#sessions.clear()
    for (const column of [this.texts, this.sincesUs, this.ordersUs, this.sizes, this.#rows, this.#free])
      column.length = 0
  }

  /** This process reads the same parsed copy as all others. */
  #encode(call: string, key: string, given: unknown, replacedBytes: number): Encoded {
    const json = jsonOf(call, given)
    // A template would keep its parts as well.
    const text = [JSON.stringify(key), json].join()
    const bytes = Buffer.byteLength(text)
    if (bytes > MAX_ENTRY_BYTES) throw new MessageTooLarge(call, bytes, MAX_ENTRY_BYTES)
    if (this.#bytes - replacedBytes + bytes > MAX_TOTAL_BYTES)
      throw new PresenceFull(call, MAX_TOTAL_BYTES, 'bytes')
    const result = accept(this.#context.schema, JSON.parse(json))
    if (result.issues === undefined) return { key, value: result.value, text, bytes }
    throw new InvalidPayload(`${call}: the value`, result.issues, issuesText(result.issues))
  }

  #write(slot: number, encoded: Encoded | undefined): void {
    const { entries } = this.#context
    const times = { sinceUs: this.sincesUs[slot], orderUs: this.ordersUs[slot] }
    entries.remove(this.#rows[slot])
    this.#rows[slot] = encoded && entries.add(this.#self, encoded.key, encoded.value, times)
    this.texts[slot] = encoded?.text
    this.#bytes += (encoded?.bytes ?? 0) - (this.sizes[slot] ?? 0)
    this.sizes[slot] = encoded?.bytes ?? 0
    for (const session of this.#sessions.values()) session.touch(slot)
    if (!this.#willFlush && this.#sessions.size > 0) this.#flushSoon()
    this.#context.emit()
  }

  #flushSoon(): void {
    const pause = Math.max(PAUSE_MS.min, PAUSE_MS.perReader * this.#sessions.size)
    const wait = Math.min(pause, Math.floor(this.#flushedAt + pause - performance.now()))
    this.#willFlush = true
    this.#context.cluster[INTERNALS].inContext(() =>
      wait > 0 ? setTimeout(this.#flush, wait) : setImmediate(this.#flush),
    )
  }

  readonly #flush = (): void => {
    const { cluster, topic } = this.#context
    this.#willFlush = false
    this.#flushedAt = performance.now()
    // The others drop the entries of a member that leaves, and further messages would delay its drain.
    if (cluster.state !== 'alive') return
    for (const session of this.#sessions.values())
      if (session.needsPage) cluster.publish(topic, this.#nextPage(session), session.reader).catch(ignore)
  }

  #nextPage(session: ReaderSession): string {
    this.#context.count('pages.sent')
    return session.nextPage()
  }
}

interface Encoded {
  readonly key: string
  readonly value: unknown
  readonly text: string
  readonly bytes: number
}

/** Its functions are made on demand, since two closures would take more memory than the entry. */
class Handle implements PresenceHandle {
  /** Undefined after the removal, since the slot is reused. */
  #owner: Owner | undefined
  readonly #slot: number
  #remove: (() => void) | undefined

  constructor(owner: Owner, slot: number) {
    this.#owner = owner
    this.#slot = slot
  }

  get update(): (value: unknown) => void {
    return (value) => this.#owner?.update(this.#slot, value)
  }

  get remove(): () => void {
    this.#remove ??= () => {
      const owner = this.#owner
      this.#owner = undefined
      owner?.remove(this.#slot)
    }
    return this.#remove
  }
}

/** The next poll repeats a page that was not sent. */
function ignore(): void {}
