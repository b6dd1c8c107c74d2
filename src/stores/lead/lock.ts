/**
 * The lock of a leader in a store. A session holds it. `../consul/`, `../etcd/` and
 * `../postgres/` have one implementation each.
 */

/** Keys with their new values. `null` deletes a key. */
export type Changes = Readonly<Record<string, string | null>>

/** The lock as the store has it while a session holds it. */
export interface Holding {
  readonly session: string
  /** Higher than that of every holder before. */
  readonly token: bigint
  /**
   * Changes with each write of the holder. The next write must name it, so that no delayed write
   * can overtake a later one.
   */
  readonly version: bigint
}

/**
 * Calls reject with StoreUnavailable if the outcome is unknown, and with StoreRefused. All are
 * idempotent: a call whose response was lost does not take effect twice.
 */
export interface Lock {
  readonly name: string
  /**
   * Milliseconds after a renewal of its session during which nobody else can take the lock,
   * whatever happens to the session.
   */
  readonly ttl: number
  /** Starts a session. The store ends it when it is not renewed. */
  open(): Promise<string>
  renew(session: string): Promise<'renewed' | 'ended'>
  /** `later`: no session has the lock, but the store still holds it back. */
  take(session: string): Promise<Holding | 'held' | 'later'>
  /** Writes if the holding is as it was. `over`: the session has lost the lock. */
  write(holding: Holding, changes: Changes): Promise<Holding | 'over'>
  /** Releases the lock if the session holds it, and ends the session. */
  close(session: string): Promise<void>
  /** Resolves when no session has the lock, or after some time. */
  whenFree(signal: AbortSignal): Promise<void>
}

/** A clock that only goes forward, and its timers. */
export interface Clock {
  now(): number
  /** Rejects when the signal aborts. */
  sleep(milliseconds: number, signal?: AbortSignal): Promise<void>
}
