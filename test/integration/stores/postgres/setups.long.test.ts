/** `folkmoot/postgres` with several schemas, mistakes in its settings, and many names. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { before, describe, test } from 'node:test'
import type { PostgresOptions, PostgresTerm } from 'folkmoot/postgres'
import { eventually } from '../../../support/eventually.ts'
import { processWarnings, warningWith } from '../../../support/process-warnings.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import type { Scope } from '../../../support/servers/programs.ts'
import { relayTo } from '../../../support/servers/relay.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { MIGRATION } from './migration.ts'
import { campaign, LONG, open, SHORT } from './stores.ts'

const NO_LOGGER = { logger: undefined }

describe('folkmoot/postgres', { skip: WITHOUT_POSTGRES, concurrency: 2 }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
    await sql(server.url(), `CREATE ROLE web LOGIN SUPERUSER; CREATE ROLE worker LOGIN SUPERUSER`)
  })
  const fresh = async () => server.url(await server.database())

  /** Two roles that each have a schema of their name, which comes first on the default `search_path`. */
  async function roles(t: Scope, options: PostgresOptions) {
    const database = await server.database()
    await sql(server.url(database), 'CREATE SCHEMA AUTHORIZATION web; CREATE SCHEMA AUTHORIZATION worker')
    return ['web', 'worker'].map((role) => open(t, server.url(database, role), {}, options))
  }

  test('warns of a second lease table that is created at the same moment', async (t) => {
    const stores = await roles(t, { table: 'together', ...NO_LOGGER })
    await Promise.all(stores.map(({ store }) => campaign(store, LONG)(0)))
    await warningWith('"web"."together"', '"worker"."together"', 'option schema')
  })

  test('warns each store once of a second lease table that appears later', async (t) => {
    const [web, worker] = await roles(t, { table: 'later' })
    await campaign(web.store, SHORT)(0)
    for (const _ of [1, 2]) await worker.store.lead('job', () => 0)
    await eventually('the first one is warned too', () => web.warnings.length > 0)
    await warningWith('uses "web"."later"', '"worker"."later"')
    assert.equal(worker.warnings.filter((text) => text.includes('option schema')).length, 1)
  })

  test('with `schema`, roles share one table, and other tables cause no warning', async (t) => {
    const [web, worker] = await roles(t, { table: 'chosen', schema: 'public' })
    for (const table of ['public.chosen', 'web.chosen'])
      await web.pool.query(MIGRATION.replace('folkmoot_leases', table))
    await web.store.lead('job', ({ write }) => write({ web: '1' }))
    await worker.store.lead('job', ({ write }) => write({ worker: '1' }))
    const { rows } = await web.pool.query('SELECT data FROM public.chosen')
    assert.deepEqual(rows, [{ data: { web: '1', worker: '1' } }])
    assert.ok(![...processWarnings, ...web.warnings].join().includes('chosen'))
  })

  test('keeps its table when the search path of a connection changes', async (t) => {
    const url = await fresh()
    await sql(url, `CREATE SCHEMA tenant ${MIGRATION}`)
    const { store, pool, begin } = open(t, url, { max: 1 })
    const term = await campaign(store, LONG)(0)
    await pool.query('SET search_path = tenant')
    await term.write({ a: '1' })
    await term.fence(await begin())
    assert.deepEqual(await sql(url, 'SELECT data FROM public.folkmoot_leases'), [{ data: { a: '1' } }])
  })

  test('rejects the mistakes that pg finds itself', async (t) => {
    await sql(server.url(), `CREATE ROLE guarded LOGIN SUPERUSER PASSWORD 'right'`)
    for (const [url, detail] of [
      [server.url('postgres', 'guarded'), /password must be/],
      [server.url('postgres', 'guarded:wrong'), /password authentication failed/],
      [server.url('postgres?sslmode=verify-full'), /does not support SSL/],
      [server.url('postgres', 'guarded:a#b'), /Invalid URL/],
    ] as const) {
      const led = open(t, url).store.lead('job', () => 0, { signal: AbortSignal.timeout(20_000) })
      await assert.rejects(led, { code: 'ERR_STORE_REFUSED', detail })
    }
  })

  test('tries a refused login once for 300 names', async (t) => {
    const { store, pool } = open(t, server.url('postgres', 'unknown'))
    const connect = t.mock.method(pool, 'connect')
    const leads = Array.from({ length: 300 }, (_, n) => store.lead(`job ${n}`, () => 0))
    await Promise.all(leads.map((led) => assert.rejects(led, { code: 'ERR_STORE_REFUSED' })))
    assert.equal(connect.mock.callCount(), 1)
  })

  test('a name that row-level security refuses does not affect others', async (t) => {
    const database = await server.database()
    await sql(
      server.url(database),
      `${MIGRATION} CREATE ROLE tenant LOGIN; GRANT ALL ON folkmoot_leases TO tenant;
      ALTER TABLE folkmoot_leases ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON folkmoot_leases USING (name = 'own')`,
    )
    const { store } = open(t, server.url(database, 'tenant'))
    const outcomes = ['own', 'foreign'].map((name) => store.lead(name, () => 'led').catch(({ code }) => code))
    assert.deepEqual(await Promise.all(outcomes), ['led', 'ERR_STORE_REFUSED'])
  })

  test('warns without a logger while the server is silent or read-only', async (t) => {
    const url = await fresh()
    await sql(url, MIGRATION)
    const relay = await relayTo(t, url)
    relay.isCut = true
    campaign(open(t, relay.url, {}, NO_LOGGER).store, LONG)
    // Its polls succeed.
    campaign(open(t, url, { options: '-c default_transaction_read_only=on' }, NO_LOGGER).store, LONG)
    await Promise.all([warningWith('PostgreSQL or its pool has not responded'), warningWith('read-only')])
  })

  test('outlasts passing errors, and escapes their text', async (t) => {
    const url = await fresh()
    await sql(url, MIGRATION)
    for (const [state, message] of [
      ['54000', 'database is not accepting commands to avoid wraparound data loss'],
      ['53100', 'disk full'],
      ['57P03', 'starting up'],
    ]) {
      await sql(
        url,
        `CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS
          $$ BEGIN RAISE USING errcode = '${state}', message = E'${message}\\x1b[31m\\n'; END $$;
        CREATE TRIGGER fail BEFORE INSERT ON folkmoot_leases FOR EACH ROW EXECUTE FUNCTION fail()`,
      )
      const { store, warnings } = open(t, url)
      const led = store.lead(state, () => 'led', LONG)
      await Promise.race([led, eventually('a warning', () => warnings.at(0))])
      assert.ok(warnings[0].includes(`${message}\\x1b[31m\\n`), warnings[0])
      await sql(url, 'DROP FUNCTION fail CASCADE')
      assert.equal(await led, 'led')
    }
  })

  test('300 names at a round trip of 30 ms end no term, and leave the pool to the application', async (t) => {
    const url = await fresh()
    await sql(
      url,
      `${MIGRATION} INSERT INTO folkmoot_leases
      SELECT 'job ' || i, 'another', 1, 0, now() + interval '1 hour', '{}' FROM generate_series(0, 149) i`,
    )
    const { store, pool, warnings } = open(t, (await relayTo(t, url, 30)).url, { max: 10 })
    let [borrowed, mostBorrowed] = [0, 0]
    pool.on('acquire', () => (mostBorrowed = Math.max(mostBorrowed, ++borrowed)))
    pool.on('release', () => borrowed--)
    const terms: PostgresTerm[] = []
    const work = (term: PostgresTerm) => {
      terms.push(term)
      return once(term.signal, 'abort')
    }
    for (let i = 0; i < 300; i++) store.lead(`job ${i}`, work, { ttl: 5_000 }).catch(() => undefined)
    const own = `FROM folkmoot_leases WHERE holder <> 'another'`
    await eventually(
      'every term has outlasted its ttl',
      async () => {
        const [{ count }] = await sql(
          url,
          `SELECT count(*) ${own} AND expires_at > to_timestamp(token / 1e6 + 11)`,
        )
        return count === '150' || terms.some(({ signal }) => signal.aborted)
      },
      { every: 500 },
    )
    assert.deepEqual(
      [terms.length, terms.filter(({ signal }) => signal.aborted).length],
      [150, 0],
      warnings.join(),
    )
    await store[Symbol.asyncDispose]()
    assert.deepEqual(await sql(url, `SELECT name ${own}`), [])
    assert.ok(mostBorrowed < 10, `${mostBorrowed} connections at once`)
  })

  test('a locked row delays no renewal, release or take-over of other names', async (t) => {
    const url = await fresh()
    const [one, other] = [open(t, url), open(t, url)]
    const names = ['fenced', 'locked', 'free']
    const [fenced, locked, free] = await Promise.all(
      names.map((name) => campaign(one.store, { ttl: 4_000 }, name)(0)),
    )
    const client = await other.begin()
    await fenced.fence(client)
    await client.query(`SET LOCAL idle_in_transaction_session_timeout = 0;
      SELECT FROM folkmoot_leases WHERE name = 'locked' FOR UPDATE`)
    await eventually('the locked name is not renewed', () => locked.signal.aborted)
    for (const term of [fenced, free]) await term.write({ a: '1' })

    const next = names.map((name) => campaign(other.store, LONG, name))
    await one.store[Symbol.asyncDispose]()
    await next[2](0)
    const unchanged = `SELECT name FROM folkmoot_leases WHERE token IN (${fenced.token}, ${locked.token})`
    assert.equal((await sql(url, unchanged)).length, 2)
    await client.query('COMMIT')
    await Promise.all(next.map((term) => term(0)))
  })

  test('a name that the database refuses does not affect others, and equal names take turns', async (t) => {
    await sql(server.url(), `CREATE DATABASE latin ENCODING 'LATIN1' TEMPLATE template0`)
    const { store } = open(t, server.url('latin'))
    const leading = new Set<string>()
    const outcomes = ['a', '한', 'a', 'NULL', '{"ü",\\}', 'a'].map((name) => {
      const work = async ({ write }: PostgresTerm) => {
        assert.ok(!leading.has(name))
        leading.add(name)
        await write({ a: '1' })
        return leading.delete(name)
      }
      return store.lead(name, work, LONG).catch(({ code }) => code)
    })
    assert.deepEqual(await Promise.all(outcomes), [true, 'ERR_STORE_REFUSED', true, true, true, true])
  })
})
