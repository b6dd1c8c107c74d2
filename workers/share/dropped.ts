/** Counts the malformed messages of other processes. Gossip's metrics include the count. */
import type { Reply } from '../../src/mail/actor.ts'
import type { Command } from '../../src/mail/commands.ts'
import { isPlainObject } from '../../src/util/plain-object.ts'

export class DroppedMessages {
  readonly #metric: string
  #count = 0

  constructor(direction: 'to-host' | 'from-host') {
    this.#metric = `drop.share-${direction}`
  }

  add(): void {
    this.#count += 1
  }

  /** Adds the count to a reply with gossip's metrics. */
  addTo(command: Command, reply: Reply<unknown>): Reply<unknown> {
    if (this.#count === 0 || command.type !== 'metrics' || command.of !== 'gossip') return reply
    if (!reply.ok || !isPlainObject(reply.value) || !isPlainObject(reply.value.counters)) return reply
    const counters = { ...reply.value.counters, [this.#metric]: this.#count }
    return { ...reply, value: { ...reply.value, counters } }
  }
}
