/**
 * Finds the stored alarms that are due soon, so that their owners open those keys. Later alarms cost nothing
 * but their rows. All kinds of a process with the same storage share one poll.
 *
 * Recent alarms and the backlog are read separately, and the backlog opens in small groups, each when the
 * last has begun. So a backlog, as after a restart of everything, neither starves new alarms nor floods the process.
 */
import type { Clock } from '../../../cluster/messaging/object-hooks.ts'
import { messageOf } from '../../../util/error-text.ts'
import type { DueKey, ObjectStorage } from '../../storage-types.ts'

const POLL_MS = 1_000
/** More than two polls, so that one of them can be slow. */
export const NEAR_MS = 2_500
/** Older alarms belong to the backlog. The two ranges overlap by the time between two polls of the backlog. */
const RECENT_MS = 10_000
const BACKLOG_POLLS_APART = 5
const MAX_BACKLOG_GROUP = 100

export interface PolledKind {
  /** Whether it could open a key now. */
  readonly isAwake: boolean
  /** Never rejects. Resolves when the key has opened, and with `untilBegun` when the due alarms of its kind have begun. */
  onNear(key: string, untilBegun: boolean): Promise<void> | undefined
}

export class AlarmPoll {
  /** Why the last poll has failed. */
  problem: string | undefined
  readonly #storage: ObjectStorage
  readonly #clock: Clock
  readonly #kinds = new Map<string, PolledKind>()
  readonly #running = new Set<'recent' | 'backlog'>()
  #cancel: (() => void) | undefined
  #pollsUntilBacklog = 0

  constructor(storage: ObjectStorage, clock: Clock) {
    this.#storage = storage
    this.#clock = clock
  }

  /** Returns a function that removes the kind. */
  add(name: string, kind: PolledKind): () => void {
    this.#kinds.set(name, kind)
    this.#cancel ??= this.#clock.idleTimer(POLL_MS, () => this.#tick())
    return () => {
      if (!this.#kinds.delete(name) || this.#kinds.size > 0) return
      this.#cancel?.()
      this.#cancel = undefined
    }
  }

  #tick(): void {
    const now = Date.now()
    const names = [...this.#kinds].flatMap(([name, { isAwake }]) => (isAwake ? [name] : []))
    this.#cancel = this.#clock.idleTimer(POLL_MS, () => this.#tick())
    if (names.length === 0) return
    void this.#poll('recent', names, Math.max(0, now - RECENT_MS), now + NEAR_MS)
    if (this.#pollsUntilBacklog-- > 0) return
    this.#pollsUntilBacklog = BACKLOG_POLLS_APART - 1
    void this.#poll('backlog', names, 0, Math.max(0, now - RECENT_MS + BACKLOG_POLLS_APART * POLL_MS))
  }

  async #poll(
    range: 'recent' | 'backlog',
    names: readonly string[],
    from: number,
    until: number,
  ): Promise<void> {
    if (this.#running.has(range)) return
    this.#running.add(range)
    try {
      for await (const page of this.#storage.due(names, from, until)) {
        if (this.#kinds.size === 0) break
        const size = range === 'recent' ? page.length : MAX_BACKLOG_GROUP
        for (let i = 0; i < page.length; i += size)
          await this.#wake(page.slice(i, i + size), range === 'backlog')
      }
      this.problem = undefined
    } catch (error) {
      this.problem = messageOf(error)
    } finally {
      this.#running.delete(range)
    }
  }

  /** An `open` or an alarm that hangs delays the next keys by at most one poll. */
  #wake(keys: readonly DueKey[], untilBegun: boolean): Promise<void> | undefined {
    const pending = keys.flatMap(({ kind, key }) => this.#kinds.get(kind)?.onNear(key, untilBegun) ?? [])
    if (pending.length === 0) return undefined
    return new Promise((resolve) => {
      const cancel = this.#clock.idleTimer(POLL_MS, resolve)
      void Promise.all(pending).then(cancel).then(resolve)
    })
  }
}
