/**
 * Delivers control messages to the other holders: once, in order, and in parts if they are large.
 *
 * A broken link says nothing about a request, so each part is repeated until its receiver has responded,
 * has left the view, or is silent. The receiver recognizes a repeated part by its number.
 */
import type { ObjectHooks } from '../../cluster/object-hooks.ts'
import type { Message } from '../../links/types.ts'
import { backoffDelay } from '../../util/backoff.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import { type Control, parseControl, RETRY_MS } from '../protocol.ts'
import { MAX_STATE_BYTES } from '../states.ts'
import { idOf, processOf } from './view.ts'

const PART_BYTES = 2 ** 20
/** JSON can take six bytes for a character of a state. A longer message is malformed. */
const MAX_PARTS = (7 * MAX_STATE_BYTES) / PART_BYTES
/** The oldest is forgotten. */
const MAX_SENDERS = 4_096

/** `unknown`: the receiver has left the view or is silent, and may have taken the message or not. */
export type Outcome = 'taken' | 'refused' | 'unknown'

export interface ChannelPorts {
  isHolder(id: string): boolean
  isSilent(id: string): boolean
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

export class Channel {
  readonly #hooks: ObjectHooks
  readonly #topic: string
  readonly #self: string
  readonly #ports: ChannelPorts
  /** By receiver and type. A message replaces a waiting one of its type, which bounds each queue. */
  readonly #queues = new Map<string, Map<string, Queued>>()
  readonly #senders = new BoundedMap<string, Sender>(MAX_SENDERS)
  #lastNumber = 0

  constructor(hooks: ObjectHooks, topic: string, self: string, ports: ChannelPorts) {
    this.#hooks = hooks
    this.#topic = topic
    this.#self = self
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

  /** The handler of the topic. */
  readonly onPart = ({ source, process, headers, payload }: Message): boolean => {
    // A member that has restarted also gets the requests for its former process.
    if (headers.to !== this.#self) return false
    const from = idOf({ name: source, process })
    const [number, part, parts] = [Number(headers.number), Number(headers.part), Number(headers.parts)]
    const sender = this.#senders.get(from) ?? { lastNumber: 0, wasTaken: false, parts: [] }
    if (!(number > sender.lastNumber)) return sender.wasTaken
    this.#senders.set(from, sender)
    sender.lastNumber = number
    if (part === 0) sender.parts = []
    sender.wasTaken = part === sender.parts.length && part < parts && parts <= MAX_PARTS
    if (sender.wasTaken) sender.parts.push(payload)
    if (!sender.wasTaken || part < parts - 1) return sender.wasTaken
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
    const parts = Math.ceil(bytes.length / PART_BYTES)
    for (let part = 0; part < parts; part++) {
      const headers = { to, number: String(++this.#lastNumber), part: String(part), parts: String(parts) }
      const outcome = await this.#repeat(
        to,
        bytes.subarray(part * PART_BYTES, (part + 1) * PART_BYTES),
        headers,
      )
      if (outcome !== 'taken') return outcome
    }
    return 'taken'
  }

  async #repeat(to: string, part: Uint8Array, headers: Record<string, string>): Promise<Outcome> {
    for (let failures = 0; this.#ports.isHolder(to); failures++) {
      try {
        const reply = await this.#hooks.request(processOf(to), this.#topic, part, { headers })
        return 'text' in reply && reply.text() === 'true' ? 'taken' : 'refused'
      } catch {
        if (this.#ports.isSilent(to)) break
        // At the shutdown, the pause ends early and the view has no holders.
        await this.#hooks.sleep(backoffDelay(failures, RETRY_MS.min, RETRY_MS.max)).catch(() => undefined)
      }
    }
    return 'unknown'
  }
}
