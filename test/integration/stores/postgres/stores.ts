/** Stores on pools of their own, which end with their test. */
import { once } from 'node:events'
import { type Postgres, type PostgresOptions, type PostgresTerm, postgres } from 'folkmoot/postgres'
import pg from 'pg'
import { eventually } from '../../../support/eventually.ts'
import type { Scope } from '../../../support/servers/programs.ts'

export const SHORT = { ttl: 2_000 }
/** No stall of a busy machine ends such a term. */
export const LONG = { ttl: 600_000 }
export const OVER = { code: 'ERR_TERM_OVER' }
export const INVALID = { code: 'ERR_INVALID_ARGUMENT' }
export const EXPIRE = 'UPDATE folkmoot_leases SET expires_at = now()'

export function open(
  t: Scope,
  connectionString: string,
  config: pg.PoolConfig = {},
  options: PostgresOptions = {},
) {
  const pool = new pg.Pool({ connectionString, ...config })
  const warnings: string[] = []
  const ignore = () => undefined
  const logger = { debug: ignore, info: ignore, error: ignore, warn: (text: string) => warnings.push(text) }
  const store = postgres(pool, { logger, ...options })
  const clients: pg.PoolClient[] = []
  t.after(async () => {
    for (const client of clients) client.release(true)
    await store[Symbol.asyncDispose]()
    if (!pool.ending) void pool.end()
  })
  /** A connection with an open transaction, until the test ends. */
  const begin = async (mode = '') => {
    const client = await pool.connect()
    clients.push(client)
    await client.query(`BEGIN ${mode}`)
    return client
  }
  return { pool, store, warnings, begin }
}

/** Leads until the store is disposed. The function waits for the term with this index. */
export function campaign(
  store: Postgres,
  options: { ttl: number },
  name = 'job',
): (index: number) => Promise<PostgresTerm> {
  const terms: PostgresTerm[] = []
  const work = async (term: PostgresTerm) => {
    terms.push(term)
    await once(term.signal, 'abort')
  }
  store.lead(name, work, options).catch(() => undefined)
  return (index) => eventually(`term ${index} begins`, () => terms.at(index), { every: 20 })
}
