/** A pool of `pg` emits `error` when an idle connection breaks, which ends a process that does not listen. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { programFolder } from '../../support/local.ts'
import { Running } from '../../support/processes/serf-agent.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'
import { blocksOf, blockWith, pages } from './pages.ts'

const NEW_POOL = /new (pg\.)?Pool\(/

test('each pool of the manual has a listener, or goes to postgres(), which adds one', () => {
  const blocks = pages.flatMap(blocksOf).filter(({ code }) => NEW_POOL.test(code))
  assert.ok(blocks.length > 0)
  const isGuarded = /(\)|\bpool)\s*\.on\('error'|\bpostgres\((pool|new pg\.Pool)/
  assert.deepEqual(
    blocks.filter(({ code }) => !isGuarded.test(code)).map(({ page, line }) => `${page}:${line}`),
    [],
  )
})

// The error has the pool's client as a property, which is also the listener's second argument.
test('the listener of each pool logs only the message', () => {
  const blocks = pages.flatMap(blocksOf).filter(({ code }) => NEW_POOL.test(code))
  const logsAll = /\.on\('error', (console\.\w+\)|\((\w+)\) => console\.\w+\(.*\b\2\))/
  assert.deepEqual(
    blocks.filter(({ code }) => logsAll.test(code)).map(({ page, line }) => `${page}:${line}`),
    [],
  )
})

test('the handler of the overload guide outlasts a restart of its database', {
  skip: WITHOUT_POSTGRES,
}, async (t) => {
  const server = await PostgresServer.start(t)
  await sql(server.url(), "CREATE TABLE users AS SELECT '42' AS id, '민준' AS name")
  const path = join(programFolder(), 'users.mjs')
  writeFileSync(
    path,
    `import { Cluster } from 'folkmoot'
    const cluster = await Cluster.create({ nodeName: 'web', bind: '127.0.0.1:0' })
    ${blockWith('docs/guide/overload.md', 'findUser')}
    pool.options.idleTimeoutMillis = 0
    pool.on('remove', () => console.log('disconnected'))
    let calls = 0
    async function call() {
      const reply = await cluster.request('web', 'user', '42', { timeout: 60_000 })
      console.log('call', ++calls, reply.json()[0].name)
    }
    process.on('SIGHUP', call)
    await call()`,
  )
  const env = { PGHOST: server.ip, PGPORT: String(server.port), PGUSER: 'postgres' }
  const program = new Running({ path }, [], { env })
  t.after(() => program.kill())
  await program.prints('call 1 민준')
  await server.crash()
  await program.prints('disconnected')
  await server.restart()
  program.child.kill('SIGHUP')
  await program.prints('call 2 민준')
  assert.doesNotMatch(program.output, /secretKey/, 'the log has the state of a connection')
})
