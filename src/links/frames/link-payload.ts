/** The payload of a message or a reply. */
import { decodePayload, type Payload, parsePayload } from '../../mail/payload.ts'
import type { PayloadReads } from './payload-reads.ts'

const UTF8 = new TextEncoder()

/**
 * A payload that was decoded to a string on arrival is encoded again when `payload` is first read.
 * `payload` is always an own property, since clones and spreads skip the prototype. This class does
 * not extend `Received`, because V8 would search that chain of constructors for each message.
 */
export class LinkPayload implements Payload {
  static readonly #LAZY_PAYLOAD: PropertyDescriptor & ThisType<LinkPayload> = {
    enumerable: true,
    configurable: true,
    get() {
      if (typeof this.#content !== 'string') return this.#content
      if (this.#reads !== undefined) this.#reads.asBytes += 1
      this.#content = UTF8.encode(this.#content)
      return this.#content
    },
    set(payload: Uint8Array) {
      this.#content = payload
    },
  }

  declare payload: Uint8Array
  #content: Uint8Array | string | undefined
  #reads: PayloadReads | undefined

  /** The payload as a string, if that takes no decoding. */
  static textOf(received: object): string | undefined {
    return #content in received && typeof received.#content === 'string' ? received.#content : undefined
  }

  /** Returns what a handler's result is sent as. A received reply, part or message is passed on as its payload. */
  static unwrap(result: unknown): unknown {
    return result instanceof LinkPayload ? result.toSendable() : result
  }

  text(): string {
    return typeof this.#content === 'string' ? this.#content : decodePayload(this)
  }

  json<Value = unknown>(): Value {
    return parsePayload(this, this.text())
  }

  /** Node.js would print `[Getter]`. */
  [Symbol.for('nodejs.util.inspect.custom')](): object {
    return { ...this }
  }

  protected toSendable(): Uint8Array | string | null {
    return this.#content ?? this.payload
  }

  protected setPayload(content: Uint8Array | string, reads: PayloadReads | undefined): void {
    if (typeof content !== 'string') this.payload = content
    else {
      this.#content = content
      this.#reads = reads
      Object.defineProperty(this, 'payload', LinkPayload.#LAZY_PAYLOAD)
    }
  }
}
