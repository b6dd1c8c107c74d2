/** The table of objects: its creation, its rights, the work of operators, and the cost of a batch. */
import assert from 'node:assert/strict'
import { before, describe, type TestContext, test } from 'node:test'
import { postgres } from 'folkmoot/postgres'
import pg from 'pg'
import { eventually } from '../../../support/eventually.ts'
import { change, dueKeys, statesOf, store } from '../../../support/objects/storage-contract.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { guideSql, NOT_RUN, openStorage, outcomesOf, versionOf } from './storages.ts'

const MIGRATION = guideSql('CREATE TABLE')
const DEFINITION = `SELECT format('%s %s %s %s %s', attname, format_type(atttypid, atttypmod), attcollation,
      attnotnull, pg_get_expr(adbin, adrelid)) AS line
    FROM pg_attribute LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
    WHERE attrelid = 'folkmoot_objects'::regclass AND attnum > 0
  UNION ALL SELECT indexdef FROM pg_indexes WHERE tablename = 'folkmoot_objects'
  UNION ALL SELECT pg_get_triggerdef(oid) || pg_get_functiondef(tgfoid) FROM pg_trigger`
const TABLES = `SELECT schemaname || '.' || tablename AS name FROM pg_tables WHERE tablename LIKE '%objects'
  ORDER BY 1`

const created = (key: string, state = '0') => change(key, undefined, state)
const numbered = (length: number) => Array.from({ length }, (_, i) => `key ${i}`)

