/**
 * The traffic of a kind with its storage: loads, writes, and checks of versions.
 *
 * A version never returns, so a write that expects one applies at most once, however often it is sent. After
 * a lost response, the row shows whether it has.
 */
import { randomUUID } from 'node:crypto'
import { backoffDelay, withJitter } from '../../util/backoff.ts'
import { type Deferred, deferred } from '../../util/deferred.ts'
import { messageOf } from '../../util/error-text.ts'
import { refusedByStorage, staleCopy, unknownOutcome } from '../errors.ts'
import { RETRY_MS, refusal } from '../protocol.ts'
import type { Reports } from '../reports.ts'
import type { ObjectStorage, StateChange, StoredRow } from '../storage-types.ts'
import { BatchQueue } from './batch-queue.ts'
import type { Row } from './row.ts'

/** An abandoned attempt can still have its rows locked, so that the next ones are refused for a while. */
const MAX_REFUSED_ATTEMPTS = 8
const PROBED_KEY = 'doctor'
const OUTAGE_CODE = 'ERR_STORE_UNAVAILABLE'

export interface BatchesContext {
  readonly kind: string
  readonly storage: ObjectStorage
  readonly reports: Pick<Reports, 'count' | 'countFailure' | 'warn'>
  defer(run: () => void): void
  /** Rejects at the shutdown. */
  sleep(milliseconds: number): Promise<void>
}

interface Load extends Deferred<StoredRow | undefined> {
  readonly key: string
}

interface Write {
  readonly row: Row
  readonly change: StateChange
}

type Task = 'load' | 'check' | 'write'
type ReadResult = StoredRow | undefined | Error

export class StorageBatches {
  /** Since the last write that has succeeded. */
  failedWrites = 0
  readonly #context: BatchesContext
  readonly #loads: BatchQueue<Load>
  readonly #commits: BatchQueue<Row>
  /** The last error of each task that has not succeeded since. */
  readonly #outages = new Map<Task, string>()

  constructor(context: BatchesContext) {
    this.#context = context
    this.#loads = new BatchQueue(context.defer, (loads) => this.#load(loads))
    this.#commits = new BatchQueue(context.defer, (rows) => this.#commit(rows))
  }

  /** Why the storage is unavailable. Meanwhile no call starts, so nothing piles up. */
  get outage(): string | undefined {
    return this.#outages.size === 0 ? undefined : this.#outages.values().next().value
  }

  /** The objects that wait for a load or a confirmation. */
  get waiting(): number {
    return this.#loads.size + this.#commits.size
  }

  /** Rejects with a refusal while the storage is unavailable. */
  load(key: string): Promise<StoredRow | undefined> {
    const load = { key, ...deferred<StoredRow | undefined>() }
    this.#loads.add(load)
    return load.promise
  }

  commit(row: Row): void {
    this.#commits.add(row)
  }

  /** Reads once, beside the batches. Resolves with why that has failed, if it has. */
  async probe(): Promise<string | undefined> {
    try {
      await this.#context.storage.inspect?.()
      const [result] = await this.#read([{ key: PROBED_KEY }], false)
      return isError(result) ? describeOutage(messageOf(result)) : undefined
    } catch (error) {
      return describeOutage(messageOf(error))
    }
  }

