/**
 * Sends this node's tags directly to all live peers, for a drain that must know when they have
 * them. The detector counts their acks.
 */
import { writeAlive } from '../../wire/messages/claim.ts'
import { Writer } from '../../wire/msgpack/writer.ts'
import type { GossipContext } from '../context.ts'

export class TagsNotice {
  readonly #context: GossipContext
  readonly #writer = new Writer()
  /** Commands that wait for the acks. */
  #commands: number[] = []

  constructor(context: GossipContext) {
    this.#context = context
  }

  /** The command `tell-tags`. It completes when no acks are pending. */
  start(id: number): void {
    const { members, self, outbox } = this.#context
    this.#commands.push(id)
    writeAlive(this.#writer.reset(), members.fields(self.row))
    outbox.toDetector({ type: 'tags-changed', bytes: this.#writer.copy() })
  }

  /** `count` peers have acknowledged the tags, and `awaited` more may. */
  onAcknowledged(count: number, awaited: number): void {
    if (awaited > 0) return
    for (const id of this.#commands) this.#context.outbox.reply<'tell-tags'>(id, { told: count }, 0)
    this.#commands = []
  }
}