describe('the table of objects', { skip: WITHOUT_POSTGRES }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
    await sql(server.url(), 'CREATE ROLE shop LOGIN; CREATE ROLE anon; CREATE ROLE authenticated')
  })

  async function emptyDatabase(t: TestContext, clauses?: string) {
    const database = await server.database(clauses)
    const url = server.url(database)
    return { database, url, ...openStorage(t, url) }
  }

  test('is created by one of many processes, as the guide defines it', async (t) => {
    const { url } = await emptyDatabase(t)
    const keys = numbered(8)
    await Promise.all(keys.map((key) => store(openStorage(t, url).storage, 'kind', created(key))))
    assert.equal((await sql(url, 'SELECT FROM folkmoot_objects')).length, 8)
    const migrated = await emptyDatabase(t)
    await sql(migrated.url, MIGRATION)
    const definition = await sql(url, DEFINITION)
    assert.equal(definition.length, 8 + 2 + 1)
    assert.deepEqual(definition, await sql(migrated.url, DEFINITION))
  })

  test('is separate for each value of the options table and schema', async (t) => {
    const { url } = await emptyDatabase(t)
    const longest = 'x'.repeat(55)
    for (const options of [
      { schema: '다른' },
      { schema: 'public' },
      { table: 'staging' },
      { table: longest },
    ])
      await store(openStorage(t, url, {}, options).storage, 'kind', created('key'))
    assert.deepEqual(
      (await sql(url, TABLES)).map(({ name }) => name),
      [
        'public.folkmoot_objects',
        'public.staging_objects',
        `public.${longest}_objects`,
        '다른.folkmoot_objects',
      ],
    )
    const leader = postgres(new pg.Pool(), { table: `${longest}x` })
    assert.throws(() => leader.storage, { code: 'ERR_INVALID_OPTION', message: /1 to 55 bytes/ })
  })

  test('stays in its first schema, and a process with another table warns', async (t) => {
    const emitWarning = t.mock.method(process, 'emitWarning', () => undefined)
    const { url, pool, storage, warnings } = await emptyDatabase(t)
    const version = await store(storage, 'kind', created('key', '1'))
    await sql(url, 'CREATE SCHEMA tenant')
    const other = openStorage(t, url, { options: '-c search_path=tenant' })
    await store(other.storage, 'kind', created('key', '-1'))
    assert.match(other.warnings.join(), /uses "tenant"."folkmoot_objects", but the schema public has/)
    assert.deepEqual([emitWarning.mock.callCount(), warnings], [1, []])

    assert.equal(pool.totalCount, 1)
    await pool.query('SET search_path = tenant')
    await store(storage, 'kind', change('key', version, '2'))
    assert.deepEqual(await statesOf(storage, 'kind', 'key'), ['2'])
    assert.deepEqual(await statesOf(other.storage, 'kind', 'key'), ['-1'])
  })

  test('works for a role that may not create it, once it has the rights of the guide', async (t) => {
    const { database, url } = await emptyDatabase(t)
    await sql(url, 'REVOKE ALL ON SCHEMA public FROM PUBLIC; GRANT USAGE ON SCHEMA public TO shop')
    const { storage } = openStorage(t, server.url(database, 'shop'))
    assert.match(String(await outcomesOf(storage, 'kind', created('key'))), /permission denied for schema/)
    await sql(url, MIGRATION)
    await assert.rejects(statesOf(storage, 'kind', 'key'), {
      name: 'StoreRefused',
      message: /denied for table/,
    })
    await sql(url, guideSql('GRANT'))
    const first = await store(storage, 'kind', created('key'))
    const second = await store(storage, 'kind', change('key', first, '1', 5))
    assert.equal((await dueKeys(storage, ['kind'])).length, 1)
    await store(storage, 'kind', change('key', second, undefined))
    assert.equal(storage.problem, undefined)

    await sql(url, 'ALTER TABLE folkmoot_objects ENABLE ROW LEVEL SECURITY')
    const hidden = openStorage(t, server.url(database, 'shop')).storage
    await statesOf(hidden, 'kind', 'key')
    assert.match(hidden.problem ?? '', /^Row-level security hides all rows of "public"."folkmoot_objects"/)
  })

  test('is closed to the public roles of Supabase, like the table of locks', async (t) => {
    const { url, store: leader, storage } = await emptyDatabase(t)
    await sql(
      url,
      'ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON TABLES TO anon, authenticated, shop',
    )
    await store(storage, 'kind', created('key'))
    await leader.lead('job', () => undefined)
    const grants = `SELECT DISTINCT table_name::text, grantee::text FROM information_schema.table_privileges
      WHERE table_schema = 'public' AND grantee <> 'postgres' ORDER BY 1, 2`
    const expected = ['folkmoot_leases', 'folkmoot_objects'].map((name) => ({
      table_name: name,
      grantee: 'shop',
    }))
    assert.deepEqual(await sql(url, grants), expected)
    await sql(url, `DROP TABLE folkmoot_objects; DROP FUNCTION folkmoot_objects; ${MIGRATION}`)
    assert.equal((await sql(url, grants)).length, 4)
    await sql(url, guideSql('REVOKE'))
    assert.deepEqual(await sql(url, grants), expected)
  })

  test('lets an operator query, correct and delete rows, and never overwrites that', async (t) => {
    const { url, storage } = await emptyDatabase(t)
    const wallet = await store(storage, 'wallets', created('user:42', '{"balance":-5}\x1e{"v":1}'))
    const cart = await store(storage, 'carts', created('old'), created('new'))
    assert.deepEqual(await sql(url, guideSql('SELECT key')), [{ key: 'user:42', balance: '-5' }])
    await sql(url, guideSql('jsonb_set'))
    assert.deepEqual(await outcomesOf(storage, 'wallets', change('user:42', wallet, '1')), [false])
    assert.deepEqual(await statesOf(storage, 'wallets', 'user:42'), ['{"balance": 0}\x1e{"v":1}'])

    await sql(
      url,
      `UPDATE folkmoot_objects SET updated_at = '2020-01-01', version = DEFAULT WHERE kind = 'carts'`,
    )
    await store(storage, 'carts', change('new', await versionOf(storage, 'carts', 'new'), '1'))
    await sql(url, guideSql('DELETE FROM'))
    assert.deepEqual(await outcomesOf(storage, 'carts', change('old', cart, '1')), [false])
    assert.deepEqual(await statesOf(storage, 'carts', 'old', 'new'), [undefined, '1'])
  })

  test('pages through alarms that an operator has set to the same microsecond', async (t) => {
    const { url, storage } = await emptyDatabase(t)
    await store(storage, 'kind', ...numbered(2_100).map((key) => created(key)))
    await sql(url, `UPDATE folkmoot_objects SET alarm_at = '2026-01-01 00:00:00.000321Z'`)
    const keys = (await dueKeys(storage, ['kind'])).map(({ key }) => key)
    assert.deepEqual(keys, numbered(2_100).sort())
  })

  test('can be partitioned by kind', async (t) => {
    const { url, storage } = await emptyDatabase(t)
    await sql(
      url,
      `${MIGRATION.replace('\n);', ') PARTITION BY LIST (kind);')}
      CREATE TABLE carts PARTITION OF folkmoot_objects FOR VALUES IN ('carts');
      CREATE TABLE others PARTITION OF folkmoot_objects DEFAULT`,
    )
    await store(storage, 'accounts', created('key', '1'))
    await store(storage, 'carts', change('key', await store(storage, 'carts', created('key')), '2'))
    assert.deepEqual(await statesOf(storage, 'accounts', 'key'), ['1'])
    assert.deepEqual([await statesOf(storage, 'carts', 'key'), storage.problem], [['2'], undefined])
  })

  for (const [how, getTransactionStatus] of [
    ['with autocommit', {}],
    ['in transactions', { getTransactionStatus: undefined }],
  ] as const)
    test(`refuses only the keys that it cannot store, ${how}`, async (t) => {
      const { url, pool, storage, warnings } = await emptyDatabase(t, 'ENCODING LATIN1 TEMPLATE template0')
      pool.on('connect', (client) => Object.assign(client, getTransactionStatus))
      await sql(
        url,
        `${MIGRATION} ALTER TABLE folkmoot_objects ADD CONSTRAINT positive CHECK (state::text <> '-1');
        CREATE FUNCTION veto() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''vetoed''; END';
        CREATE TRIGGER veto AFTER INSERT ON folkmoot_objects FOR EACH ROW WHEN (NEW.key = 'veto')
          EXECUTE FUNCTION veto()`,
      )
      const refused = [
        [created('a\0b'), /NUL/],
        [created('\ud800'), /lone surrogate/],
        [created('😀'), /22P05/],
        [created('state', '"한"'), /22P05/],
        [created('no JSON', '{'), /22P02/],
        [created('negative', '-1'), /constraint "positive"/],
        [created('veto'), /vetoed/],
        [created(Array.from({ length: 200 }, () => crypto.randomUUID()).join()), /54000/],
        [change('alarm', undefined, '0', 1e300), /22008/],
      ] as const
      const good = refused.map((_, i) => change(`é${i}`, undefined, `"é${i}"`, i))
      pool.on('remove', () => warnings.push('a connection was closed'))
      const outcomes = await outcomesOf(storage, 'kind', ...refused.flatMap(([bad], i) => [bad, good[i]]))
      for (const [i, [, reason]] of refused.entries()) {
        assert.match(String(outcomes[2 * i]), reason)
        assert.equal(outcomes[2 * i + 1], true)
      }
      assert.equal((await sql(url, 'SELECT FROM folkmoot_objects')).length, good.length)

      const rows = await storage.read('kind', ['😀', 'é1', '\0', 'missing'], true)
      assert.deepEqual(
        rows.map((row) => (row instanceof Error ? row.name : row?.state)),
        ['StoreRefused', '"é1"', 'StoreRefused', undefined],
      )
      assert.match(String(await outcomesOf(storage, '\udc00', created('key'))), /lone surrogate/)
      assert.equal((await dueKeys(storage, ['종류', 'kind', '\0'])).length, good.length)
      await assert.rejects(dueKeys(storage, ['kind', 'other'], Number.NaN), { name: 'StoreRefused' })
      assert.deepEqual(warnings, [])
    })

  test('gives the refusal of a constraint or a trigger its SQLSTATE', async (t) => {
    const { url, storage } = await emptyDatabase(t)
    await sql(
      url,
      `${MIGRATION} ALTER TABLE folkmoot_objects ADD CHECK (state::text <> '-1');
      ${guideSql('CREATE UNIQUE INDEX')}
      CREATE FUNCTION veto() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''vetoed''; END';
      CREATE CONSTRAINT TRIGGER veto AFTER INSERT ON folkmoot_objects INITIALLY DEFERRED
        FOR EACH ROW WHEN (NEW.key = 'veto') EXECUTE FUNCTION veto()`,
    )
    const user = '{"email":"민수"}'
    const changes = [
      created('first', user),
      created('second', user),
      created('negative', '-1'),
      created('veto'),
    ]
    const results = await storage.write('users', changes, crypto.randomUUID())
    assert.deepEqual(
      results.map((result) => result === true || Object(result).sqlState),
      [true, '23505', '23514', 'P0001'],
    )
  })

  test('confirms only the rows that have the version, and neither changes nor waits for any', async (t) => {
    const { url, storage, begin } = await emptyDatabase(t)
    const version = await store(
      storage,
      'kind',
      ...['방', 'changed', 'locked', 'b'].map((key) => created(key)),
    )
    await store(storage, 'kind', change('changed', version, '1'))
    await store(storage, 'other', created('방'))
    const operator = await begin()
    await operator.query(`DELETE FROM folkmoot_objects WHERE key = 'locked'`)
    const tuples = 'SELECT key, xmin::text FROM folkmoot_objects ORDER BY kind, key'
    const before = await sql(url, tuples)
    const confirmed = await storage.confirm?.('kind', ['changed', '방', 'missing', 'locked', 'b'], version)
    assert.deepEqual(confirmed, [false, true, false, false, true])
    assert.deepEqual(await storage.confirm?.('other', ['방'], version), [false])
    assert.deepEqual(await sql(url, tuples), before)
  })

  test('writes the other keys while an operator holds some rows', async (t) => {
    const { storage, begin, warnings } = await emptyDatabase(t)
    const version = await store(storage, 'kind', ...['locked', 'updated', 'free'].map((key) => created(key)))
    const operator = await begin()
    await operator.query(`SELECT FROM folkmoot_objects WHERE key = 'locked' FOR UPDATE;
      UPDATE folkmoot_objects SET state = '7' WHERE key = 'updated';
      INSERT INTO folkmoot_objects (kind, key, state) VALUES ('kind', 'inserted', '7')`)
    const held = [change('locked', version, undefined), change('updated', version, '1'), created('inserted')]
    const outcomes = await outcomesOf(storage, 'kind', change('free', version, '1'), ...held, created('new'))
    assert.deepEqual(outcomes, [true, false, false, false, true])
    assert.deepEqual(await statesOf(storage, 'kind', 'locked', 'updated', 'inserted'), ['0', '0', undefined])
    await operator.query('ROLLBACK')
    await store(storage, 'kind', ...held)
    assert.deepEqual(warnings, [])
  })

  for (const setting of ['statement_timeout', 'lock_timeout'])
    test(`reports a write that the ${setting} has ended as not run`, async (t) => {
      const { url, storage: first, begin } = await emptyDatabase(t)
      await store(first, 'kind', created('first'))
      const { pool, storage, sent } = openStorage(t, url)
      await statesOf(storage, 'kind', 'first')
      await pool.query(`SET ${setting} = 100`)
      const operator = await begin()
      await operator.query('LOCK folkmoot_objects')
      sent.length = 0
      await assert.rejects(store(storage, 'kind', created('a'), created('b')), NOT_RUN)
      assert.equal(sent.length, 1)
      await operator.query('COMMIT')
      await store(storage, 'kind', created('a'), created('b'))
    })

  test('confirms nothing on a connection that the application has left in a transaction', async (t) => {
    const { url, pool, storage } = await emptyDatabase(t)
    await store(storage, 'kind', created('first'))
    const careless = await pool.connect()
    await careless.query('BEGIN')
    careless.release()
    await assert.rejects(store(storage, 'kind', created('key')), { ...NOT_RUN, message: /open transaction/ })
    await store(storage, 'kind', created('second'))

    const hasty = await pool.connect()
    const beginning = hasty.query('BEGIN; SELECT pg_sleep(0.05)')
    hasty.release()
    await assert.rejects(store(storage, 'kind', created('key')), { message: /open transaction/ })
    await beginning
    assert.deepEqual(await sql(url, `SELECT FROM folkmoot_objects WHERE key = 'key'`), [])
    await store(storage, 'kind', created('third'))
  })

  test('repeats a write that a default of SERIALIZABLE has failed', async (t) => {
    const { url, begin, storage: first } = await emptyDatabase(t)
    const version = await store(first, 'kind', created('changed'), created('other'))
    const { storage, sent } = openStorage(t, url, {
      options: '-c default_transaction_isolation=serializable',
    })
    await statesOf(storage, 'kind', 'other')
    // The write takes its snapshot, and then waits for the table until the row has changed.
    const operator = await begin()
    await operator.query(
      `LOCK folkmoot_objects; UPDATE folkmoot_objects SET state = '7' WHERE key = 'changed'`,
    )
    sent.length = 0
    const writing = outcomesOf(
      storage,
      'kind',
      change('changed', version, '1'),
      change('other', version, '1'),
    )
    await eventually(
      'it waits',
      async () => (await sql(url, 'SELECT FROM pg_locks WHERE NOT granted')).length > 0,
    )
    await operator.query('COMMIT')
    assert.deepEqual(await writing, [false, true])
    assert.equal(sent.at(-1)?.text, 'COMMIT')
  })

  test('stops preparing statements behind a pooler that loses them', async (t) => {
    const url = await server.pooler(await server.database())
    const processes = [openStorage(t, url), openStorage(t, url), openStorage(t, url)]
    for (const [i, { storage }] of processes.entries()) await store(storage, 'kind', created(`first ${i}`))
    const { storage, sent, warnings } = processes[2]
    sent.length = 0
    await store(storage, 'kind', created('second'))
    assert.deepEqual([sent.map(({ name }) => name), warnings], [[undefined], []])

    // The first process has prepared its statement, and the session forgets it.
    await sql(url, 'DEALLOCATE ALL')
    await store(processes[0].storage, 'kind', created('third'))
  })

  test('sends one statement for a batch, and prepares only small ones', async (t) => {
    const { storage, sent } = await emptyDatabase(t)
    const version = await store(storage, 'kind', created('update'), created('delete'))
    sent.length = 0
    await store(
      storage,
      'kind',
      change('update', version, '1'),
      change('delete', version, undefined),
      created('a'),
    )
    await store(storage, 'kind', ...numbered(17).map((key) => created(key)))
    await storage.read('kind', numbered(16), true)
    await storage.read('kind', numbered(17), false)
    await dueKeys(storage, numbered(50))
    assert.deepEqual(
      sent.map(({ name }) => name !== undefined),
      [true, false, true, false, false],
    )
  })

  test('reads only the rows that a statement needs, also if the statistics are out of date', async (t) => {
    const { url, pool, storage, sent } = await emptyDatabase(t)
    const version = await store(storage, 'kind', ...numbered(40).map((key) => created(key)))
    const fill = (kind: string, rows: number, step: number) =>
      `INSERT INTO folkmoot_objects (kind, key, state, alarm_at)
        SELECT '${kind}', i, '0', CASE i % ${step} WHEN 0 THEN to_timestamp(i % 7) END FROM generate_series(1, ${rows}) AS i`
    await sql(
      url,
      `ALTER TABLE folkmoot_objects SET (autovacuum_enabled = off); ${fill('old', 5_000, 20)}; ANALYZE`,
    )
    await sql(url, fill('kind', 20_000, 1))
    sent.length = 0
    await storage.read('kind', numbered(20), true)
    const changes = numbered(40).map((key, i) => change(key, version, i % 2 === 0 ? '1' : undefined))
    await store(storage, 'kind', ...changes, created('new'), change('absent', undefined, undefined))
    let pages = 0
    for await (const _page of storage.due(['kind', 'old'], 0, 10_000)) if (++pages === 2) break
    const statements = sent.filter(({ text }) => text.startsWith('WITH'))
    assert.equal(statements.length, 4)
    for (const { text, values } of statements) {
      const { rows } = await pool.query(`EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) ${text}`, values)
      const plan = rows.map((row) => row['QUERY PLAN']).join('\n')
      const counts = [...plan.matchAll(/(?:rows=|Removed by .*: )(\d+)/g)].map(([, count]) => Number(count))
      assert.ok(Math.max(...counts) <= 1_000 && !plan.includes('Seq Scan'), plan)
    }
  })
})
