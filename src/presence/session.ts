/** What the owner keeps for one reader: at most two pages' worth of text, and one number per slot. */
import type { Subscriber } from '../links/types.ts'
import { FLAG, MAX_PAGE, PAGE_SEPARATOR } from './protocol.ts'

/** What a small page counts beyond its text, so that unacknowledged pages never fill a link's window. */
const PAGE_OVERHEAD_BYTES = 512

/** The slots of this process. An empty one has no text. */
export interface OwnSlots {
  /** The key and the value as JSON. */
  readonly texts: readonly (string | undefined)[]
  readonly sincesUs: readonly number[]
  readonly ordersUs: readonly number[]
  readonly sizes: readonly number[]
}

export class ReaderSession {
  readonly id = 1 + Math.floor(Math.random() * 2 ** 30)
  readonly reader: Subscriber
  silentTicks = 0
  readonly #own: OwnSlots
  readonly #readerSlots: number
  /** The slots before the cursor have been sent, so only their changes need tracking. */
  #cursor = 0
  readonly #changed = new Set<number>()
  #unacknowledged: { readonly number: number; readonly text: string; readonly bytes: number }[] = []
  #unacknowledgedBytes = 0
  #lastNumber = 0
  #flags = 0

  constructor(reader: Subscriber, own: OwnSlots, readerSlots: number) {
    this.reader = reader
    this.#own = own
    this.#readerSlots = readerSlots
  }

  /** A reader that was asked to poll gets fewer and fuller pages, at its own pace. */
  get needsPage(): boolean {
    return (this.#flags & FLAG.poll) === 0 && (this.#lastNumber === 0 || this.#hasBacklog)
  }

  /** Whether the reader has acknowledged the current content of all slots. */
  get isSettled(): boolean {
    return this.#unacknowledged.length === 0 && !this.#hasBacklog
  }

  touch(slot: number): void {
    if (slot < this.#cursor) this.#changed.add(slot)
  }

  acknowledge(received: number): void {
    this.silentTicks = 0
    this.#unacknowledged = this.#unacknowledged.filter(({ number }) => number > received)
    this.#unacknowledgedBytes = this.#unacknowledged.reduce((sum, { bytes }) => sum + bytes, 0)
    if (this.#unacknowledged.length === 0) this.#flags &= ~FLAG.poll
  }

  unacknowledged(): string {
    return this.#unacknowledged.map(({ text }) => text).join(PAGE_SEPARATOR)
  }

  nextPage(): string {
    const { texts, sincesUs, ordersUs, sizes } = this.#own
    const changed = this.#changed.values()
    const leads: number[] = []
    let [body, slots, bytes, previousUs] = ['', 0, PAGE_OVERHEAD_BYTES, 0]
    for (; this.#hasBacklog && slots < MAX_PAGE.slots && bytes < MAX_PAGE.bytes; slots++) {
      // Changes and unsent slots take turns, so that neither starves the other.
      const isChange = this.#changed.size > 0 && (slots % 2 === 0 || this.#cursor === this.#end)
      const slot: number = isChange ? (changed.next().value ?? 0) : this.#cursor++
      this.#changed.delete(slot)
      const text = texts[slot]
      const start = text === undefined ? `\n${slot}` : `\n[${slot},${ordersUs[slot] - previousUs},`
      body += text === undefined ? start : `${start}${text}]`
      bytes += start.length + (text === undefined ? 0 : sizes[slot])
      leads.push(text === undefined ? 0 : ordersUs[slot] - sincesUs[slot])
      if (text !== undefined) previousUs = ordersUs[slot]
    }
    const leadsText = leads.some((lead) => lead > 0) ? `,[${leads}]` : ''
    bytes += leadsText.length
    this.#unacknowledgedBytes += bytes
    if (this.#cursor === this.#end) this.#flags |= FLAG.loaded
    if (this.#hasBacklog || this.#unacknowledgedBytes >= MAX_PAGE.bytes) this.#flags |= FLAG.poll
    const number = ++this.#lastNumber
    const text = `[${this.id},${number},${this.#flags}${leadsText}]${body}`
    this.#unacknowledged.push({ number, text, bytes })
    return text
  }

  get #end(): number {
    return Math.max(this.#own.texts.length, this.#readerSlots)
  }

  get #hasBacklog(): boolean {
    return this.#changed.size > 0 || this.#cursor < this.#end
  }
}
