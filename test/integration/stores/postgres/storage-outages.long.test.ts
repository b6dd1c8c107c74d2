/** The storage of objects through crashes, failovers, restores and lost responses. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { before, describe, type TestContext, test } from 'node:test'
import type { ObjectStorage } from 'folkmoot/objects'
import { eventually } from '../../../support/eventually.ts'
import { change, dueKeys, statesOf, store } from '../../../support/objects/storage-contract.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { relayTo } from '../../../support/servers/relay.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { NOT_RUN, openStorage, outcomesOf, versionOf } from './storages.ts'

const WAITING = "SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"

function isUnknown(error: unknown): boolean {
  const { code, mayHaveRun } = Object(error)
  return code === 'ERR_STORE_UNAVAILABLE' && mayHaveRun !== false
}

/** Each kind of statement fails without having run. */
async function assertUnavailable(storage: ObjectStorage, version: string, message: RegExp): Promise<void> {
  const expected = { ...NOT_RUN, message }
  for (const withStates of [true, false])
    await assert.rejects(storage.read('kind', ['key'], withStates), expected)
  for (const expectedVersion of [version, undefined])
    for (const state of ['-1', undefined])
      await assert.rejects(store(storage, 'kind', change('key', expectedVersion, state)), expected)
  await assert.rejects(dueKeys(storage, ['kind']), { message })
}

