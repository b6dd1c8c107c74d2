/** The contract of a storage, on each way to reach PostgreSQL. */
import { before, describe, test } from 'node:test'
import pg from 'pg'
import { testStorageContract } from '../../../support/objects/storage-contract.ts'
import { PostgresServer, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { open } from './stores.ts'

describe('the storage keeps its contract', { skip: WITHOUT_POSTGRES }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
  })

  test('on a direct connection', async (t) => {
    await testStorageContract(t, open(t, server.url(await server.database())).store.storage)
  })

  test('behind PgBouncer in transaction mode', async (t) => {
    await testStorageContract(t, open(t, await server.pooler(await server.database())).store.storage)
  })

  test('with unusual settings of the session', async (t) => {
    const settings = [
      ...['default_transaction_isolation=serializable', 'DateStyle=SQL,DMY', 'TimeZone=Asia/Seoul'],
      ...['extra_float_digits=-10', 'bytea_output=escape', 'standard_conforming_strings=off'],
    ]
    const options = settings.map((setting) => `-c ${setting}`).join(' ')
    const { store } = open(t, server.url(await server.database()), { options }, { table: `it's "한" \\ $1` })
    await testStorageContract(t, store.storage)
  })

  test('with a parser of the application for bytea', async (t) => {
    const types = new pg.TypeOverrides()
    types.setTypeParser(pg.types.builtins.BYTEA, (text: string) => text)
    await testStorageContract(t, open(t, server.url(await server.database()), { types }).store.storage)
  })

  test('with results in the binary format', async (t) => {
    const config = { binary: true, max: 10 }
    await testStorageContract(t, open(t, server.url(await server.database()), config).store.storage)
  })

  test('with a release of pg that does not show the status of a transaction', async (t) => {
    const { pool, store } = open(t, server.url(await server.database()))
    pool.on('connect', (client) => Object.assign(client, { getTransactionStatus: undefined }))
    await testStorageContract(t, store.storage)
  })
})
