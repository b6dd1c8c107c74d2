/**
 * Buffers join and leave intents about members that Serf does not know yet, since an intent can
 * arrive before its member. See Serf's `upsertIntent` and `recentIntent`. For each name, the intent
 * with the highest Lamport time is kept until the member is added or `recentIntentTimeout` expires.
 */

export interface Intent {
  kind: 'join' | 'leave'
  lamportTime: number
  receivedAt: number
}

/** Further names are rejected: only forged names are this numerous. */
const MAX_NAMES = 65_536
/** The same limit as for members. An intent on a stream can be megabytes long. */
const MAX_NAME_BYTES = 1024

/** Which of two intents with the same Lamport time wins: see `MemberStatuses.applyJoinIntent`. */
export type TieBreak = 'to the first' | 'to the join'

export class RecentIntents {
  readonly #byName = new Map<string, Intent>()

  get size(): number {
    return this.#byName.size
  }

  /**
   * Keeps an intent unless a newer one is known. Returns whether it was kept, and so should be
   * rebroadcast.
   */
  keep(name: string, intent: Intent, ties: TieBreak = 'to the first'): boolean {
    const known = this.#byName.get(name)
    const isRefused = this.#byName.size >= MAX_NAMES || name.length > MAX_NAME_BYTES
    if (known === undefined && isRefused) return false
    if (known !== undefined && intent.lamportTime <= known.lamportTime) {
      const isJoinOfATie =
        intent.lamportTime === known.lamportTime && known.kind === 'leave' && ties === 'to the join'
      if (!isJoinOfATie) return false
    }
    this.#byName.set(name, intent)
    return true
  }

  /**
   * Keeps the time of the last intent about a member that is removed now, so that an older intent
   * has no effect later. It is kept as a join: a member that returns is alive.
   */
  keepForRemoved(name: string, lamportTime: number, now: number): void {
    this.#byName.delete(name)
    this.keep(name, { kind: 'join', lamportTime, receivedAt: now })
  }

  get(name: string): Intent | undefined {
    return this.#byName.get(name)
  }

  /** Drops the intents that were received before `time`. */
  dropBefore(time: number): void {
    for (const [name, intent] of this.#byName) if (intent.receivedAt < time) this.#byName.delete(name)
  }
}
