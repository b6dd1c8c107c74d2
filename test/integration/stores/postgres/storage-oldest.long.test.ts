/** Tests of the storage once more, on the oldest supported PostgreSQL, which has no LZ4. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { selectServer } from './conda-server.ts'

const skip = selectServer('postgres-13')

test('PostgreSQL 13 is the server of these tests', { skip }, async (t) => {
  const { PostgresServer, sql } = await import('../../../support/servers/postgres-server.ts')
  const server = await PostgresServer.start(t)
  const [{ server_version: version }] = await sql(server.url(), 'SHOW server_version')
  assert.match(String(version), /^13\./)
})

if (!skip) await Promise.all([import('./storage-contract.test.ts'), import('./storage-edits.test.ts')])
