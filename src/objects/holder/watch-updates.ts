/**
 * Tells the processes that watch a key of its changes.
 *
 * The read of a watch stays with its key, so no change falls between a read and its subscription. After a change, it
 * runs again here, and its result is sent. Each read has one result under way, so a slow process gets one for many
 * changes. After an error, for a large result and at a close, the read ends instead. Its update then has only the
 * key, and its process reads again.
 */
import type { ObjectHooks } from '../../cluster/messaging/object-hooks.ts'
import { processOf } from '../directory/view.ts'
import { isPushed, WATCH_REFRESH_MS, type WatchUpdate } from '../protocol.ts'

/** With the limit of `isPushed()`, these fit into one request. */
const MAX_UPDATES_PER_REQUEST = 512
/** Beyond this, the reads of one process and key share an update that has only the key. */
const MAX_STANDING_READS = 100_000
/** Its process has read again by then if it still watches. Otherwise a key that never changes would keep it. */
const MAX_READ_AGE_MS = 2 * WATCH_REFRESH_MS
const RETRY_MS = 1_000

export interface WatchRead {
  readonly key: string
  /** The ID of its process. */
  readonly caller: string
  /** The method and its arguments, encoded. */
  readonly call: string
  /** Undefined if its process takes no results. */
  readonly id: string | undefined
  /** Returns the encoded result, or a promise of it. */
  repeat(): unknown
}

interface StandingRead {
  readonly key: string
  readonly caller: string
  /** Among the reads of its key. A later read of this name replaces it. */
  readonly name: string
  readonly since: number
  /** Undefined if its update has only the key. */
  readonly pushed: WatchRead | undefined
  /** `updating`: it runs, or its result is under way. `outdated`: the key has changed again since. */
  state: 'waiting' | 'updating' | 'outdated' | 'ended'
}

type Outbox = Map<StandingRead, WatchUpdate>

export class WatchUpdates {
  readonly #hooks: ObjectHooks
  readonly #topic: string
  /** By the key of an open object, and by their names. */
  readonly #reads = new Map<string, Map<string, StandingRead>>()
  readonly #oldestFirst = new Set<StandingRead>()
  /** What a process has yet to be told. It has an entry while a request is planned or under way. */
  readonly #outboxes = new Map<string, Outbox>()

  constructor(hooks: ObjectHooks, topic: string) {
    this.#hooks = hooks
    this.#topic = topic
  }

  isWatched(key: string): boolean {
    return this.#reads.has(key)
  }

  onRead(given: WatchRead): void {
    const { key, caller } = given
    const pushed = given.id !== undefined && this.#oldestFirst.size < MAX_STANDING_READS ? given : undefined
    const name = pushed === undefined ? caller : `${given.call}\n${caller}`
    const former = this.#reads.get(key)?.get(name)
    if (former !== undefined) this.#end(former)
    const read: StandingRead = { key, caller, name, since: this.#hooks.clock.now(), pushed, state: 'waiting' }
    this.#reads.set(key, (this.#reads.get(key) ?? new Map<string, StandingRead>()).set(name, read))
    this.#oldestFirst.add(read)
  }

  onChange(key: string): void {
    const reads = this.#reads.size === 0 ? undefined : this.#reads.get(key)
    if (reads === undefined) return
    for (const read of reads.values()) {
      if (read.state === 'waiting') this.#update(read)
      else read.state = 'outdated'
    }
  }

  onClose(key: string): void {
    for (const read of this.#reads.get(key)?.values() ?? []) this.#endWithKey(read)
  }

  tick(now: number): void {
    for (const read of this.#oldestFirst) {
      if (now - read.since < MAX_READ_AGE_MS) return
      this.#end(read)
    }
  }

  #update(read: StandingRead): void {
    const { pushed } = read
    if (pushed === undefined) return this.#endWithKey(read)
    read.state = 'updating'
    void this.#hooks.inContext(() => this.#repeat(read, pushed))
  }

  async #repeat(read: StandingRead, pushed: WatchRead): Promise<void> {
    const { key, call, id = '' } = pushed
    let result: unknown
    // No call runs inside another.
    await undefined
    try {
      if (!hasEnded(read)) result = await pushed.repeat()
    } catch {
      // The next read of its process meets the same error, or finds the object's new holder.
    }
    if (hasEnded(read)) return
    if (typeof result === 'string' && isPushed(call, result)) this.#post(read, [key, call, id, result])
    else this.#endWithKey(read)
  }

  #endWithKey(read: StandingRead): void {
    this.#end(read)
    this.#post(read, read.key)
  }

  #end(read: StandingRead): void {
    if (hasEnded(read)) return
    const reads = this.#reads.get(read.key)
    read.state = 'ended'
    this.#oldestFirst.delete(read)
    if (reads?.delete(read.name) && reads.size === 0) this.#reads.delete(read.key)
  }

  #post(read: StandingRead, update: WatchUpdate): void {
    const { caller } = read
    if (this.#outboxes.get(caller)?.set(read, update)) return
    const outbox: Outbox = new Map([[read, update]])
    this.#outboxes.set(caller, outbox)
    this.#hooks.clock.defer(() => void this.#send(caller, outbox))
  }

  /** It gives up when each watch has read again by itself. */
  async #send(caller: string, outbox: Outbox): Promise<void> {
    const { clock } = this.#hooks
    let toldAt = clock.now()
    while (outbox.size > 0 && clock.now() - toldAt < WATCH_REFRESH_MS) {
      const taken = take(outbox, MAX_UPDATES_PER_REQUEST)
      try {
        const reply = await this.#hooks.request(
          processOf(caller),
          this.#topic,
          [...new Set(taken.values())],
          {},
        )
        const unwanted = new Set('text' in reply ? reply.text().split(',') : [])
        for (const read of taken.keys()) this.#onSent(read, !unwanted.has(read.pushed?.id ?? ''))
        toldAt = clock.now()
      } catch {
        for (const read of taken.keys()) this.#endWithKey(read)
        const isShutDown = await this.#hooks.sleep(RETRY_MS).then(
          () => false,
          () => true,
        )
        if (isShutDown) break
      }
    }
    for (const read of outbox.keys()) this.#end(read)
    this.#outboxes.delete(caller)
  }

  #onSent(read: StandingRead, isWanted: boolean): void {
    if (!isWanted) this.#end(read)
    else if (read.state === 'outdated') this.#update(read)
    else if (read.state === 'updating') read.state = 'waiting'
  }
}

function hasEnded(read: StandingRead): boolean {
  return read.state === 'ended'
}

function take(outbox: Outbox, count: number): Outbox {
  const taken: Outbox = new Map()
  for (const [read, update] of outbox) {
    if (taken.size === count) break
    taken.set(read, update)
    outbox.delete(read)
  }
  return taken
}
