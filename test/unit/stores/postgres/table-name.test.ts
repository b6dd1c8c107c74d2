/** Which table a store uses, and when it warns of other tables with that name. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Database } from '../../../../src/stores/postgres/database.ts'
import { TableName } from '../../../../src/stores/postgres/table-name.ts'

/** A database that responds to each statement with the next of these lists of rows. */
function databaseWith(t: TestContext, ...responses: unknown[][]) {
  const connect = () => Promise.reject(new Error('this test has no server'))
  const database = new Database({ totalCount: 0, waitingCount: 0, connect, on: () => undefined }, undefined)
  const ask = t.mock.method(database, 'ask', async () => responses.shift() ?? assert.fail('one too many'))
  const resolve = (table: TableName) => table.resolve(database, 1_000, new AbortController().signal)
  return { resolve, statements: () => ask.mock.callCount() }
}

test('uses the schema in which the search path finds the table, and asks only once', async (t) => {
  const { resolve, statements } = databaseWith(t, [{ nspname: 'app' }])
  const table = new TableName(undefined, 'leases', undefined)
  assert.equal(table.quoted, '"leases"')
  await resolve(table)
  assert.equal(table.quoted, '"app"."leases"')
  await resolve(table)
  assert.equal(statements(), 1)
})

test('keeps the first schema if concurrent lookups find different ones', async (t) => {
  const { resolve } = databaseWith(t, [{ nspname: 'first' }], [{ nspname: 'second' }])
  const table = new TableName(undefined, 'leases', undefined)
  await Promise.all([resolve(table), resolve(table)])
  assert.equal(table.quoted, '"first"."leases"')
})

test('asks again if the table was created during the lookup', async (t) => {
  const table = new TableName(undefined, 'leases', undefined)
  await databaseWith(t, [], [{ nspname: 'app' }]).resolve(table)
  assert.equal(table.quoted, '"app"."leases"')
})

test('neither looks up a given schema nor searches for other tables', async (t) => {
  const { resolve, statements } = databaseWith(t)
  const table = new TableName('app', 'leases', undefined)
  await resolve(table)
  assert.equal(statements(), 0)
  assert.deepEqual(table.namesakeValues, [null, 'app'])
})

test('escapes quotes in names', () => {
  assert.equal(new TableName('a"b', 'c"d', undefined).quoted, '"a""b"."c""d"')
})

test('warns once of tables with its name in other schemas, and then stops searching', async (t) => {
  const emitWarning = t.mock.method(process, 'emitWarning', () => undefined)
  const warnings: string[] = []
  const ignore = () => undefined
  const logger = { debug: ignore, info: ignore, error: ignore, warn: (text: string) => warnings.push(text) }
  const table = new TableName(undefined, 'leases', logger)
  await databaseWith(t, [{ nspname: 'app' }]).resolve(table)
  table.warnOfNamesakes([{ name: 'job' }])
  assert.equal(warnings.length, 0)
  assert.deepEqual(table.namesakeValues, ['leases', 'app'])

  table.warnOfNamesakes([{ name: 'job' }, { namesake: 'old' }])
  table.warnOfNamesakes([{ namesake: 'older' }])
  assert.equal(warnings.length, 1)
  assert.match(warnings[0], /uses "app"\."leases", but the database also has "old"\."leases"\. /)
  assert.equal(emitWarning.mock.callCount(), 1)
  assert.deepEqual(table.namesakeValues, [null, 'app'])
})
