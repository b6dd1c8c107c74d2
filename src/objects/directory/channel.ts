/**
 * Carries the control messages of all kinds of this process. Each start and each drain makes every kind write
 * to every holder, so the small parts that one turn has for one process travel in one request, a bundle.
 *
 * A bundle is only a way to send. Each kind numbers, repeats and orders its own parts (`kind-channel.ts`), and
 * no request waits for another, so a kind that has stopped holds up no other.
 */
import type { Clock } from '../../cluster/messaging/object-hooks.ts'
import type { Message, Reply, ReplyStream, Subscriber, Subscription } from '../../links/types.ts'
import { BUNDLES_TOPIC, type BundledMessage, parseBundle } from '../protocol.ts'
import { idOf, processOf } from './view.ts'

/** A larger message gains nothing from a bundle. */
const MAX_BUNDLED_BYTES = 2 ** 14
/** A bundle is read in one turn of the event loop. Further messages begin the next one. */
const MAX_MESSAGES_PER_BUNDLE = 64

/** A control message, or a piece of a large one. */
export interface Part {
  /** It rises with each part of a kind. */
  readonly number: number
  readonly index: number
  readonly count: number
  readonly bytes: Uint8Array
}

/** Returns whether the part is taken. */
export type PartHandler = (from: string, part: Part) => boolean

type Received = Pick<Message, 'source' | 'process' | 'headers' | 'payload'>
type Subscribed = Pick<Subscription, 'ready' | 'close'>

/** What it needs of `ObjectHooks`. */
export interface ChannelHooks {
  readonly clock: Pick<Clock, 'defer'>
  subscribe(topic: string, handler: (message: Received) => boolean | (boolean | null)[]): Subscribed
  request(
    to: Subscriber,
    topic: string,
    payload: Uint8Array,
    options: { headers: Record<string, string> },
  ): Promise<Pick<Reply, 'text'> | ReplyStream>
}

interface Waiting {
  readonly topic: string
  readonly part: Part
  resolve(isTaken: boolean): void
  reject(error: unknown): void
}

export class Channel {
  readonly self: string
  readonly #hooks: ChannelHooks
  /** By the control topic of their kind. */
  readonly #handlers = new Map<string, PartHandler>()
  /** By receiver. A kind sends one part at a time, which bounds each list. */
  readonly #waiting = new Map<string, Waiting[]>()

  constructor(hooks: ChannelHooks, self: string) {
    this.self = self
    this.#hooks = hooks
    // It comes before the subscription of any kind, and lasts until the shutdown.
    hooks.subscribe(BUNDLES_TOPIC, (message) => this.#onBundle(message))
  }

  /** Makes this process a holder in the view of others. */
  subscribe(topic: string, handler: PartHandler): Subscribed {
    const { ready, close } = this.#hooks.subscribe(topic, (message) => this.#onPart(message, handler))
    this.#handlers.set(topic, handler)
    return {
      ready,
      close: () => {
        this.#handlers.delete(topic)
        close()
      },
    }
  }

  /** Makes one attempt. Resolves with whether the part was taken, and rejects if that is unknown. */
  send(to: string, topic: string, part: Part): Promise<boolean> {
    const isSmall = part.count === 1 && part.bytes.length <= MAX_BUNDLED_BYTES
    if (!isSmall) return this.#sendAlone(to, topic, part)
    if (this.#waiting.size === 0) this.#hooks.clock.defer(() => this.#flush())
    const list = this.#waiting.get(to) ?? []
    this.#waiting.set(to, list)
    return new Promise((resolve, reject) => list.push({ topic, part, resolve, reject }))
  }

  #flush(): void {
    for (const [to, list] of this.#waiting) {
      const [{ topic, part, resolve, reject }] = list
      if (list.length === 1) this.#sendAlone(to, topic, part).then(resolve, reject)
      else while (list.length > 0) void this.#sendBundle(to, list.splice(0, MAX_MESSAGES_PER_BUNDLE))
    }
    this.#waiting.clear()
  }

  async #sendBundle(to: string, list: readonly Waiting[]): Promise<void> {
    const bundle = list.map(({ topic, part }): BundledMessage => [topic, part.number, textOf(part.bytes)])
    const payload = Buffer.from(JSON.stringify(bundle))
    try {
      const reply = await this.#hooks.request(processOf(to), BUNDLES_TOPIC, payload, { headers: { to } })
      const results: unknown[] = 'text' in reply ? JSON.parse(reply.text()) : []
      for (const [i, { resolve, reject }] of list.entries()) {
        if (typeof results[i] === 'boolean') resolve(results[i])
        else reject(new Error('the receiver no longer holds the kind'))
      }
    } catch (error) {
      for (const { reject } of list) reject(error)
    }
  }

  async #sendAlone(to: string, topic: string, { number, index, count, bytes }: Part): Promise<boolean> {
    const headers = { to, number: String(number), part: String(index), parts: String(count) }
    const reply = await this.#hooks.request(processOf(to), topic, bytes, { headers })
    return 'text' in reply && reply.text() === 'true'
  }

  #onPart(message: Received, handler: PartHandler): boolean {
    const { headers, payload: bytes } = message
    const [number, index, count] = [Number(headers.number), Number(headers.part), Number(headers.parts)]
    return this.#deliver(message, handler, { number, index, count, bytes })
  }

  /** Null stands for a kind that this process does not hold. */
  #onBundle(message: Received): (boolean | null)[] {
    return parseBundle(textOf(message.payload)).map(([topic, number, text]) => {
      const handler = this.#handlers.get(topic)
      if (handler === undefined) return null
      return this.#deliver(message, handler, { number, index: 0, count: 1, bytes: Buffer.from(text) })
    })
  }

  #deliver({ source, process, headers }: Received, handler: PartHandler, part: Part): boolean {
    // A member that has restarted also gets the requests for its former process.
    return headers.to === this.self && handler(idOf({ name: source, process }), part)
  }
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString()
}
