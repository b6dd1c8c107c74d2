/** The handlers of the overload benchmark, which are the same for every system. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Pool } from 'pg'
import { SeededRandom } from '../../src/util/random.ts'
import { ConnectionPool } from '../../test/support/overload/connection-pool.ts'

const COMPUTE_MS = 2
/** Its mean is `COMPUTE_MS`. */
const UNEVEN = { usualMs: 1, rareMs: 11, oneIn: 10 } as const
const POOL_SIZE = 4
const QUERY_MS = 10
const RESPONSE = Buffer.alloc(100, 1)

export interface Handler {
  title: string
  /** The option of `subscribe()`. */
  concurrency?: number
  /** Set if the handler needs a PostgreSQL server. */
  connect?(url: string): Promise<void>
  run(): Buffer | Promise<Buffer>
}

function computeFor(durationMs: number): Buffer {
  for (const endsAt = performance.now() + durationMs; performance.now() < endsAt; );
  return RESPONSE
}

const compute = () => computeFor(COMPUTE_MS)

const random = new SeededRandom(1)
const uneven = {
  title: `computes for ${UNEVEN.usualMs} ms after an await, and for ${UNEVEN.rareMs} ms in one call of ${UNEVEN.oneIn}`,
  run: () =>
    nextTurn().then(() => computeFor(random.below(UNEVEN.oneIn) === 0 ? UNEVEN.rareMs : UNEVEN.usualMs)),
}

let database: Pool
const postgres = {
  title: `runs a query of ${QUERY_MS} ms on one of ${POOL_SIZE} PostgreSQL connections`,
  async connect(connectionString: string) {
    // The other handlers are measured without the memory of this package.
    const { default: pg } = await import('pg')
    database = new pg.Pool({ connectionString, max: POOL_SIZE })
  },
  run: () => database.query('SELECT pg_sleep($1)', [QUERY_MS / 1_000]).then(() => RESPONSE),
}

function limited(handler: Handler, concurrency: number): Handler {
  return { ...handler, title: `${handler.title}, with a concurrency of ${concurrency}`, concurrency }
}

const pool = new ConnectionPool(POOL_SIZE)

export const HANDLERS = {
  compute: { title: `computes for ${COMPUTE_MS} ms`, run: compute },
  await: { title: `computes for ${COMPUTE_MS} ms after an await`, run: () => nextTurn().then(compute) },
  pool: {
    title: `takes one of ${POOL_SIZE} connections for ${QUERY_MS} ms`,
    concurrency: POOL_SIZE,
    run: () => pool.query(QUERY_MS).then(() => RESPONSE),
  },
  uneven,
  'uneven-limited': limited(uneven, 32),
  postgres,
  'postgres-limited': limited(postgres, POOL_SIZE),
} satisfies Record<string, Handler>

export type HandlerName = keyof typeof HANDLERS

export const needsPostgres = (name: HandlerName): boolean => 'connect' in HANDLERS[name]
