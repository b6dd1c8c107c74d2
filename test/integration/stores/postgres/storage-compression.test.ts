/** LZ4 for the states. `storage-oldest.long.test.ts` and `pglite.long.test.ts` have servers without it. */
import assert from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { change, statesOf, store } from '../../../support/objects/storage-contract.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { guideSql, openStorage } from './storages.ts'

const LARGE = JSON.stringify({ text: '한 줄. '.repeat(5_000) })
const STATE = `${LARGE}\x1e${LARGE}`

const methodsOf = (url: string, table: string) =>
  sql(
    url,
    `SELECT key, pg_column_compression(state) AS state, pg_column_compression(types) AS types FROM ${table} ORDER BY key`,
  )

describe('the compression of states', { skip: WITHOUT_POSTGRES }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
  })

  test('is LZ4 in a new table, whatever its schema is called', async (t) => {
    const url = server.url(await server.database())
    const { storage } = openStorage(t, url, {}, { schema: `it's \\ "$$ 한` })
    await store(storage, 'kind', change('a', undefined, STATE))
    assert.deepEqual(await methodsOf(url, `"it's \\ ""$$ 한".folkmoot_objects`), [
      { key: 'a', state: 'lz4', types: 'lz4' },
    ])
    assert.deepEqual(await statesOf(storage, 'kind', 'a'), [STATE])
  })

  test('stays in an existing table until the statement of the guide, which keeps its rows', async (t) => {
    const url = server.url(await server.database())
    await sql(url, guideSql('CREATE TABLE'))
    const { storage } = openStorage(t, url)
    await store(storage, 'kind', change('a', undefined, STATE))
    await sql(url, guideSql('SET COMPRESSION'))
    await store(storage, 'kind', change('b', undefined, STATE))
    assert.deepEqual(await methodsOf(url, 'folkmoot_objects'), [
      { key: 'a', state: 'pglz', types: 'pglz' },
      { key: 'b', state: 'lz4', types: 'lz4' },
    ])
    assert.deepEqual(await statesOf(storage, 'kind', 'a', 'b'), [STATE, STATE])
  })
})
