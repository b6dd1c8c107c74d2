/** `folkmoot/postgres` with the pools, settings and accidents of real installations. */
import assert from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { type Postgres, type PostgresTerm, postgres } from 'folkmoot/postgres'
import pg from 'pg'
import { eventually } from '../../../support/eventually.ts'
import { testMemberEndings } from '../../../support/servers/member-endings.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { relayTo } from '../../../support/servers/relay.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { MIGRATION } from './migration.ts'
import { campaign, EXPIRE, INVALID, LONG, OVER, open, SHORT } from './stores.ts'

/** Waits until the lease has been extended. */
async function renewal(url: string): Promise<void> {
  const expiry = async () => (await sql(url, 'SELECT expires_at::text FROM folkmoot_leases'))[0].expires_at
  const first = await expiry()
  await eventually('a renewal', async () => (await expiry()) !== first)
}

describe('folkmoot/postgres', { skip: WITHOUT_POSTGRES, concurrency: 3 }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
  })
  const fresh = async () => server.url(await server.database())

  testMemberEndings(async (t) => open(t, await fresh()).store)

  for (const isolation of ['read\\ committed', 'serializable'])
    test(`processes that start together create the table and take turns: ${isolation}`, async (t) => {
      const url = await fresh()
      const tokens: bigint[] = []
      let leaders = 0
      const turns = ['UTC', 'Asia/Seoul', 'America/Lima', 'UTC', 'Asia/Seoul'].map((zone) => {
        const options = `-c timezone=${zone} -c default_transaction_isolation=${isolation}`
        const work = async ({ token, write }: PostgresTerm) => {
          assert.equal(++leaders, 1)
          tokens.push(token)
          await write({ zone })
          leaders -= 1
        }
        return open(t, url, { options }).store.lead('job', work, LONG)
      })
      await Promise.all(turns)
      assert.equal(tokens.length, 5)
      assert.ok(tokens.every((token, i) => i === 0 || token > tokens[i - 1]))
    })

  test('any name is safe, and write() sets and deletes keys', async (t) => {
    const url = await fresh()
    const { pool } = open(t, url, { max: 1 })
    const name = `'; --$1\\한`.padEnd(128, 'x')
    const work = async ({ write }: PostgresTerm) => {
      await write({ a: '1', b: '2' })
      await assert.rejects(write({ a: '\0' }), { code: 'ERR_STORE_REFUSED' })
      await write({ a: null, "'": '"' })
      // The work can use the only connection.
      await pool.query('SELECT 1')
    }
    await postgres(pool, { schema: 'My App', table: 'a"; b.$1' }).lead(name, work, LONG)
    assert.deepEqual(await sql(url, 'SELECT name, holder, data FROM "My App"."a""; b.$1"'), [
      { name, holder: null, data: { b: '2', "'": '"' } },
    ])
    assert.deepEqual((await pool.query('SHOW statement_timeout')).rows, [{ statement_timeout: '0' }])
  })

  test('rejects invalid arguments', async (t) => {
    const { pool, store } = open(t, server.url())
    for (const wrong of [undefined, server.url(), new pg.Client()])
      assert.throws(() => Reflect.apply(postgres, undefined, [wrong]), INVALID)
    for (const options of [{ table: '' }, { table: 'ü'.repeat(32) }, { schema: '\0' }])
      assert.throws(() => postgres(pool, options), { code: 'ERR_INVALID_OPTION' })
    for (const name of ['\0', 'x'.repeat(129)])
      await assert.rejects(
        store.lead(name, () => 0),
        INVALID,
      )
    await assert.rejects(
      store.lead('job', () => 0, { ttl: 1_999 }),
      INVALID,
    )
    await store[Symbol.asyncDispose]()
    await assert.rejects(
      store.lead('job', () => 0),
      INVALID,
    )
  })

  test('accepts the table of a migration and minimal privileges, and rejects on permanent errors', async (t) => {
    const database = await server.database()
    const admin = server.url(database)
    const refuses = (store: Postgres, detail: RegExp) =>
      assert.rejects(
        store.lead('job', () => 0),
        { code: 'ERR_STORE_REFUSED', detail },
      )
    await sql(admin, 'CREATE ROLE app LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC')
    const { store, pool, begin } = open(t, server.url(database, 'app'))
    await refuses(store, /permission denied for schema/)
    await sql(admin, MIGRATION)
    await refuses(store, /permission denied for table/)
    await sql(admin, 'GRANT SELECT, INSERT, UPDATE ON folkmoot_leases TO app')
    await store.lead('job', async ({ fence }) => fence(await begin()), LONG)

    await refuses(postgres(pool, { schema: 'absent', table: 'locks' }), /schema "absent"/)
    await refuses(open(t, server.url('absent')).store, /database "absent"/)
    await refuses(open(t, server.url(database, 'nobody')).store, /role "nobody"/)
    const pooler = await server.pooler(database)
    await refuses(open(t, `${pooler}_absent`).store, /no such database/)
    await refuses(open(t, pooler.replace('postgres@', 'nobody@')).store, /authentication failed|no such user/)
    const ended = open(t, admin)
    await ended.pool.end()
    await refuses(ended.store, /after calling end/)
  })

  for (const way of ['directly', 'through PgBouncer'])
    test(`a fenced transaction delays the next term, but no write: ${way}`, async (t) => {
      const database = await server.database()
      const url = way === 'directly' ? server.url(database) : await server.pooler(database)
      const { store, pool, begin } = open(t, url)
      const term = await campaign(store, LONG)(0)
      const client = await begin()
      await term.fence(client)
      await term.write({ a: '1' })
      await sql(url, EXPIRE)

      const relay = await relayTo(t, url)
      let attempts = 0
      relay.losesResponse = (request) => {
        if (request.includes('greatest(token')) attempts += 1
        return false
      }
      const next = campaign(open(t, relay.url).store, LONG)
      await eventually('the next one has tried', () => attempts >= 2)
      assert.deepEqual(await sql(url, 'SELECT token FROM folkmoot_leases'), [{ token: String(term.token) }])
      await client.query('COMMIT')
      await next(0)

      await assert.rejects(term.fence(client), INVALID)
      await assert.rejects(term.fence(pool), INVALID)
      // Only the database knows that this term is over.
      await client.query('BEGIN')
      await assert.rejects(term.fence(client), OVER)
      assert.ok(term.signal.aborted)
    })

  test('fence() in an old snapshot passes after a renewal, and fails after a take-over', async (t) => {
    const url = await fresh()
    const { store, begin } = open(t, url)
    const term = await campaign(store, LONG)(0)
    const [early, late] = [
      await begin('ISOLATION LEVEL REPEATABLE READ'),
      await begin('ISOLATION LEVEL SERIALIZABLE'),
    ]
    for (const client of [early, late]) await client.query('SELECT 1')
    await sql(url, EXPIRE)
    await early.query(`SET LOCAL idle_in_transaction_session_timeout = '1min'`)
    await term.fence(early)
    const { rows } = await early.query('SHOW idle_in_transaction_session_timeout')
    assert.deepEqual(Object.values(rows[0]), ['1min'])
    await early.query('COMMIT')
    await campaign(open(t, url).store, LONG)(0)
    await assert.rejects(term.fence(late), OVER)
  })

  test('a leader that is cut off in a fenced transaction is replaced, and cannot commit', async (t) => {
    const url = await fresh()
    const relay = await relayTo(t, url)
    const term = await campaign(open(t, relay.url).store, { ttl: 4_000 })(0)
    const client = await open(t, url).begin()
    await term.fence(client)
    relay.isCut = true
    await campaign(open(t, url).store, LONG)(0)
    assert.ok(term.signal.aborted)
    await assert.rejects(client.query('COMMIT'))
    await assert.rejects(term.fence(client), OVER)
  })

  test('recovers from lost responses, and closes their connections', async (t) => {
    const url = await fresh()
    await sql(url, MIGRATION)
    const relay = await relayTo(t, url)
    const toLose = new Set(['greatest(token', 'jsonb_strip_nulls'])
    let statement = ''
    relay.losesResponse = (request) => {
      if (request.includes('folkmoot_leases')) statement = request
      return (
        request.includes('COMMIT\0') &&
        [...toLose].some((part) => statement.includes(part) && toLose.delete(part))
      )
    }
    const { store, pool } = open(t, relay.url, { max: 1 })
    const work = async ({ write }: PostgresTerm) => {
      await write({ a: '1' })
      await write({ a: '2' })
    }
    await store.lead('job', work, { ttl: 4_000 })
    assert.deepEqual([toLose.size, pool.waitingCount], [0, 0])
    assert.deepEqual(await sql(url, 'SELECT version, data FROM folkmoot_leases'), [
      { version: '2', data: { a: '2' } },
    ])
  })

  test('a full pool ends the term, queues few requests, and leads again later', async (t) => {
    const { store, pool, warnings } = open(t, await fresh(), { max: 1 })
    const terms = campaign(store, SHORT)
    const first = await terms(0)
    const client = await pool.connect()
    await eventually('the term ends', () => first.signal.aborted)
    await eventually('it retries', () => pool.waitingCount >= 4)
    assert.ok(pool.waitingCount <= 5)
    assert.match(warnings.join(), /no connection within/)
    client.release()
    assert.ok((await terms(1)).token > first.token)
  })

  test('a term outlasts its connections', async (t) => {
    const database = await server.database()
    const url = server.url(database)
    const term = await campaign(open(t, url, { maxUses: 2 }).store, { ttl: 9_000 })(0)
    await sql(
      server.url(),
      `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '${database}'`,
    )
    await renewal(url)
    for (const a of '123') await term.write({ a })
    term.check()
  })

  test('waits while the database is read-only, and then reconnects', async (t) => {
    const database = await server.database()
    const setting = (value: string) =>
      sql(server.url(), `ALTER DATABASE ${database} SET default_transaction_read_only = ${value}`)
    await sql(server.url(database), MIGRATION)
    await setting('on')
    const { store, warnings } = open(t, server.url(database))
    const terms = campaign(store, LONG)
    await eventually('a warning', () => warnings.some((text) => text.includes('read-only')))
    await setting('off')
    await terms(0)
  })

  test('leaves no statement waiting behind a table lock', async (t) => {
    const url = await fresh()
    await sql(url, MIGRATION)
    const migration = await open(t, url).begin()
    await migration.query('LOCK TABLE folkmoot_leases')
    const terms = campaign(open(t, url).store, SHORT)
    const blocked = `SELECT pid FROM pg_stat_activity WHERE wait_event = 'relation' AND datname = current_database()`
    const { pid } = await eventually('it waits', async () => (await sql(url, blocked)).at(0))
    await eventually('the server ends it', async () =>
      (await sql(url, blocked)).every((row) => row.pid !== pid),
    )
    await migration.query('COMMIT')
    await terms(0)
  })

  test('tokens increase after the row or the table was removed', async (t) => {
    const url = await fresh()
    const terms = campaign(open(t, url).store, LONG)
    for (const [i, accident] of ['DELETE FROM', 'DROP TABLE'].entries()) {
      const term = await terms(i)
      await sql(url, `${accident} folkmoot_leases`)
      await assert.rejects(term.write({ a: '1' }), OVER)
      assert.ok((await terms(i + 1)).token > term.token)
    }
  })

  test('does not commit a transaction that the application left in the pool', async (t) => {
    const url = await fresh()
    const { store, pool } = open(t, url, { max: 1 })
    await pool.query('BEGIN; CREATE TABLE half_done ()')
    await store.lead('job', () => 0, LONG)
    assert.deepEqual(await sql(url, `SELECT to_regclass('half_done') AS found`), [{ found: null }])
  })
})

test('a lease survives a crash, also with synchronous_commit off', { skip: WITHOUT_POSTGRES }, async (t) => {
  const server = await PostgresServer.start(t)
  await sql(server.url(), MIGRATION)
  const { store } = open(t, server.url(), { options: '-c synchronous_commit=off' })
  const term = await campaign(store, LONG)(0)
  await term.write({ a: '1' })
  await server.crash()
  await server.restart()
  await term.write({ b: '2' })
  assert.deepEqual(await sql(server.url(), 'SELECT data FROM folkmoot_leases'), [
    { data: { a: '1', b: '2' } },
  ])
})
