/** The option `schema`, and tables of the same name in other schemas. */
import assert from 'node:assert/strict'
import { before, describe, type TestContext, test } from 'node:test'
import type { PostgresOptions } from 'folkmoot/postgres'
import { eventually } from '../../../support/eventually.ts'
import { change, statesOf, store } from '../../../support/objects/storage-contract.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { relayTo } from '../../../support/servers/relay.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { guideSql, openStorage } from './storages.ts'

const OWN_SCHEMA = { schema: 'folkmoot' }
const TABLES = `SELECT schemaname || '.' || tablename AS name FROM pg_tables
  WHERE tablename LIKE 'folkmoot%' ORDER BY 1`

const tablesAt = async (url: string) => (await sql(url, TABLES)).map(({ name }) => name)
const refusal = (detail: RegExp) => ({ code: 'ERR_STORE_REFUSED', detail })

describe('the schema of the tables', { skip: WITHOUT_POSTGRES }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
  })
  const fresh = async () => server.url(await server.database())

  /** A storage whose connections run `SET search_path`, as in an application with tenants. */
  function asTenant(t: TestContext, url: string, path: string, options?: PostgresOptions) {
    const { pool, storage } = openStorage(t, url, {}, options)
    pool.on('connect', (client) => void client.query(`SET search_path = ${path}`))
    return storage
  }

  test('is created once by leaders and storages that start together', async (t) => {
    const url = await fresh()
    const schema = `it's "한" \\ %s $$`
    const starts = ['가', '나', '다', '라'].flatMap((key) => [
      store(openStorage(t, url, {}, { schema }).storage, 'kind', change(key, undefined, '1')),
      openStorage(t, url, {}, { schema }).store.lead(key, () => undefined),
    ])
    await Promise.all(starts)
    assert.deepEqual(await tablesAt(url), [`${schema}.folkmoot_leases`, `${schema}.folkmoot_objects`])
  })

  test('is named if the role may not create it, and needs no right on the database if it exists', async (t) => {
    const database = await server.database()
    await sql(server.url(), 'CREATE ROLE restricted LOGIN')
    const { storage } = openStorage(t, server.url(database, 'restricted'), {}, OWN_SCHEMA)
    await assert.rejects(
      statesOf(storage, 'kind', 'key'),
      refusal(/schema "folkmoot" does not exist, and the role restricted may not create it/),
    )
    await sql(server.url(database), 'CREATE SCHEMA folkmoot AUTHORIZATION restricted')
    await store(storage, 'kind', change('key', undefined, '1'))
  })

  test('gets no tables when it is added later, until they are moved as the guide shows', async (t) => {
    const url = await fresh()
    const former = openStorage(t, url)
    const version = await store(former.storage, 'wallets', change('민수', undefined, '100'))
    await former.store.lead('job', () => undefined)

    const later = openStorage(t, url, {}, OWN_SCHEMA)
    await assert.rejects(
      statesOf(later.storage, 'wallets', '민수'),
      refusal(/^public\.folkmoot_objects exists, so folkmoot\.folkmoot_objects is not .* schema: 'public'/),
    )
    await assert.rejects(
      later.store.lead('job', () => undefined),
      refusal(/^public\.folkmoot_leases exists/),
    )
    assert.deepEqual(await tablesAt(url), ['public.folkmoot_leases', 'public.folkmoot_objects'])

    await sql(url, guideSql('SET SCHEMA', 'folkmoot'))
    await store(later.storage, 'wallets', change('민수', version, '101'))
    await later.store.lead('job', () => undefined)
    assert.deepEqual(await tablesAt(url), ['folkmoot.folkmoot_leases', 'folkmoot.folkmoot_objects'])
    assert.equal(later.storage.problem, undefined)
  })

  test('is named to a process that lacks the option', async (t) => {
    const url = await fresh()
    await statesOf(openStorage(t, url, {}, OWN_SCHEMA).storage, 'kind', 'key')
    await assert.rejects(
      statesOf(openStorage(t, url).storage, 'kind', 'key'),
      refusal(/^folkmoot\.folkmoot_objects exists, so public\.folkmoot_objects is not created/),
    )
  })

  test('does not follow the tenant that comes first after a restart', async (t) => {
    const url = await fresh()
    await sql(url, 'CREATE SCHEMA acme; CREATE SCHEMA globex')
    await statesOf(asTenant(t, url, 'acme, public'), 'kind', 'key')
    const restarted = asTenant(t, url, 'globex, public')
    await assert.rejects(statesOf(restarted, 'kind', 'key'), refusal(/^acme\.folkmoot_objects exists/))
    assert.deepEqual(await tablesAt(url), ['acme.folkmoot_objects'])
  })

  test('is one for two tenants that come first at the same moment', async (t) => {
    const url = await fresh()
    await sql(url, 'CREATE SCHEMA acme; CREATE SCHEMA globex')
    const relay = await relayTo(t, url)
    const [slow, quick] = [asTenant(t, relay.url, 'acme'), asTenant(t, url, 'globex')]
    let isCommitting = false
    relay.delayOf = (request) => {
      if (isCommitting || !request.includes('COMMIT\0')) return 0
      isCommitting = true
      return 1_000
    }
    const first = statesOf(slow, 'kind', 'key')
    await eventually('the first table is about to be committed', () => isCommitting, { every: 5 })
    await assert.rejects(statesOf(quick, 'kind', 'key'), refusal(/^acme\.folkmoot_objects exists/))
    await first
  })

  test('can differ by the option, the connection or the role', async (t) => {
    t.mock.method(process, 'emitWarning', () => undefined)
    const database = await server.database()
    const url = server.url(database)
    await sql(
      url,
      `CREATE SCHEMA c; CREATE SCHEMA d; CREATE SCHEMA e;
      CREATE ROLE d LOGIN SUPERUSER; ALTER ROLE d SET search_path = d;
      CREATE ROLE e LOGIN SUPERUSER; ALTER ROLE e IN DATABASE ${database} SET search_path = e`,
    )
    for (const storage of [
      asTenant(t, url, 'a', { schema: 'a' }),
      asTenant(t, url, 'b', { schema: 'b' }),
      openStorage(t, url, { options: '-c search_path=c' }).storage,
      openStorage(t, server.url(database, 'd')).storage,
      openStorage(t, server.url(database, 'e')).storage,
    ])
      await store(storage, 'kind', change('key', undefined, '1'))
    assert.deepEqual(
      await tablesAt(url),
      [...'abcde'].map((schema) => `${schema}.folkmoot_objects`),
    )
  })
})
