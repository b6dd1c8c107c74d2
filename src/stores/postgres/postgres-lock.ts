/**
 * The leader lock in PostgreSQL: one row for each name, with an expiry on the database's clock.
 * Advisory locks belong to a connection, which pools close and poolers share.
 *
 *     holder     the session; null after a release
 *     token      the term's fencing token
 *     version    the number of writes of the term
 *     data       the keys that leaders have written
 *
 * A fenced transaction locks the row `FOR KEY SHARE`. That blocks a change of the token, which is
 * part of a unique key, but no renewal and no write.
 */
import { randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { InvalidArgument } from '../../errors/errors.ts'
import { CLOCK } from '../lead/clock.ts'
import type { Changes, Holding, Lock } from '../lead/lock.ts'
import { integerAt, listAt, textAt } from '../lead/requests.ts'
import type { Database } from './database.ts'
import { type PostgresClient, survivesErrors } from './pool.ts'

const POLL_MS = 500
const MAX_TIMEOUT_MS = 10_000
const NO_ACTIVE_TRANSACTION = '25P01'

const HELD = 'name = $1 AND holder = $2 AND expires_at > clock_timestamp()'
const FREE = '(holder IS NULL OR expires_at <= clock_timestamp())'
const EXPIRY = `clock_timestamp() + $3::int * interval '1 millisecond'`
/** Tokens follow the clock, so they also increase after the row was deleted or a commit was lost. */
const MICROSECONDS = '(extract(epoch FROM clock_timestamp()) * 1000000)::bigint'

export class PostgresLock implements Lock {
  readonly name: string
  readonly ttl: number
  readonly #database: Database
  readonly #table: string
  /** The lock had expired and could not be taken, as during a fenced transaction. */
  #wasWithheld = false

  /** `table` is a quoted identifier. */
  constructor(database: Database, table: string, name: string, ttl: number) {
    if (name.includes('\0')) throw new InvalidArgument('lead: PostgreSQL allows no NUL in a name')
    this.#database = database
    this.#table = table
    this.name = name
    this.ttl = ttl
  }

  async open(): Promise<string> {
    return `${hostname()}, process ${process.pid}, ${randomUUID()}`
  }

  async take(session: string): Promise<Holding | 'held'> {
    const table = this.#table
    // It never waits for the row, since the holder's statements would queue behind it.
    const row = await this.#ask(
      'the lock',
      `WITH free AS (SELECT name FROM ${table} WHERE name = $1 AND ${FREE} FOR UPDATE SKIP LOCKED),
      taken AS (
        UPDATE ${table}
        SET holder = $2, token = greatest(token + 1, ${MICROSECONDS}), version = 0, expires_at = ${EXPIRY}
        WHERE name IN (SELECT name FROM free) RETURNING token, version),
      added AS (
        INSERT INTO ${table} (name, holder, token, version, expires_at, data)
        SELECT $1, $2, ${MICROSECONDS}, 0, ${EXPIRY}, '{}'
        WHERE NOT EXISTS (SELECT 1 FROM ${table} WHERE name = $1)
        ON CONFLICT DO NOTHING RETURNING token, version)
      SELECT token::text, version::text FROM taken
      UNION ALL SELECT token::text, version::text FROM added
      UNION ALL SELECT token::text, version::text FROM ${table} WHERE ${HELD}`,
      [session, this.ttl],
    )
    this.#wasWithheld = row === undefined
    if (row === undefined) return 'held'
    return { session, token: integerAt(row, 'token'), version: integerAt(row, 'version') }
  }

  async renew(session: string): Promise<'renewed' | 'ended'> {
    const text = `UPDATE ${this.#table} SET expires_at = ${EXPIRY} WHERE ${HELD} RETURNING 1`
    return (await this.#ask('a renewal', text, [session, this.ttl])) === undefined ? 'ended' : 'renewed'
  }

  async write(holding: Holding, changes: Changes): Promise<Holding | 'over'> {
    const version = holding.version + 1n
    // A repeated write changes nothing, and one that was overtaken finds no row.
    const row = await this.#ask(
      'a write',
      `UPDATE ${this.#table} SET data = jsonb_strip_nulls(data || $4::text::jsonb), version = $3
      WHERE ${HELD} AND version <= $3 RETURNING 1`,
      [holding.session, String(version), JSON.stringify(changes)],
    )
    return row === undefined ? 'over' : { ...holding, version }
  }

  async close(session: string): Promise<void> {
    const text = `UPDATE ${this.#table} SET holder = NULL WHERE name = $1 AND holder = $2`
    await this.#ask('a release', text, [session])
  }

  async whenFree(signal: AbortSignal): Promise<void> {
    if (this.#wasWithheld) await CLOCK.sleep(POLL_MS, signal)
    const text = `SELECT 1 FROM ${this.#table} WHERE name = $1 AND NOT ${FREE}`
    while ((await this.#ask('the lock', text, [], signal)) !== undefined) await CLOCK.sleep(POLL_MS, signal)
  }

  /**
   * Keeps the next term from starting until the client's transaction has ended. False if it has
   * already started. It does not read the expiry, which is out of date in an old snapshot.
   */
  async fence(client: PostgresClient, token: bigint): Promise<boolean> {
    if (typeof client?.query !== 'function' || 'totalCount' in client) throw notInTransaction()
    survivesErrors(client)
    try {
      // The SELECT takes this lock anyway, but only LOCK fails outside of a transaction.
      await client.query(`LOCK TABLE ${this.#table} IN ROW SHARE MODE`)
    } catch (error) {
      throw textAt(error, 'code') === NO_ACTIVE_TRANSACTION ? notInTransaction() : error
    }
    // Without a timeout, a process that is paused in the transaction would block every successor.
    const result = await client.query(
      `SELECT set_config(setting, least(
        nullif(extract(epoch FROM current_setting(setting)::interval) * 1000, 0), $3::int)::int::text, true)
      FROM ${this.#table} AS lease, (VALUES ('idle_in_transaction_session_timeout')) AS idle (setting)
      WHERE name = $1 AND token = $2 FOR KEY SHARE OF lease`,
      [this.name, String(token), this.ttl],
    )
    return listAt(result, 'rows').length > 0
  }

  #ask(purpose: string, text: string, values: unknown[], signal?: AbortSignal): Promise<unknown> {
    return this.#database.ask({
      purpose: `${purpose} of ${JSON.stringify(this.name)} in ${this.#table}`,
      text,
      values: [this.name, ...values],
      timeout: Math.min(Math.floor(this.ttl / 3), MAX_TIMEOUT_MS),
      signal,
      create: `CREATE TABLE IF NOT EXISTS ${this.#table} (
        name text PRIMARY KEY, holder text, token bigint NOT NULL, version bigint NOT NULL,
        expires_at timestamptz NOT NULL, data jsonb NOT NULL, UNIQUE (name, token))`,
    })
  }
}

function notInTransaction(): InvalidArgument {
  return new InvalidArgument('fence: the argument must be a client of pool.connect(), after BEGIN')
}
