/** What `objects()` needs of a database. */

/**
 * Bytes, or JSON as text. If JSON alone would change a value, such as a Date, the character U+001E follows,
 * and then a second JSON text that names the types. A storage returns it as it was written.
 */
export type EncodedState = string | Uint8Array

/** The row of one key. */
export interface StoredRow {
  /** It changes with each write, and never returns, not even after a deletion. */
  readonly version: string
  /** Absent if only the versions were requested. */
  readonly state?: EncodedState | undefined
  /** The time of the alarm, in milliseconds since 1970. */
  readonly alarm?: number | undefined
}

/** A write of one key, which applies only if the row has the expected version. */
export interface StateChange {
  readonly key: string
  /** The version that the row must have. Undefined if the row must not exist. */
  readonly expectedVersion: string | undefined
  /** Undefined deletes the row. */
  readonly state: EncodedState | undefined
  readonly alarm: number | undefined
}

/** A key whose alarm is due. */
export interface DueKey {
  readonly kind: string
  readonly key: string
}

/**
 * Stores the states of objects, as `postgres(pool).storage` does. The guarantees of objects hold only if a storage
 * compares the version and writes the row in one atomic step, and returns each state exactly as it was written. A text
 * can contain the character U+001E.
 *
 * The keys of one call differ, and its results have their order. A call need not be atomic, and must end within
 * seconds. An Error among the results means that nothing was written for that key. It refuses the key, unless its
 * `code` is `ERR_STORE_UNAVAILABLE`, which has it repeated. A rejection means that the storage is unavailable, and that
 * the outcome of a write is unknown, unless the error's `mayHaveRun` is false.
 */
export interface ObjectStorage {
  /** Reads the latest rows, and so never from a replica. A key without a row has the result undefined. */
  read(kind: string, keys: readonly string[], withStates: boolean): Promise<(StoredRow | undefined | Error)[]>
  /**
   * Resolves when the changes are durable. The result of a change is false if its row does not have the
   * expected version, or if another write to that row is under way. Each written row gets `version`, a random
   * UUID by which a lost response is recognized.
   */
  write(kind: string, changes: readonly StateChange[], version: string): Promise<(boolean | Error)[]>
  /**
   * Yields pages of the keys whose alarms are at `from` or later, and at `until` or earlier. Within a kind,
   * the earliest come first. The reader can pause for long between two pages.
   */
  due(kinds: readonly string[], from: number, until: number): AsyncIterable<readonly DueKey[]>
  /**
   * A lasting fault of its setup that it has found, as a sentence for `doctor`.
   * @internal
   */
  readonly problem?: string | undefined
  /**
   * Brings `problem` up to date.
   * @internal
   */
  inspect?(): Promise<unknown>
  /**
   * Whether each row has this version, and is as durable as after a `write`. For a storage in which a read can
   * show a row that a failover would lose.
   * @internal
   */
  confirm?(kind: string, keys: readonly string[], version: string): Promise<boolean[]>
}
