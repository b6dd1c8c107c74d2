/** `folkmoot/postgres`: work that only one process does, through the application's `pg` pool. */
import { InvalidArgument, InvalidOption } from '../../errors/errors.ts'
import { assertKnownOptions } from '../../options/checks.ts'
import type { Logger } from '../../options/options.ts'
import { Database } from './database.ts'
import type { PostgresPool } from './pool.ts'
import { Postgres } from './postgres-store.ts'

export { type EndpointOutcome, StoreRefused, StoreUnavailable, TermOver } from '../../errors/stores.ts'
export type { LeadOptions } from '../lead/lead.ts'
export type { Leading } from '../lead/leading.ts'
export type { Term } from '../lead/term.ts'
export type { PostgresClient, PostgresPool } from './pool.ts'
export type { Postgres, PostgresTerm } from './postgres-store.ts'

export interface PostgresOptions {
  /** The table of the locks, which is created if it is missing. Default `folkmoot_leases`. */
  table?: string | undefined
  /** The schema of the table. By default, the `search_path` decides. */
  schema?: string | undefined
  /** Logs when PostgreSQL is unavailable. */
  logger?: Logger | undefined
}

/** PostgreSQL silently truncates longer identifiers. */
const MAX_IDENTIFIER_BYTES = 63

/**
 * Leader election through a `Pool` of the package `pg`.
 *
 * @throws {InvalidArgument | InvalidOption} If an argument or option is invalid.
 * @example
 * await postgres(pool).lead('nightly', ({ signal }) => buildReport(signal), { cluster })
 */
export function postgres(pool: PostgresPool, options: PostgresOptions = {}): Postgres {
  // A Client has connect() too, but its one connection would mix these transactions with others.
  if (typeof pool?.connect !== 'function' || typeof pool.totalCount !== 'number')
    throw new InvalidArgument('postgres: the first argument must be a Pool of the package pg')
  assertKnownOptions('postgres', options, ['table', 'schema', 'logger'])
  const { table = 'folkmoot_leases', schema, logger } = options
  const prefix = schema === undefined ? '' : `${quoted('schema', schema)}.`
  const qualified = prefix + quoted('table', table)
  return new Postgres(new Database(pool, logger), qualified, logger)
}

function quoted(option: string, name: unknown): string {
  if (typeof name === 'string' && /^[^\0]+$/.test(name) && Buffer.byteLength(name) <= MAX_IDENTIFIER_BYTES)
    return `"${name.replaceAll('"', '""')}"`
  throw new InvalidOption(option, name, `a name of 1 to ${MAX_IDENTIFIER_BYTES} bytes`)
}
