/** The storage on a pool whose connections the application holds. */
import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { createRequire } from 'node:module'
import { before, describe, test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { postgres } from 'folkmoot/postgres'
import type pg from 'pg'
import { eventually } from '../../../support/eventually.ts'
import { tolerantMember } from '../../../support/members.ts'
import { change, statesOf, store } from '../../../support/objects/storage-contract.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { NOT_RUN } from './storages.ts'
import { open } from './stores.ts'

const FULL = { ...NOT_RUN, message: /all connections of the pool are in use/ }

/** The most connections that the pool and its spare have lent at once. */
function peakOf(pool: pg.Pool): () => number {
  let [lent, most] = [0, 0]
  pool.on('acquire', () => (most = Math.max(most, ++lent)))
  pool.on('release', () => lent--)
  return () => most
}

/** A second copy of the pool of `pg`, which does not inherit from Node's `EventEmitter`. */
function bundledPool(): typeof pg.Pool {
  const require = createRequire(createRequire(import.meta.url).resolve('pg'))
  delete require.cache[require.resolve('pg-pool')]
  const Pool = require('pg-pool')
  const methods = Object.getOwnPropertyDescriptors(EventEmitter.prototype)
  Object.setPrototypeOf(Pool.prototype, Object.defineProperties({}, methods))
  return Pool
}

describe('the storage on a full pool', { skip: WITHOUT_POSTGRES, concurrency: 2 }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
  })

  const sessionsOf = async (database: string) =>
    (
      await sql(
        server.url(),
        `SELECT FROM pg_stat_activity WHERE datname = '${database}' AND usename IS NOT NULL`,
      )
    ).length

  test('serves twenty requests that call objects inside transactions, from its first statement', async (t) => {
    const { pool, store } = open(t, server.url(await server.database()))
    const peak = peakOf(pool)
    const cluster = await tolerantMember(t, { leavePropagateDelay: 10 })
    const kinds = [store, postgres(pool, { table: 'second' })].map(({ storage }, i) =>
      objects(cluster, `stock-${i}`, {
        storage,
        initial: { sold: 0 },
        methods: { sell: (item) => ++item.sold },
      }),
    )
    const order = async (i: number) => {
      const client = await pool.connect()
      try {
        await client.query('BEGIN')
        return await kinds[i % 2].get(`상품${i}`).sell()
      } finally {
        await client.query('ROLLBACK')
        client.release()
      }
    }
    assert.deepEqual(await Promise.all(Array.from({ length: 20 }, (_, i) => order(i))), Array(20).fill(1))
    assert.equal(peak(), 11)
  })

  test("gives the spare connection the pool's password and listeners, and closes it", async (t) => {
    const database = await server.database()
    await sql(
      server.url(database),
      `CREATE ROLE guarded LOGIN SUPERUSER PASSWORD 'secret'; CREATE SCHEMA app`,
    )
    const login = { host: server.ip, port: server.port, database, user: 'guarded', password: () => 'secret' }
    const { pool, store: opened, begin } = open(t, '', { ...login, max: 1, min: 1 })
    pool.on('connect', (client) => void client.query('SET search_path = app'))
    await begin()
    await store(opened.storage, 'kind', change('a', undefined, '1'))
    assert.deepEqual(await sql(server.url(database), 'SELECT key FROM app.folkmoot_objects'), [{ key: 'a' }])
    await eventually('the spare has closed', async () => (await sessionsOf(database)) === 1)
    await store(opened.storage, 'kind', change('b', undefined, '1'))
  })

  test('gives the spare connection a password that has replaced the former one', async (t) => {
    // The other test of this role runs at the same time.
    const server = await PostgresServer.start(t)
    const database = await server.database()
    await sql(server.url(), 'CREATE ROLE guarded LOGIN SUPERUSER')
    const setPassword = (password: string) => sql(server.url(), `ALTER ROLE guarded PASSWORD '${password}'`)
    await setPassword('first')
    const login = { host: server.ip, port: server.port, database, user: 'guarded', password: 'first' }
    const { pool, store } = open(t, '', { ...login, max: 1 })
    const held = await pool.connect()
    let isRemoved = false
    pool.on('remove', () => (isRemoved = true))
    await statesOf(store.storage, 'kind', 'key')
    await eventually('the spare has closed', () => isRemoved)
    await setPassword('second')
    pool.options.password = 'second'
    assert.deepEqual(await statesOf(store.storage, 'kind', 'key').finally(() => held.release()), [undefined])
  })

  test("has a spare connection for a pool with its own copy of EventEmitter, as Neon's is", async (t) => {
    const pool = new (bundledPool())({ connectionString: server.url(await server.database()), max: 1 })
    assert.equal(pool instanceof EventEmitter, false)
    const held = await pool.connect()
    t.after(() => {
      held.release()
      return pool.end()
    })
    assert.deepEqual(await statesOf(postgres(pool).storage, 'kind', 'key'), [undefined])
  })

  test('outlasts the loss of the idle spare connection', async (t) => {
    const url = server.url(await server.database())
    const { pool, store, begin } = open(t, url, { max: 1 })
    await begin()
    await statesOf(store.storage, 'kind', 'key')
    let isRemoved = false
    pool.on('remove', () => (isRemoved = true))
    await sql(
      url,
      `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND state = 'idle'`,
    )
    await eventually('the spare has noticed', () => isRemoved)
    assert.deepEqual(await statesOf(store.storage, 'kind', 'key'), [undefined])
  })

  test('says that the pool is full if the role may have no further connection, and recovers', async (t) => {
    const database = await server.database()
    await sql(
      server.url(),
      `CREATE ROLE limited LOGIN CONNECTION LIMIT 1; ALTER DATABASE ${database} OWNER TO limited`,
    )
    await statesOf(open(t, server.url(database)).store.storage, 'kind', 'key')
    await sql(server.url(database), 'GRANT ALL ON folkmoot_objects TO limited')
    const { pool, store } = open(t, server.url(database, 'limited'), { max: 1 })
    const held = await pool.connect()
    await assert.rejects(statesOf(store.storage, 'kind', 'key'), FULL)
    held.release()
    assert.deepEqual(await statesOf(store.storage, 'kind', 'key'), [undefined])
  })

  test('opens no connection that would bypass a replaced connect()', async (t) => {
    const { pool, store, begin } = open(t, server.url(await server.database()), { max: 1 })
    const peak = peakOf(pool)
    pool.connect = pool.connect.bind(pool)
    await begin()
    await assert.rejects(statesOf(store.storage, 'kind', 'key'), FULL)
    assert.equal(peak(), 1)
  })
})
