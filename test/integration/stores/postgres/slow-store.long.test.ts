/** A real PostgreSQL that responds slowly or not at all. */
import { before, describe } from 'node:test'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { testSlowStore } from '../../../support/servers/slow-store.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { MIGRATION } from './migration.ts'
import { open } from './stores.ts'

describe('a slow PostgreSQL', { skip: WITHOUT_POSTGRES }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
  })

  testSlowStore({
    async start() {
      const url = server.url(await server.database())
      await sql(url, MIGRATION)
      return url
    },
    connect: (t, url) => open(t, url).store,
    write: /SET data =/,
  })
})
