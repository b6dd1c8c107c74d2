/** A pool whose password is a function, as the reference writes it and beside a connection string. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { postgres } from 'folkmoot/postgres'
import { programFolder } from '../../../support/local.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { blocksOf } from '../../docs/pages.ts'
import { campaign, LONG, open } from './stores.ts'

const folder = programFolder()

test('a password function', { skip: WITHOUT_POSTGRES }, async (t) => {
  const server = await PostgresServer.start(t)
  await sql(server.url(), `CREATE ROLE guarded LOGIN SUPERUSER PASSWORD 'first'`)

  await t.test('causes a warning beside a connectionString, where pg ignores it', async (t) => {
    const password = t.mock.fn(() => 'first')
    const { store, warnings } = open(t, server.url('postgres', 'guarded:first'), { password })
    assert.match(warnings.join(), /never calls the password function .* connectionString\. Pass host/)
    assert.doesNotMatch(warnings.join(), /first/)
    await store.lead('job', () => undefined, LONG)
    assert.equal(password.mock.callCount(), 0)
  })

  await t.test('causes no warning without a URL, nor does a URL alone', (t) => {
    for (const notUrl of ['', `${folder} shop`])
      assert.deepEqual(open(t, notUrl, { password: () => 'first' }).warnings, [])
    assert.deepEqual(open(t, server.url()).warnings, [])
  })

  await t.test('of the documented pool outlasts a rotation', async (t) => {
    const [secret, program] = [join(folder, 'password'), join(folder, 'pool.mjs')]
    const { code } =
      blocksOf('docs/guide/leader-election.md').find(({ code }) => code.includes('new pg.Pool({\n')) ??
      assert.fail('the guide has no such pool')
    const local = code
      .replace("host: 'db.internal'", `host: '${server.ip}', port: ${server.port}`)
      .replace("user: 'shop'", "user: 'guarded'")
      .replace('/run/secrets/db-password', secret)
    assert.ok(local.includes(server.ip) && local.includes(secret), local)
    writeFileSync(program, `${local}export { pool }`)
    writeFileSync(secret, 'first\n')
    await sql(server.url(), 'CREATE DATABASE shop')
    const { pool } = await import(pathToFileURL(program).href)
    const store = postgres(pool)
    t.after(() => store[Symbol.asyncDispose]().then(() => pool.end()))
    const term = await campaign(store, LONG)(0)

    await sql(server.url(), `ALTER ROLE guarded PASSWORD 'second'`)
    writeFileSync(secret, 'second\n')
    await sql(
      server.url(),
      `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'guarded'`,
    )
    await term.write({ rotated: 'yes' })
    await campaign(store, LONG, 'next')(0)
  })
})
