/** The row of one open object: its version, and the responses that wait for the storage to confirm it. */
import { type Deferred, deferred, rejected } from '../../util/deferred.ts'
import type { EncodedState, StateChange } from '../storage-types.ts'

export interface RowPorts {
  /** The row wants a place in the next batch. */
  enqueue(row: Row): void
  /** Its object differs from the storage for good. */
  onFailed(error: Error): void
}

export class Row {
  readonly key: string
  readonly #ports: RowPorts
  /** Undefined if the storage has no such row. */
  #version: string | undefined
  #change: Pick<StateChange, 'state' | 'alarm'> | undefined
  #failure: Error | undefined
  /** These settle with the batch that is under way, and with the one after it. */
  #current: Deferred<void> | undefined
  #next: Deferred<void> | undefined

  constructor(key: string, version: string | undefined, ports: RowPorts) {
    this.key = key
    this.#version = version
    this.#ports = ports
  }

  get version(): string | undefined {
    return this.#version
  }

  get changedBytes(): number {
    return this.#change?.state?.length ?? 0
  }

  /** Replaces a change that no batch has taken yet. `confirm()` or `flush()` sends it. */
  change(state: EncodedState | undefined, alarm: number | undefined): void {
    this.#change = { state, alarm }
  }

  /** Resolves when a batch that begins after this call has written the row, or has found its version. */
  confirm(): Promise<void> {
    if (this.#failure !== undefined) return rejected(this.#failure)
    if (this.#next === undefined) {
      this.#next = deferred()
      if (this.#current === undefined) this.#ports.enqueue(this)
    }
    return this.#next.promise
  }

  /** Resolves when all changes are stored. It costs nothing if they are already. */
  flush(): Promise<void> | undefined {
    if (this.#change !== undefined || this.#failure !== undefined) return this.confirm()
    return (this.#next ?? this.#current)?.promise
  }

  /** A batch takes the row. Returns undefined if it only has to check the version. */
  begin(): StateChange | undefined {
    const change = this.#change
    this.#change = undefined
    this.#current = this.#next
    this.#next = undefined
    if (change === undefined || (change.state === undefined && this.#version === undefined)) return undefined
    return { key: this.key, expectedVersion: this.#version, state: change.state, alarm: change.alarm }
  }

  onConfirmed(version: string | undefined): void {
    this.#version = version
    this.#current?.resolve()
    this.#current = undefined
    if (this.#next !== undefined) this.#ports.enqueue(this)
  }

  /** The later calls have built on the failed ones, so they fail too. */
  onFailed(error: Error): void {
    this.#failure = error
    this.#current?.reject(error)
    this.#next?.reject(error)
    this.#current = this.#next = undefined
    this.#ports.onFailed(error)
  }
}
