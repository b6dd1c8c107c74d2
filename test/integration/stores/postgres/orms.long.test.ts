/** The guide "Leader election" with the libraries that only a release installs. */
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { before, describe, test } from 'node:test'
import { folderIn, installed, run, withoutRegistry } from '../../../package/installations.ts'
import { eventually } from '../../../support/eventually.ts'
import {
  inNamespace,
  NetworkNamespace,
  withoutNamespaces,
} from '../../../support/networks/virtual-network.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { recipe, start } from '../../docs/examples/programs.ts'
import { assertFences, FAILOVER, REPORTS_SETUP } from './guide.ts'

const skip = WITHOUT_POSTGRES || (await withoutRegistry())
const drizzle = () => installed('drizzle', 'drizzle-kit@0.31.11', 'drizzle-orm@0.45.4', 'postgres@3.4.7')
const requireIn = (folder: string) => createRequire(join(folder, 'main.js'))

const PRISMA_SCHEMA = `
datasource db {
  provider = "postgresql"
}
generator client {
  provider = "prisma-client-js"
  output = "./client"
}
model reports {
  id Int @id
}`
/** No update check, and no download of the engine for migrations, which `generate` does not use. */
const PRISMA_OFFLINE = { CHECKPOINT_DISABLE: '1', PRISMA_SCHEMA_ENGINE_BINARY: '/bin/true' }

describe('the guide', { skip }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
  })
  const fresh = async () => server.url(await server.database())

  test('keeps its lease table out of the way of drizzle-kit push', async (t) => {
    const url = await fresh()
    await sql(url, `${REPORTS_SETUP}; CREATE TABLE unknown ()`)
    start(t, recipe('reports.mjs'), { args: ['one'], env: { DATABASE_URL: url } })
    await eventually('a report', async () => (await sql(url, 'SELECT FROM reports')).at(0))
    // A table that was dropped and created again has another OID.
    const tablesNamed = (name: string) => sql(url, `SELECT oid FROM pg_class WHERE relname = '${name}'`)
    const leases = await tablesNamed('folkmoot_leases')

    const cwd = folderIn(t, await drizzle(), {
      'schema.ts': `import { pgTable, text } from 'drizzle-orm/pg-core'
        export const reports = pgTable('reports', { author: text() })`,
    })
    const kit = join(await drizzle(), 'node_modules', '.bin', 'drizzle-kit')
    const flags = ['--force', '--dialect=postgresql', '--schema=schema.ts', '--url', url]
    const output = await run(process.execPath, [kit, 'push', ...flags], { cwd })
    assert.deepEqual(await tablesNamed('unknown'), [], output)
    assert.deepEqual(await tablesNamed('folkmoot_leases'), leases)
    assert.deepEqual(await sql(url, `${FAILOVER} RETURNING name`), [{ name: 'reports' }])
  })

  test('fences a transaction of Drizzle', async (t) => {
    const url = await fresh()
    const db = requireIn(await drizzle())('drizzle-orm/postgres-js').drizzle(url)
    t.after(() => db.$client.end())
    await assertFences(t, url, 'Drizzle', db, 'tx.execute')
  })

  test('fences a transaction of postgres.js', async (t) => {
    const url = await fresh()
    const db = requireIn(await drizzle())('postgres')(url)
    t.after(() => db.end())
    await assertFences(t, url, 'postgres.js', db, 'tx.unsafe')
  })

  test('fences a transaction of Prisma', { skip: withoutNamespaces }, async (t) => {
    const home = await installed(
      'prisma',
      'prisma@7.10.1',
      '@prisma/client@7.10.1',
      '@prisma/adapter-pg@7.10.1',
    )
    const cwd = folderIn(t, home, { 'schema.prisma': PRISMA_SCHEMA })
    const [ip, ...offline] = inNamespace(new NetworkNamespace(t).namespace)
    const prisma = join(home, 'node_modules', '.bin', 'prisma')
    await run(ip, [...offline, process.execPath, prisma, 'generate'], { cwd, env: PRISMA_OFFLINE })

    const url = await fresh()
    const { PrismaClient } = requireIn(cwd)('./client')
    const { PrismaPg } = requireIn(cwd)('@prisma/adapter-pg')
    const db = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }) })
    t.after(() => db.$disconnect())
    await assertFences(t, url, 'Prisma', db, 'tx.$executeRawUnsafe')
  })
})
