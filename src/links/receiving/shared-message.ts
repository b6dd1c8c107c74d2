/** A published message in the buffers of iterators. They share it, so a burst takes its memory only once. */
import type { Account } from '../memory-budget.ts'
import type { Message } from '../types.ts'
import { type Call, ReceivedMessage, type UnreadMessage } from './call.ts'

/** The entry in the buffer of each further iterator. */
const ENTRY_BYTES = 16

export class SharedMessage implements UnreadMessage {
  readonly #call: Call
  readonly #hasOneSubscriber: boolean
  /** The buffers that it is in. */
  #holders = 0

  constructor(call: Call, hasOneSubscriber: boolean) {
    this.#call = call
    this.#hasOneSubscriber = hasOneSubscriber
  }

  get size(): number {
    return this.#call.size
  }

  hold(account: Account): void {
    account.bytes += this.#holders === 0 ? this.size : ENTRY_BYTES
    this.#holders += 1
  }

  release(account: Account): void {
    this.#holders -= 1
    account.bytes -= this.#holders === 0 ? this.size : ENTRY_BYTES
  }

  toMessage(): Message {
    const { text, payload } = this.#call.frame
    return new ReceivedMessage(this.#call, text ?? (this.#hasOneSubscriber ? payload : payload.slice()))
  }
}