describe('the storage of objects', { skip: WITHOUT_POSTGRES, concurrency: 4 }, () => {
  const scope = suiteScope()
  let shared: PostgresServer
  before(async () => {
    shared = await PostgresServer.start(scope)
  })

  /** A database with one row, and a storage that reaches it through a relay. */
  async function withRow(t: TestContext, server = shared) {
    const database = await server.database()
    const url = server.url(database)
    const relay = await relayTo(t, url)
    const opened = openStorage(t, relay.url, { max: 1 })
    const version = await store(opened.storage, 'kind', change('key', undefined, '1'))
    return { database, url, relay, version, ...opened }
  }

  test('reports a missing trigger, and its repair', async (t) => {
    const { url, storage } = await withRow(t)
    assert.equal(storage.problem, undefined)
    await sql(url, 'ALTER TABLE folkmoot_objects DISABLE TRIGGER new_version')
    const second = openStorage(t, url).storage
    await statesOf(second, 'kind', 'key')
    assert.match(second.problem ?? '', /^The trigger new_version of "public"."folkmoot_objects" is missing/)
    await sql(url, 'ALTER TABLE folkmoot_objects ENABLE TRIGGER new_version')
    await eventually('the repair is seen', async () => {
      await statesOf(second, 'kind', 'key')
      return second.problem === undefined
    })
  })

  test('does not create a dropped table again, also when it inspects it', async (t) => {
    const { url, storage, sent } = await withRow(t)
    await sql(url, 'DROP TABLE folkmoot_objects')
    sent.length = 0
    const read = () => assert.rejects(statesOf(storage, 'kind', 'key'), NOT_RUN)
    const isInspected = () => sent.some(({ text }) => text.includes('pg_trigger'))
    await eventually('it inspects the table', () => read().then(isInspected), { every: 500 })
    for (let i = 0; i < 5; i++) await read()
    assert.ok(!sent.some(({ text }) => text.includes('CREATE')))
  })

  test('lets the server end the statements that wait for a locked table', async (t) => {
    const { url, storage, version } = await withRow(t)
    const operator = await openStorage(t, url).begin()
    await operator.query('LOCK folkmoot_objects')
    await assert.rejects(store(storage, 'kind', change('key', version, '2')), isUnknown)
    await assert.rejects(store(storage, 'kind', change('other', undefined, '1')), NOT_RUN)
    await eventually('only the first one still waits', async () => (await sql(url, WAITING)).length === 1)
    await operator.query('COMMIT')
    await store(storage, 'kind', change('other', undefined, '1'))
  })

  test('fails a write whose response is lost, and the row shows its version', async (t) => {
    const { url, relay, storage, version } = await withRow(t)
    const next = randomUUID()
    relay.losesResponse = (request) => request.includes(next)
    await assert.rejects(storage.write('kind', [change('key', version, '2')], next), isUnknown)
    relay.losesResponse = () => false

    // After a failure, a write has a transaction, and only the loss of its commit leaves it in doubt.
    const isInTransaction = async () =>
      (await sql(url, `${WAITING.replace("wait_event_type = 'Lock'", 'backend_xid IS NOT NULL')}`)).length > 0
    const last = randomUUID()
    relay.losesResponse = (request) => request.includes(last)
    const undone = assert.rejects(storage.write('kind', [change('key', next, '3')], last), NOT_RUN)
    await eventually('it has written', isInTransaction, { every: 20 })
    relay.reset()
    await undone
    await eventually('it has rolled back', async () => !(await isInTransaction()))
    const direct = openStorage(t, url).storage
    assert.equal(await versionOf(direct, 'kind', 'key'), next)

    relay.losesResponse = (request) => request.includes('COMMIT\0')
    const doubted = assert.rejects(storage.write('kind', [change('key', next, '3')], last), isUnknown)
    await eventually('it has committed', async () => (await versionOf(direct, 'kind', 'key')) === last)
    relay.reset()
    await doubted
    relay.losesResponse = () => false
    assert.deepEqual(await statesOf(storage, 'kind', 'key'), ['3'])
  })

  test('keeps the results of the first half of a batch if an outage stops the second', async (t) => {
    const { url, storage } = await withRow(t)
    await sql(
      url,
      `CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE query_canceled; END';
      CREATE TRIGGER fail AFTER INSERT ON folkmoot_objects FOR EACH ROW WHEN (NEW.key = 'd') EXECUTE FUNCTION fail()`,
    )
    const changes = ['a', 'b', 'c', 'd'].map((key) => change(key, undefined, key === 'b' ? '{' : '1'))
    const outcomes = await outcomesOf(storage, 'kind', ...changes)
    assert.match(outcomes.join('\n'), /^true\n.*refused.*\n.*unavailable.*\n.*unavailable.*$/)
    assert.deepEqual(await statesOf(storage, 'kind', 'a', 'b', 'c', 'd'), [
      '1',
      undefined,
      undefined,
      undefined,
    ])
  })

  test('ends a batch in time if an import holds all its keys', async (t) => {
    const { url, storage } = await withRow(t)
    const operator = await openStorage(t, url).begin()
    await operator.query(`INSERT INTO folkmoot_objects (kind, key) SELECT 'kind', generate_series(0, 999)`)
    const changes = Array.from({ length: 1_000 }, (_, i) => change(String(i), undefined, '1'))
    // Without a limit, the search would take 400 s.
    const outcomes = await outcomesOf(storage, 'kind', ...changes)
    assert.ok(outcomes.every((outcome) => outcome !== true))
    assert.match(String(outcomes.at(-1)), /refused a locked row.*55P03/)
  })

  test('loses no confirmed write in a crash, even with synchronous_commit off', async (t) => {
    const server = await PostgresServer.start(t)
    await server.crash()
    await server.restart('synchronous_commit=off', 'wal_writer_delay=10s')
    const { url, pool, storage, version } = await withRow(t, server)
    await sql(url, 'CHECKPOINT')
    let latest = version
    for (let i = 2; i <= 10; i++) latest = await store(storage, 'kind', change('key', latest, String(i)))
    assert.deepEqual((await pool.query('SHOW synchronous_commit')).rows, [{ synchronous_commit: 'off' }])
    await server.crash()
    await eventually('the pool has noticed', () => pool.totalCount === 0)
    const direct = openStorage(t, url).storage
    await assertUnavailable(direct, latest, /ECONNREFUSED/)
    await server.restart()
    assert.deepEqual(await statesOf(storage, 'kind', 'key'), ['10'])
    await store(direct, 'kind', change('key', latest, '11'))
  })

  test('confirms nothing on a replica, and takes no old copy for current after it has taken over', async (t) => {
    const primary = await PostgresServer.start(t)
    const { database, relay, pool, storage, version } = await withRow(t, primary)
    const replica = await primary.replica(t)
    await replica.crash()
    const lost = await store(storage, 'kind', change('key', version, '2'))
    await primary.crash()
    await replica.restart()
    relay.switchTo(replica.url())
    await eventually('the pool has noticed', () => pool.totalCount === 0)
    await assertUnavailable(storage, version, /read-only/)

    await replica.promote()
    const other = openStorage(t, replica.url(database)).storage
    await store(other, 'kind', change('key', version, '"confirmed"'))
    assert.deepEqual(await outcomesOf(storage, 'kind', change('key', lost, '3')), [false])
    assert.deepEqual(await statesOf(storage, 'kind', 'key'), ['"confirmed"'])
  })

  test('leaves a former primary that has become read-only', async (t) => {
    const former = await PostgresServer.start(t)
    const { database, relay, pool, storage, version } = await withRow(t, former)
    const successor = await former.replica(t)
    await successor.promote()
    await store(openStorage(t, successor.url(database)).storage, 'kind', change('key', version, '10'))
    // Its plan is cached on the connection that remains open.
    for (let i = 0; i < 10; i++) await statesOf(storage, 'kind', 'key')
    await sql(former.url(), 'ALTER SYSTEM SET default_transaction_read_only = on')
    await sql(former.url(), 'SELECT pg_reload_conf()')
    const isReadOnly = async () =>
      (await pool.query('SHOW transaction_read_only')).rows[0].transaction_read_only
    await eventually('it is read-only', async () => (await isReadOnly()) === 'on')
    relay.switchTo(successor.url())
    await assert.rejects(statesOf(storage, 'kind', 'key'), { ...NOT_RUN, message: /read-only/ })
    assert.deepEqual(await statesOf(storage, 'kind', 'key'), ['10'])
  })

  test('waits through each step of a restore, and then finds the restored rows', async (t) => {
    const { database, url, storage, version, warnings } = await withRow(t)
    const dump = `${database}.dump`
    await shared.run('pg_dump', database, '--format=custom', '--file', dump)
    const newer = await store(storage, 'kind', change('key', version, '2'))
    await sql(url, 'DROP TABLE folkmoot_objects; DROP FUNCTION folkmoot_objects')
    await assertUnavailable(storage, version, /does not exist/)
    assert.match(
      warnings.join(),
      /objects wait, because "public"."folkmoot_objects" or its primary key is missing/,
    )
    for (const section of ['pre-data', 'data']) {
      await shared.run('pg_restore', database, '--exit-on-error', '--section', section, dump)
      await assertUnavailable(storage, version, /42P10/)
    }
    await shared.run('pg_restore', database, '--exit-on-error', '--section', 'post-data', dump)
    assert.deepEqual(await outcomesOf(storage, 'kind', change('key', newer, '3')), [false])
    await store(storage, 'kind', change('key', version, '4'))

    await shared.run('pg_restore', database, '--clean', '--single-transaction', dump)
    assert.deepEqual(await storage.read('kind', ['key'], true), [{ version, state: '1', alarm: undefined }])
    await store(storage, 'kind', change('key', version, '5'))
  })
})
