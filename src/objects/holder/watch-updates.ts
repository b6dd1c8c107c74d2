/**
 * Tells the processes that watch a key to read it again.
 *
 * Each read of a watch asks for one notice, which the next change or the close of the object uses up. So no
 * change falls between a read and its subscription, nothing has to unsubscribe, and a slow watcher gets one
 * notice for many changes.
 */
import type { ObjectHooks } from '../../cluster/object-hooks.ts'
import { processOf } from '../directory/view.ts'
import { WATCH_REFRESH_MS } from '../protocol.ts'

const MAX_KEYS_PER_NOTICE = 4_096
const RETRY_MS = 1_000

export class WatchUpdates {
  readonly #hooks: ObjectHooks
  readonly #topic: string
  /** The IDs of processes, by the key of an open object. */
  readonly #watchers = new Map<string, Set<string>>()
  /** The keys that a process has yet to be told of. It has an entry while a notice is planned or under way. */
  readonly #outboxes = new Map<string, Set<string>>()

  constructor(hooks: ObjectHooks, topic: string) {
    this.#hooks = hooks
    this.#topic = topic
  }

  isWatched(key: string): boolean {
    return this.#watchers.has(key)
  }

  onRead(key: string, watcher: string): void {
    this.#watchers.set(key, (this.#watchers.get(key) ?? new Set<string>()).add(watcher))
  }

  onChange(key: string): void {
    const watchers = this.#watchers.size === 0 ? undefined : this.#watchers.get(key)
    if (watchers === undefined) return
    this.#watchers.delete(key)
    for (const id of watchers) {
      if (this.#outboxes.get(id)?.add(key)) continue
      const outbox = new Set([key])
      this.#outboxes.set(id, outbox)
      this.#hooks.clock.defer(() => void this.#send(id, outbox))
    }
  }

  /** It gives up when each watch has read again by itself. */
  async #send(id: string, outbox: Set<string>): Promise<void> {
    const { clock } = this.#hooks
    let toldAt = clock.now()
    while (outbox.size > 0 && clock.now() - toldAt < WATCH_REFRESH_MS) {
      const keys = take(outbox, MAX_KEYS_PER_NOTICE)
      try {
        await this.#hooks.request(processOf(id), this.#topic, keys, {})
        toldAt = clock.now()
      } catch {
        for (const key of keys) outbox.add(key)
        const isShutDown = await this.#hooks.sleep(RETRY_MS).then(
          () => false,
          () => true,
        )
        if (isShutDown) break
      }
    }
    this.#outboxes.delete(id)
  }
}

function take(keys: Set<string>, count: number): string[] {
  const taken: string[] = []
  for (const key of keys) {
    if (taken.length === count) break
    taken.push(key)
    keys.delete(key)
  }
  return taken
}
