/** "A database for development": the recipe's own command, with the stored counter of the guide. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { edit } from '../integration/docs/deploys/application.ts'
import { skip as withoutLinux } from '../integration/docs/examples/instances.ts'
import { launch, start } from '../integration/docs/examples/programs.ts'
import { blockWith, textOf } from '../integration/docs/pages.ts'
import { folderOf } from '../support/local.ts'
import { freePort } from '../support/networks/addresses.ts'
import { kill } from '../support/processes/child-process.ts'
import { sql } from '../support/servers/postgres-server.ts'
import { pglite, withoutRegistry } from './installations.ts'

const skip = withoutLinux || (await withoutRegistry())
const PAGE = 'docs/guide/object-recipes.md'

/** The storage of "Surviving a crash", and one call. */
const COUNTER = `import { Cluster, handleSignals } from 'folkmoot'
  const cluster = await Cluster.create({ bind: '127.0.0.1:0' })
  ${blockWith('docs/guide/objects.md', "'counters'")}
  handleSignals(cluster, { ended: () => pool.end() })
  console.log('count', await counters.get('방문').add())`

test('keeps states in PGlite through restarts of the program and of the database', { skip }, async (t) => {
  const port = String(await freePort('127.0.0.1'))
  const [, command] = /^npx (.*)$/m.exec(blockWith(PAGE, 'pglite-server')) ?? assert.fail()
  const [, url] = /`DATABASE_URL=(postgres:\S+)`/.exec(textOf(PAGE)) ?? assert.fail()
  const [name, ...flags] = edit(command, '5433', port).split(' ')
  const DATABASE_URL = edit(url, '5433', port)
  const words = [process.execPath, join(await pglite(), 'node_modules', '.bin', name), ...flags]
  const cwd = folderOf(t)

  async function count(): Promise<string> {
    const program = start(t, COUNTER, { env: { DATABASE_URL } })
    const printed = await program.prints(/^count \d+$|Error/m)
    await kill(program.child)
    return printed === 'Error' ? program.output() : printed
  }

  const first = launch(t, words, { cwd })
  await first.prints(/listening/i)
  assert.equal(await count(), 'count 1')
  assert.equal(await count(), 'count 2')
  first.child.kill('SIGINT')
  await first.exits(0)

  await launch(t, words, { cwd }).prints(/listening/i)
  assert.equal(await count(), 'count 3')
  for (const text of ['CREATE INDEX accounts_by_plan', 'CREATE TRIGGER copy_email'])
    await sql(DATABASE_URL, blockWith(PAGE, text))
  assert.equal(await count(), 'count 4')
})
