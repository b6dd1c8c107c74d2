/**
 * Delivers the control messages of a kind to the other holders: once, in order, and in parts if they are large.
 *
 * A broken link says nothing about a request, so each part is repeated until its receiver has responded,
 * has left the view, or is silent. The receiver recognizes a repeated part by its number.
 */
import { backoffDelay } from '../../util/backoff.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import { type Control, parseControl, RETRY_MS } from '../protocol.ts'
import { MAX_STATE_BYTES } from '../values/kept-state.ts'
import type { Channel, Part } from './channel.ts'

const PART_BYTES = 2 ** 20
/** JSON can take six bytes for a character of a state. A longer message is malformed. */
const MAX_PARTS = (7 * MAX_STATE_BYTES) / PART_BYTES
/** The oldest is forgotten. */
const MAX_SENDERS = 4_096

/** `unknown`: the receiver has left the view or is silent, and may have taken the message or not. */
export type Outcome = 'taken' | 'refused' | 'unknown'

export interface KindChannelPorts {
  isHolder(id: string): boolean
  isSilent(id: string): boolean
  /** Rejects at the shutdown. */
  sleep(milliseconds: number): Promise<void>
  /** Returns false to refuse the message. */
  receive(from: string, message: Control): boolean
}

interface Queued {
  readonly messages: readonly Control[]
  readonly onDone: ((outcome: Outcome) => void) | undefined
}

interface Sender {
  lastNumber: number
  wasTaken: boolean
  parts: Uint8Array[]
}

export class KindChannel {
  readonly #channel: Pick<Channel, 'send'>
  readonly #topic: string
  readonly #ports: KindChannelPorts
  /** By receiver and type. A message replaces a waiting one of its type, which bounds each queue. */
  readonly #queues = new Map<string, Map<string, Queued>>()
  readonly #senders = new BoundedMap<string, Sender>(MAX_SENDERS)
  #lastNumber = 0

  constructor(channel: Pick<Channel, 'send'>, topic: string, ports: KindChannelPorts) {
    this.#channel = channel
    this.#topic = topic
    this.#ports = ports
  }

  /** The messages have one type. Those with `onDone` must not be replaced. */
  send(to: string, messages: readonly Control[], onDone?: Queued['onDone']): void {
    const running = this.#queues.get(to)
    const queue = running ?? new Map<string, Queued>()
    queue.delete(messages[0].type)
    queue.set(messages[0].type, { messages, onDone })
    if (running !== undefined) return
    this.#queues.set(to, queue)
    void this.#run(to, queue)
  }

  /** The handler for `Channel`. */
  readonly onPart = (from: string, { number, index, count, bytes }: Part): boolean => {
    const sender = this.#senders.get(from) ?? { lastNumber: 0, wasTaken: false, parts: [] }
    if (!(number > sender.lastNumber)) return sender.wasTaken
    this.#senders.set(from, sender)
    sender.lastNumber = number
    if (index === 0) sender.parts = []
    sender.wasTaken = index === sender.parts.length && index < count && count <= MAX_PARTS
    if (sender.wasTaken) sender.parts.push(bytes)
    if (!sender.wasTaken || index < count - 1) return sender.wasTaken
    const message = parseControl(Buffer.concat(sender.parts.splice(0)).toString())
    sender.wasTaken = message !== undefined && this.#ports.receive(from, message)
    return sender.wasTaken
  }

  async #run(to: string, queue: Map<string, Queued>): Promise<void> {
    for (const [type, { messages, onDone }] of queue) {
      queue.delete(type)
      let outcome: Outcome = 'taken'
      for (const message of messages) if (outcome === 'taken') outcome = await this.#deliver(to, message)
      onDone?.(outcome)
    }
    this.#queues.delete(to)
  }

  async #deliver(to: string, message: Control): Promise<Outcome> {
    const bytes = Buffer.from(JSON.stringify(message))
    const count = Math.ceil(bytes.length / PART_BYTES)
    for (let index = 0; index < count; index++) {
      const piece = bytes.subarray(index * PART_BYTES, (index + 1) * PART_BYTES)
      const outcome = await this.#repeat(to, { number: ++this.#lastNumber, index, count, bytes: piece })
      if (outcome !== 'taken') return outcome
    }
    return 'taken'
  }

  async #repeat(to: string, part: Part): Promise<Outcome> {
    for (let failures = 0; this.#ports.isHolder(to); failures++) {
      try {
        return (await this.#channel.send(to, this.#topic, part)) ? 'taken' : 'refused'
      } catch {
        if (this.#ports.isSilent(to)) break
        // At the shutdown, the pause ends early and the view has no holders.
        await this.#ports.sleep(backoffDelay(failures, RETRY_MS.min, RETRY_MS.max)).catch(() => undefined)
      }
    }
    return 'unknown'
  }
}
