/**
 * Changes this node's tags, like `Serf.SetTags`. The local table is updated immediately. The
 * command completes when the broadcast is done, or after `broadcastTimeout`.
 */
import { BroadcastTimeout, ClusterLeft, TagsTooLarge } from '../../errors/errors.ts'
import { maxTagsBytes } from '../../options/encryption.ts'
import { encodeTags } from '../../wire/tags.ts'
import type { GossipContext } from '../context.ts'
import type { GossipEnvironment } from '../environment.ts'
import type { MemberStatuses } from '../membership/member-status.ts'
import type { Membership } from '../membership/membership.ts'

type Tags = Record<string, string>

interface PendingChange {
  readonly id: number
  /** Number of the event that shows the new tags. */
  readonly event: number
  endsAt: number
  isSent: boolean
}

export class LocalTags {
  readonly #context: GossipContext
  readonly #environment: GossipEnvironment
  readonly #membership: Membership
  readonly #statuses: MemberStatuses
  /** The size limit for encoded tags. */
  readonly #maxBytes: number
  #changes: PendingChange[] = []
  /** Tags of the application. */
  #tags: Tags = {}
  /** Tags that Folkmoot adds to them. */
  #added: Tags = {}

  constructor(
    context: GossipContext,
    environment: GossipEnvironment,
    membership: Membership,
    statuses: MemberStatuses,
  ) {
    this.#context = context
    this.#environment = environment
    this.#membership = membership
    this.#statuses = statuses
    this.#maxBytes = maxTagsBytes(context.settings)
  }

  get wakeAt(): number {
    let next = Number.POSITIVE_INFINITY
    for (const { endsAt } of this.#changes) next = Math.min(next, endsAt)
    return next
  }

  /** Sets the initial tags. */
  begin(tags: Tags): void {
    this.#keep(tags)
  }

  /**
   * Replaces the tags that are added to the application's. Returns false if the total is too large.
   */
  setAdded(tags: Tags): boolean {
    // New tags need an alive message, which would make peers add this node again.
    if (this.#context.self.phase === 'left') return true
    const meta = this.#encode({ ...this.#tags, ...tags })
    if (meta.length > this.#maxBytes) return false
    this.#added = tags
    this.#membership.own.update(meta)
    return true
  }

  /** The command `set-tags`. */
  set(id: number, tags: Tags): void {
    const { outbox, self, clock, settings } = this.#context
    if (self.phase === 'left') return outbox.replyError(id, new ClusterLeft('setTags'))
    const meta = this.#encode({ ...tags, ...this.#added })
    if (meta.length > this.#maxBytes)
      return outbox.replyError(id, new TagsTooLarge(meta.length, this.#maxBytes))
    this.#keep(tags)
    const isSent = this.#statuses.counts().othersAlive === 0
    const change: PendingChange = {
      id,
      // `own.update` writes the next event.
      event: outbox.lastEvent + 1,
      endsAt: isSent ? clock.now : clock.now + settings.broadcastTimeout,
      isSent,
    }
    this.#changes.push(change)
    this.#membership.own.update(meta, () => {
      change.isSent = true
      change.endsAt = Number.NEGATIVE_INFINITY
    })
  }

  wake(): void {
    const { clock, outbox } = this.#context
    const ended = this.#changes.filter(({ endsAt }) => endsAt <= clock.now)
    if (ended.length === 0) return
    this.#changes = this.#changes.filter(({ endsAt }) => endsAt > clock.now)
    for (const { id, event, isSent } of ended) {
      if (isSent) outbox.reply<'set-tags'>(id, null, event)
      else outbox.replyError(id, new BroadcastTimeout('tags'))
    }
  }

  /** Keeps the tags of the application, also for a restart after a crash. */
  #keep(tags: Tags): void {
    this.#tags = tags
    this.#environment.memory?.tags(this.#encode(tags))
  }

  #encode(tags: Tags): Uint8Array {
    return encodeTags(tags, this.#context.settings.protocolVersion)
  }
}
