/** Restores a dump of a table of objects, and opens it in new members. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import type { Cluster } from 'folkmoot'
import { postgres } from 'folkmoot/postgres'
import pg from 'pg'
import { checkout } from '../../support/checkout.ts'
import { tolerantMember } from '../../support/members.ts'
import { PostgresServer, sql } from '../../support/servers/postgres-server.ts'

export const PATIENT = { timeout: 60_000 }

export type Storage = ReturnType<typeof postgres>['storage']

/** Returns the URL of a new database with the table that this commit has written. */
export async function restoreDump(t: TestContext, commit: string): Promise<string> {
  const url = (await PostgresServer.start(t)).url()
  const dump = readFileSync(join(checkout, 'test/integration/stored-data', commit, 'objects.sql'), 'utf8')
  // The lines with a backslash are commands of psql.
  await sql(url, dump.replace(/^\\.*/gm, ''))
  return url
}

/** Runs `work` in a new member, which knows the states only from the table. */
export async function inNewMember(
  t: TestContext,
  url: string,
  work: (cluster: Cluster, storage: Storage) => Promise<void>,
): Promise<void> {
  const cluster = await tolerantMember(t, { threads: 'none' })
  const pool = new pg.Pool({ connectionString: url })
  try {
    await work(cluster, postgres(pool).storage)
  } finally {
    await cluster.shutdown()
    await pool.end()
  }
}
