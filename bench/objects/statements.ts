/** How a program without Folkmoot changes a state in PostgreSQL: with prepared statements, and without TLS. */
import pg from 'pg'
import PgBoss from 'pg-boss'

const POOL_SIZE = 16
/** The shortest interval that pg-boss allows, and batches that take every job that is due. */
const WORK_OPTIONS = { batchSize: 2_000, pollingIntervalSeconds: 0.5 }

export const CREATE_STATES =
  'CREATE TABLE IF NOT EXISTS states (key text COLLATE "C" PRIMARY KEY, count bigint, version integer, state json)'

export const CHANGES_CHANNEL = 'changes'

const SWAP = 'UPDATE states SET state = $2, version = version + 1 WHERE key = $1 AND version = $3'
const STATEMENTS = {
  lock: 'SELECT state FROM states WHERE key = $1 FOR UPDATE',
  set: 'UPDATE states SET state = $2 WHERE key = $1',
  get: 'SELECT state, version FROM states WHERE key = $1',
  swap: SWAP,
  notify: `${SWAP} RETURNING pg_notify('${CHANGES_CHANNEL}', json_build_object('key', key, 'state', state)::text)`,
  add: 'UPDATE states SET count = count + 1 WHERE key = $1 RETURNING count',
}

export function poolOf(connectionString: string): pg.Pool {
  return new pg.Pool({ connectionString, max: POOL_SIZE, idleTimeoutMillis: 0 })
}

function run(client: pg.PoolClient, name: keyof typeof STATEMENTS, ...values: unknown[]) {
  return client.query({ name, text: STATEMENTS[name], values })
}

const incremented = (state: { count: number }): string => JSON.stringify({ ...state, count: state.count + 1 })

async function swap(client: pg.PoolClient, statement: 'swap' | 'notify', key: string): Promise<void> {
  for (;;) {
    const [{ state, version }] = (await run(client, 'get', key)).rows
    if ((await run(client, statement, key, incremented(state), version)).rowCount === 1) return
  }
}

const CHANGES = {
  async 'FOR UPDATE'(client: pg.PoolClient, key: string): Promise<void> {
    await client.query('BEGIN')
    const [{ state }] = (await run(client, 'lock', key)).rows
    await run(client, 'set', key, incremented(state))
    await client.query('COMMIT')
  },

  'with a version': (client: pg.PoolClient, key: string) => swap(client, 'swap', key),
  'with a notification': (client: pg.PoolClient, key: string) => swap(client, 'notify', key),

  /** It changes only an integer column, so it can run no code of the program. */
  async 'one UPDATE'(client: pg.PoolClient, key: string): Promise<void> {
    await run(client, 'add', key)
  },
}

export type Change = keyof typeof CHANGES

export async function change(pool: pg.Pool, how: Change, key: string): Promise<void> {
  const client = await pool.connect()
  try {
    await CHANGES[how](client, key)
  } finally {
    client.release()
  }
}

/** It checks no version, so the program must be the only writer. */
export async function write(pool: pg.Pool, key: string, state: object): Promise<void> {
  await pool.query({ name: 'set', text: STATEMENTS.set, values: [key, JSON.stringify(state)] })
}

export async function read(pool: pg.Pool, key: string): Promise<number> {
  const { rows } = await pool.query({ name: 'get', text: STATEMENTS.get, values: [key] })
  return rows[0].state.count
}

/** Returns the function that adds a delayed job. With `onDue`, this process also runs the jobs. */
export async function delayedJobs<Value>(
  connectionString: string,
  queue: string,
  onDue?: (value: Value) => void,
) {
  const boss = new PgBoss({ connectionString, max: POOL_SIZE })
  await boss.start()
  await boss.createQueue(queue)
  if (onDue !== undefined)
    await boss.work<{ value: Value }>(queue, WORK_OPTIONS, async (jobs) => {
      for (const { data } of jobs) onDue(data.value)
    })
  return (dueAt: number, value: Value) => boss.send(queue, { value }, { startAfter: new Date(dueAt) })
}
