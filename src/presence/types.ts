/** The types that applications see of presence. */
import type { EventEmitter } from 'node:events'
import type { SchemaIssue } from '../errors/errors.ts'

/** Frozen, like its value. `request()` and `publish()` reach its process by `name` and `process`. */
export interface PresenceEntry<Value = unknown> {
  readonly key: string
  readonly value: Value
  /** The name of the member whose process has added it. */
  readonly name: string
  /** The `processId` of that process. */
  readonly process: number
  /**
   * `Date.now()` of that process at the `add()`. It can have a fraction, is larger for each further entry
   * of the process, and is kept by `update()`. The order of `get()` does not depend on the clocks.
   */
  readonly since: number
}

/** Both functions can be passed as listeners, and do nothing after `remove()` or `close()`. */
export interface PresenceHandle<Value = unknown> {
  /** Replaces the value. Throws like `add()`, and then keeps the old value. */
  readonly update: (value: Value) => void
  readonly remove: () => void
}

/** An update removes the old entry and adds the new one. The entries are the objects that `get()` returns. */
export interface PresenceChange<Value = unknown> {
  readonly key: string
  readonly added: readonly PresenceEntry<Value>[]
  readonly removed: readonly PresenceEntry<Value>[]
}

/** An entry of another process does not match the schema, and is hidden. */
export interface InvalidEntry {
  readonly key: string
  readonly name: string
  readonly process: number
  readonly issues: readonly SchemaIssue[]
}

export interface PresenceEvents<Value = unknown> {
  /** Entries of a key were added, updated or removed. */
  change: [PresenceChange<Value>]
  /** An entry of another process does not match the schema, and is hidden. */
  invalid: [InvalidEntry]
}

export interface PresenceOptions {
  /** Only the entries of members with these tags are listed. Other members are not contacted. */
  tags?: Record<string, string> | undefined
  /** Cancels the wait for the join and for the entries. */
  signal?: AbortSignal | undefined
}

/** The entries of all processes that have opened the same name. `Input` differs from `Value` only by a schema. */
export interface Presence<Value = unknown, Input = Value>
  extends EventEmitter<PresenceEvents<Value>>,
    Disposable {
  /** The number of entries under all keys. */
  readonly size: number
  /** The names of the live members whose entries are missing or may be outdated. */
  readonly unreachable: readonly string[]
  /**
   * Adds an entry that lasts until it is removed or this process exits. A key can have many entries.
   *
   * @throws {InvalidArgument} If JSON would lose the value, or after `close()`.
   * @throws {InvalidPayload} If the value does not match the schema, or has more than 64 levels.
   * @throws {MessageTooLarge} If the key and the value exceed 16 KiB as JSON.
   * @throws {PresenceFull} If this process would exceed 1,000,000 entries or 128 MiB.
   */
  add(key: string, value: Input): PresenceHandle<Input>
  /** Returns a new array, oldest first. The order is the same in all processes. */
  get(key: string): PresenceEntry<Value>[]
  /** The number of entries under a key. */
  count(key: string): number
  /** The keys that have entries, in no particular order. A loop skips those that are added or removed meanwhile. */
  keys(): IterableIterator<string>
  /** Removes the entries of this process everywhere. This object becomes empty, without events. */
  close(): void
}
