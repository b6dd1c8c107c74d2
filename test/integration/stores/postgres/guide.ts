/** The statements and the table of libraries in the guide "Leader election". */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type { PostgresTerm } from 'folkmoot/postgres'
import { sql } from '../../../support/servers/postgres-server.ts'
import { rowsOf, textOf } from '../../docs/pages.ts'
import { campaign, EXPIRE, LONG, OVER, open } from './stores.ts'

const GUIDE = textOf('docs/guide/leader-election.md')

export const REPORTS_SETUP: string = /^psql .* -c '(.*)'$/m.exec(GUIDE)?.[1] ?? assert.fail()
export const FAILOVER: string = /`(UPDATE .*)`/.exec(GUIDE)?.[1] ?? assert.fail()

export const TRANSACTIONS = new Map(
  rowsOf(GUIDE)
    .filter(([, , call]) => call?.includes('fence('))
    .map(([library, transaction, call]) => [library, { transaction, call }]),
)

/** The library's transaction commits during a term, and not after it. `run` names its function for a statement. */
export async function assertFences(
  t: TestContext,
  url: string,
  library: string,
  db: unknown,
  run: string,
): Promise<void> {
  const { transaction, call } = TRANSACTIONS.get(library) ?? assert.fail(library)
  await sql(url, 'CREATE TABLE reports (id serial)')
  const body = `await ${run}('INSERT INTO reports DEFAULT VALUES'); ${call}`
  const code = `return ${transaction.replace('…', body).replaceAll('`', '')}`
  const commit = ({ fence }: PostgresTerm) => new Function('db', 'fence', code)(db, fence)
  const name = `it's ? $1 :a \\ 한`
  const term = await campaign(open(t, url).store, LONG, name)(0)
  await commit(term)
  await sql(url, EXPIRE)
  await campaign(open(t, url).store, LONG, name)(0)
  await assert.rejects(commit(term), OVER)
  assert.deepEqual(await sql(url, 'SELECT id FROM reports'), [{ id: 1 }])
}
