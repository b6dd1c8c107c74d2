/** The handlers of the overload benchmark, which are the same for every system. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { ConnectionPool } from '../../test/support/overload/connection-pool.ts'

const COMPUTE_MS = 2
const POOL_SIZE = 4
const QUERY_MS = 10
const RESPONSE = Buffer.alloc(100, 1)

export interface Handler {
  title: string
  /** The option of `subscribe()`. */
  concurrency?: number
  run(): Buffer | Promise<Buffer>
}

function compute(): Buffer {
  for (const endsAt = performance.now() + COMPUTE_MS; performance.now() < endsAt; );
  return RESPONSE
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
  'cheap-sync': { title: 'returns at once', run: () => RESPONSE },
  'cheap-async': { title: 'returns in the next turn', run: () => nextTurn(RESPONSE) },
} satisfies Record<string, Handler>

export type HandlerName = keyof typeof HANDLERS
