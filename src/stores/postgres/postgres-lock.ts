/**
 * The leader lock in PostgreSQL: a row of the lease table. A fenced transaction locks the row
 * `FOR KEY SHARE`. That blocks a change of the token, which is part of a unique key, but no renewal
 * and no write.
 */
import { randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { InvalidArgument } from '../../errors/errors.ts'
import { CLOCK } from '../lead/clock.ts'
import type { Changes, Holding, Lock, Queueing } from '../lead/lock.ts'
import { textAt, valueAt } from '../lead/requests.ts'
import type { Lease, LeaseTable } from './lease-table.ts'
import { ignoreErrorEvents, type PostgresClient } from './pool.ts'

const POLL_MS = 500
const MAX_TIMEOUT_MS = 10_000
const NO_ACTIVE_TRANSACTION = '25P01'

export class PostgresLock implements Lock {
  readonly name: string
  readonly ttl: number
  readonly #table: LeaseTable
  /** The last attempt failed although the lock looked free, as during a fenced transaction. */
  #wasWithheld = false

  constructor(table: LeaseTable, name: string, ttl: number) {
    if (name.includes('\0')) throw new InvalidArgument('lead: PostgreSQL allows no NUL in a name')
    this.#table = table
    this.name = name
    this.ttl = ttl
  }

  async open(): Promise<string> {
    return `${hostname()}, process ${process.pid}, ${randomUUID()}`
  }

  async take(session: string, onTtlStart?: () => void): Promise<Holding | 'held'> {
    const taken = await this.#table.take(this.#leaseOf(session, onTtlStart))
    this.#wasWithheld = taken === undefined
    return taken === undefined ? 'held' : { session, ...taken }
  }

  async renew(session: string, queueing?: Queueing): Promise<'renewed' | 'ended'> {
    return (await this.#table.renew(this.#leaseOf(session, queueing?.onSent))) ? 'renewed' : 'ended'
  }

  async write(holding: Holding, changes: Changes): Promise<Holding | 'over'> {
    const version = holding.version + 1n
    const isWritten = await this.#table.write(this.#leaseOf(holding.session), version, changes)
    return isWritten ? { ...holding, version } : 'over'
  }

  close(session: string): Promise<void> {
    return this.#table.release(this.#leaseOf(session))
  }

  async whenFree(signal: AbortSignal): Promise<void> {
    // All names of the process are polled at the same times, and so in one statement.
    const nextPoll = () => CLOCK.sleep(POLL_MS - (CLOCK.now() % POLL_MS), signal)
    if (this.#wasWithheld) await nextPoll()
    while (!(await this.#table.isFree(this.#leaseOf(''), signal))) await nextPoll()
  }

  /**
   * Keeps the next term from starting until the client's transaction has ended. False if it has
   * already started. It does not read the expiry, which is out of date in an old snapshot.
   */
  async fence(client: PostgresClient, token: bigint): Promise<boolean> {
    if (typeof client?.query !== 'function' || 'totalCount' in client) throw notInTransaction()
    ignoreErrorEvents(client)
    const table = this.#table.name
    try {
      // Detects a client that is not in a transaction, where LOCK fails. The SELECT below would
      // take this lock anyway.
      await client.query(`LOCK TABLE ${table} IN ROW SHARE MODE`)
    } catch (error) {
      throw textAt(error, 'code') === NO_ACTIVE_TRANSACTION ? notInTransaction() : error
    }
    // Libraries differ in their placeholders, so there are none, and the name is hexadecimal.
    const name = `convert_from(decode('${Buffer.from(this.name).toString('hex')}', 'hex'), 'UTF8')`
    // Without a timeout, a process that is paused in the transaction would block every successor.
    const result = await client.query(
      `SELECT CASE WHEN (
        SELECT set_config(setting, least(
          nullif(extract(epoch FROM current_setting(setting)::interval) * 1000, 0), ${this.ttl})::int::text, true)
        FROM ${table} AS lease, (VALUES ('idle_in_transaction_session_timeout')) AS idle (setting)
        WHERE name = ${name} COLLATE "default" AND token = ${token} FOR KEY SHARE OF lease
      ) IS NULL THEN 'lost' ELSE 'held' END AS fence`,
    )
    // TypeORM and pg-promise return the rows themselves.
    const verdict = textAt(Array.isArray(result) ? result : valueAt(result, 'rows'), 0, 'fence')
    if (verdict === 'held' || verdict === 'lost') return verdict === 'held'
    throw new InvalidArgument(
      "fence: the client's query() must resolve with an array of rows, or with { rows }",
    )
  }

  #leaseOf(holder: string, onSent?: () => void): Lease {
    const { name, ttl } = this
    return { name, holder, ttl, timeout: Math.min(Math.floor(ttl / 3), MAX_TIMEOUT_MS), onSent }
  }
}

function notInTransaction(): InvalidArgument {
  return new InvalidArgument('fence: the argument must be a client in a transaction, with a method query()')
}
