/** `fence()` in the transactions of other libraries, with the lines of the guide. */
import assert from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { warningWith } from '../../../support/process-warnings.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import type { Scope } from '../../../support/servers/programs.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { assertFences, TRANSACTIONS } from './guide.ts'
import { MIGRATION } from './migration.ts'
import { campaign, INVALID, LONG, open } from './stores.ts'

/** Each connects, and names the function that runs a statement in the guide's transaction. */
const LIBRARIES: Record<string, (t: Scope, url: string) => Promise<[db: unknown, run: string]>> = {
  async TypeORM(t, url) {
    const { DataSource } = await import('typeorm')
    const db = await new DataSource({ type: 'postgres', url }).initialize()
    t.after(() => db.destroy())
    return [db, 'manager.query']
  },
  async 'pg-promise'(t, url) {
    const db = (await import('pg-promise')).default()(url)
    t.after(() => db.$pool.end())
    return [db, 'task.none']
  },
  async Knex(t, url) {
    const db = (await import('knex')).default({ client: 'pg', connection: url })
    t.after(() => db.destroy())
    return [db, 'trx.raw']
  },
}

/** `orms.long.test.ts` installs the guide's other libraries. */
const OTHERS = ['Drizzle', 'Prisma', 'postgres.js']

describe('fence()', { skip: WITHOUT_POSTGRES }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    assert.deepEqual([...TRANSACTIONS.keys()], [...Object.keys(LIBRARIES), ...OTHERS])
    server = await PostgresServer.start(scope)
  })
  const fresh = async () => server.url(await server.database())

  for (const [library, connect] of Object.entries(LIBRARIES))
    test(`with ${library} commits during the term, and not after it`, async (t) => {
      const url = await fresh()
      await assertFences(t, url, library, ...(await connect(t, url)))
    })

  test('rejects results of an unknown shape, and the term goes on', async (t) => {
    const { store, begin } = open(t, await fresh())
    const term = await campaign(store, LONG)(0)
    const client = await begin()
    const shapes = [() => undefined, () => 1, () => [], () => ({ rows: [] }), (rows: unknown) => [rows, 1]]
    for (const shape of shapes) {
      const query = async (text: string, values?: unknown[]) => shape((await client.query(text, values)).rows)
      await assert.rejects(term.fence({ query }), INVALID)
    }
    await term.fence(client)
  })

  test('on a connection to another database causes a warning', async (t) => {
    const other = await fresh()
    await sql(other, MIGRATION)
    const client = await open(t, other).begin()
    const { store } = open(t, await fresh(), {}, { logger: undefined })
    store.lead('job', ({ fence }) => fence(client), LONG).catch(() => undefined)
    await warningWith('"job"', 'keep ending early')
  })
})
