/** The tests of the storage once more, on the newest PostgreSQL. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { selectServer } from './conda-server.ts'

const WITHOUT_NEWEST = selectServer('postgres')
const MIN_VERSION = 180_000

test('the newest PostgreSQL is the server of these tests', { skip: WITHOUT_NEWEST }, async (t) => {
  const { PostgresServer, sql } = await import('../../../support/servers/postgres-server.ts')
  const server = await PostgresServer.start(t)
  const [{ server_version_num: version }] = await sql(server.url(), 'SHOW server_version_num')
  t.diagnostic(`version ${version}`)
  assert.ok(Number(version) >= MIN_VERSION)
})

if (!WITHOUT_NEWEST)
  await Promise.all([
    import('./schemas.long.test.ts'),
    import('./storage-compression.test.ts'),
    import('./storage-contract.test.ts'),
    import('./storage-edits.test.ts'),
    import('./storage-failovers.long.test.ts'),
    import('./storage-outages.long.test.ts'),
    import('./storage-pools.long.test.ts'),
    import('./storage-setups.long.test.ts'),
    import('./storage-texts.test.ts'),
  ])
