/** `leases.sql` is a dump of the table that commit 061c3965 has written. Never edit it. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { postgres } from 'folkmoot/postgres'
import pg from 'pg'
import { checkout } from '../../support/checkout.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'

const DUMP = join(checkout, 'test/integration/stored-data/061c3965/leases.sql')

test('leaders continue with the tokens and data of a stored table', { skip: WITHOUT_POSTGRES }, async (t) => {
  const url = (await PostgresServer.start(t)).url()
  // The lines with a backslash are commands of psql.
  await sql(url, readFileSync(DUMP, 'utf8').replace(/^\\.*/gm, ''))
  const stored = await sql(url, 'SELECT name, token FROM folkmoot_leases')
  assert.equal(stored.length, 2)

  const pool = new pg.Pool({ connectionString: url })
  const store = postgres(pool)
  try {
    // One lease was released. The holder of the other has exited.
    for (const { name, token } of stored)
      await store.lead(String(name), async (term) => {
        assert.ok(term.token > BigInt(String(token)))
        await term.write({ added: 'now' })
      })
  } finally {
    await store[Symbol.asyncDispose]()
    await pool.end()
  }
  assert.deepEqual(await sql(url, 'SELECT name, data FROM folkmoot_leases ORDER BY name COLLATE "C"'), [
    { name: 'nightly', data: { cursor: '42', 'last run': '수요일', added: 'now' } },
    { name: '보고서', data: { page: '7', added: 'now' } },
  ])
})