  async #load(loads: readonly Load[]): Promise<void> {
    try {
      const results = await this.#read(loads, true)
      for (const [i, load] of loads.entries()) {
        const result = results[i]
        if (isError(result)) load.reject(refusedByStorage(result))
        else load.resolve(result)
      }
    } catch (error) {
      // No call has run, so the callers wait and repeat.
      const down = refusal('down', describeOutage(messageOf(error)))
      for (const load of loads) load.reject(down)
      const isProbing = this.#outages.has('load')
      this.#onUnavailable('load', error)
      if (!isProbing) this.#readVersions('load', loads.slice(0, 1)).catch(() => undefined)
    }
  }

  async #commit(rows: readonly Row[]): Promise<void> {
    const unchanged: Row[] = []
    const writes: Write[] = []
    for (const row of rows) {
      const change = row.begin()
      if (change === undefined) unchanged.push(row)
      else writes.push({ row, change })
    }
    try {
      await Promise.all([
        unchanged.length > 0 && this.#check(unchanged),
        writes.length > 0 && this.#write(writes),
      ])
    } catch (error) {
      for (const row of rows) row.onFailed(unknownOutcome(messageOf(error)))
    }
  }

  async #check(rows: readonly Row[]): Promise<void> {
    const results = await this.#readVersions('check', rows)
    for (const [i, row] of rows.entries()) {
      const result = results[i]
      if (isError(result)) this.#onRefused(row, result)
      else if (result?.version === row.version) row.onConfirmed(row.version)
      else this.#onStale(row)
    }
  }

  async #write(writes: readonly Write[]): Promise<void> {
    const { storage, kind } = this.#context
    const version = randomUUID()
    /** Why an earlier attempt has an unknown outcome. */
    let doubt: string | undefined
    let pending = writes
    for (let attempts = 0, refusals = 0; pending.length > 0; attempts++) {
      try {
        const changes = pending.map(({ change }) => change)
        const results = await storage.write(kind, changes, version)
        pending = pending.filter((write, i) => !this.#settle(write, results[i], version, doubt !== undefined))
        const outage = results.find(isOutage)
        if (outage === undefined) refusals += 1
        else this.#onWriteFailed(outage)
      } catch (error) {
        this.#onWriteFailed(error)
        if (Object(error).mayHaveRun !== false) doubt = messageOf(error)
      }
      if (pending.length > 0) await this.#pause(attempts)
      if (pending.length > 0 && doubt !== undefined)
        pending = await this.#findOutcomes(pending, version, doubt, refusals < MAX_REFUSED_ATTEMPTS)
    }
    this.#outages.delete('write')
  }

  /** Returns false if the result says nothing, since an outage or an earlier attempt may be its cause. */
  #settle(write: Write, result: boolean | Error, version: string, isInDoubt: boolean): boolean {
    if (result === true) this.#onWritten(write, version)
    else if (isInDoubt || isOutage(result)) return false
    else if (result === false) this.#onStale(write.row)
    else {
      this.failedWrites += 1
      this.#onRefused(write.row, result)
    }
    return true
  }

  /** Settles the writes whose outcome their rows show. Returns those that can be sent again. */
  async #findOutcomes(
    writes: readonly Write[],
    version: string,
    doubt: string,
    mayRepeat: boolean,
  ): Promise<Write[]> {
    const rows = writes.map(({ row }) => row)
    const results = await this.#readVersions('check', rows)
    const fail = ({ row }: Write) => row.onFailed(unknownOutcome(doubt))
    const repeatable: Write[] = []
    const visible: Write[] = []
    for (const [i, write] of writes.entries()) {
      const result = results[i]
      const found = isError(result) ? undefined : result?.version
      // The absence of a row can return: another copy may have seen the new row, and have deleted it.
      const isUnchanged = found !== undefined && found === write.change.expectedVersion
      if (isUnchanged && mayRepeat) repeatable.push(write)
      else if (found === version) visible.push(write)
      else fail(write)
    }
    const isDurable = await this.#confirm(visible, version)
    for (const [i, write] of visible.entries()) {
      if (isDurable[i]) this.#onWritten(write, version)
      else fail(write)
    }
    return repeatable
  }

  /** A row can be visible although no standby has it. There is one attempt, since the standby may stay away. */
  async #confirm(writes: readonly Write[], version: string): Promise<boolean[]> {
    const { storage, kind } = this.#context
    if (storage.confirm === undefined || writes.length === 0) return writes.map(() => true)
    const keys = writes.map(({ row }) => row.key)
    return storage.confirm(kind, keys, version).catch(() => writes.map(() => false))
  }

  /** Tries until the storage responds. Rejects only at the shutdown. */
  async #readVersions(task: Task, items: readonly { readonly key: string }[]): Promise<ReadResult[]> {
    for (let failures = 0; ; failures++) {
      try {
        const results = await this.#read(items, false)
        this.#outages.delete(task)
        return results
      } catch (error) {
        this.#onUnavailable(task, error)
        await this.#pause(failures)
      }
    }
  }

  /** A read that an outage has interrupted is repeated as a whole. */
  async #read(items: readonly { readonly key: string }[], withStates: boolean): Promise<ReadResult[]> {
    const { storage, kind } = this.#context
    const results = await storage.read(kind, keysOf(items), withStates)
    const outage = results.find(isOutage)
    if (outage !== undefined) throw outage
    return results
  }

  #onWritten({ row, change }: Write, version: string): void {
    this.failedWrites = 0
    this.#context.reports.count('writes')
    row.onConfirmed(change.state === undefined ? undefined : version)
  }

  #onStale(row: Row): void {
    this.#context.reports.count('conflicts')
    row.onFailed(staleCopy())
  }

  #onRefused(row: Row, error: Error): void {
    this.#context.reports.countFailure('storage')
    row.onFailed(refusedByStorage(error))
  }

  #onWriteFailed(error: unknown): void {
    this.failedWrites += 1
    this.#onUnavailable('write', error)
  }

  #onUnavailable(task: Task, error: unknown): void {
    const { reports } = this.#context
    const text = describeOutage(messageOf(error))
    if (this.#outages.size === 0) reports.warn('outage', '', `${text}. Calls wait until it is back`)
    reports.countFailure('storage')
    this.#outages.set(task, text)
  }

  #pause(failures: number): Promise<void> {
    return this.#context.sleep(withJitter(backoffDelay(failures, RETRY_MS.min, RETRY_MS.max), Math.random()))
  }
}

export function describeOutage(detail: string): string {
  return `the storage cannot be used: ${detail}`
}

/** The errors of a driver can be of another realm, as in Jest. */
function isError(result: ReadResult): result is Error {
  return result !== undefined && !('version' in result)
}

function isOutage(result: unknown): boolean {
  return typeof result === 'object' && result !== null && 'code' in result && result.code === OUTAGE_CODE
}

function keysOf(items: readonly { readonly key: string }[]): string[] {
  return items.map(({ key }) => key)
}
