/**
 * Keeps the facade's mirror current while listeners are slow. Member records bypass the queued
 * events, so `members()` stays accurate. The facade confirms each update once it is applied, and
 * only a few may be unconfirmed. While the main thread is blocked, the newest record of each member
 * is queued here.
 */

import { appendRecord, EventReader } from '../../mail/event-records.ts'
import type { MirrorUpdate } from '../../mail/mail.ts'
import { ByteBuffer } from '../../util/byte-buffer.ts'
import { copy } from '../../util/bytes.ts'

/** Updates that the facade has not confirmed yet. */
const MAX_IN_FLIGHT = 8

export class MirrorUpdates {
  readonly #deliver: (update: MirrorUpdate) => void
  /** The newest queued record of each member, by row. */
  readonly #waiting = new Map<number, Uint8Array>()
  /** Number of the last event that was added, and of the last one that was sent. */
  #through = 0
  #sentThrough = 0
  /** Number of the last update that was sent, and of the last one that was confirmed. */
  #sent = 0
  #applied = 0
  #isSyncDue = false

  constructor(deliver: (update: MirrorUpdate) => void) {
    this.#deliver = deliver
  }

  /** Whether all records have been sent. */
  get isEmpty(): boolean {
    return this.#waiting.size === 0
  }

  /**
   * Adds packed events that are queued for the application. `through` is the number of the last
   * one.
   */
  add(bytes: Uint8Array, through: number): void {
    this.#through = through
    const hasCredit = this.#hasCredit
    // Shared memory has only member records, and both threads read it in place.
    if (hasCredit && bytes.buffer instanceof SharedArrayBuffer) return this.#send(bytes)
    const byteBuffer = new ByteBuffer()
    for (const reader = new EventReader(bytes); !reader.atEnd; reader.next()) {
      if (!reader.isMember) continue
      if (hasCredit) appendCurrent(byteBuffer, reader)
      else this.#waiting.set(reader.row, reader.record)
    }
    if (hasCredit) this.#send(byteBuffer.take())
  }

  /** The facade has applied the updates up to this number. */
  acknowledge(seq: number): void {
    this.#applied = Math.max(this.#applied, Math.min(seq, this.#sent))
    if (this.#hasCredit && (this.#isSyncDue || this.#through > this.#sentThrough)) this.#send(this.takeAll())
  }

  get applied(): number {
    return this.#applied
  }

  /** Sends an update even if it is empty. Once the returned number is applied, so is all that came before. */
  sync(through: number): number {
    const seq = this.#sent + 1
    this.#through = through
    if (this.#hasCredit) this.#send(this.takeAll())
    else this.#isSyncDue = true
    return seq
  }

  /** Takes the queued records, to send them together with events. */
  takeAll(): Uint8Array {
    const byteBuffer = new ByteBuffer()
    for (const record of this.#waiting.values()) appendRecord(byteBuffer, record)
    this.#waiting.clear()
    this.#sentThrough = this.#through
    return byteBuffer.take()
  }

  /** Whether an update may be sent now. */
  get #hasCredit(): boolean {
    return this.#sent - this.#applied < MAX_IN_FLIGHT
  }

  #send(bytes: Uint8Array): void {
    this.#sent += 1
    this.#isSyncDue = false
    this.#sentThrough = this.#through
    this.#deliver({ type: 'mirror', seq: this.#sent, through: this.#through, bytes })
  }
}

function appendCurrent(byteBuffer: ByteBuffer, { bytes, at, length }: EventReader): void {
  const to = byteBuffer.reserve(length)
  copy(byteBuffer.bytes, to, bytes, at, at + length)
}
