/** The programs of the guides that use Consul, etcd or PostgreSQL, with real servers. */
import assert from 'node:assert/strict'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { programFolder } from '../../support/local.ts'
import { freePort, freshIp } from '../../support/networks/addresses.ts'
import { Running } from '../../support/processes/serf-agent.ts'
import { ConsulAgent } from '../../support/servers/consul-server.ts'
import { EtcdServer } from '../../support/servers/etcd-server.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'
import { type Scope, without } from '../../support/servers/programs.ts'
import { REPORTS_SETUP } from '../stores/postgres/guide.ts'
import { startBystanders } from './examples/bystanders.ts'
import { programOf } from './pages.ts'

const folder = programFolder()

function start(t: Scope, file: string, args: readonly string[], env: Record<string, string> = {}): Running {
  const path = join(folder, file)
  // A second write would empty the file while the process of a concurrent test loads it.
  if (!existsSync(path)) writeFileSync(path, programOf(file))
  const program = new Running({ path }, args, { env })
  t.after(() => program.kill())
  return program
}

/** Waits until the job at this port reports a success after the present moment. */
async function succeeds(program: Running, port: number): Promise<void> {
  const from = Date.now() / 1_000
  await eventually(
    () => `a round succeeds:\n${program.output}`,
    async () => {
      assert.equal(program.child.exitCode, null, program.output)
      const response = await fetch(`http://127.0.0.1:${port}/metrics`).catch(() => undefined)
      return Number(/^job_last_success_seconds (\S+)$/m.exec((await response?.text()) ?? '')?.[1]) > from
    },
  )
}

describe('recipes', { concurrency: 2 }, () => {
  test('an HTTP service is in the catalog of Consul, also after its restart', {
    skip: without('consul'),
  }, async (t) => {
    const server = await ConsulAgent.start(t)
    const env = { CONSUL_HTTP_ADDR: `${server.ip}:8500` }
    const program = start(t, 'shop.mjs', ['web-1', `${freshIp()}:8311`, `${server.ip}:8301`], env)
    await program.prints('web-1 is registered')
    assert.deepEqual(await server.passing('shop'), ['web-1'])
    await server.server.kill()
    server.server.restart()
    await server.isReady()
    await eventually('the service', async () => (await server.passing('shop')).includes('web-1'))
    program.child.kill('SIGTERM')
    assert.equal(await program.ended(), 0, program.output)
    assert.equal(await server.health('web-1'), 'absent')
  })

  test('members find each other through etcd, after its restart', { skip: without('etcd') }, async (t) => {
    const { url, server } = await EtcdServer.start(t)
    await start(t, 'member.mjs', ['one', url]).prints('one sees 1')
    await server.kill()
    server.restart()
    const two = start(t, 'member.mjs', ['two', url])
    await two.prints('two sees 2')
    two.child.kill('SIGTERM')
    assert.equal(await two.ended(), 0, two.output)
  })

  test('a job on PostgreSQL moves to the next process at SIGTERM', { skip: WITHOUT_POSTGRES }, async (t) => {
    const url = (await PostgresServer.start(t)).url()
    await sql(url, REPORTS_SETUP)
    const reports = (name: string) =>
      eventually(`${name} commits`, async () =>
        (await sql(url, `SELECT FROM reports WHERE author = '${name}'`)).at(0),
      )
    const one = start(t, 'reports.mjs', ['one'], { DATABASE_URL: url })
    await reports('one')
    start(t, 'reports.mjs', ['two'], { DATABASE_URL: url })
    one.child.kill('SIGTERM')
    assert.equal(await one.ended(), 0, one.output)
    await reports('two')
  })

  test('a job on PostgreSQL continues after a restart of the database', {
    skip: WITHOUT_POSTGRES,
  }, async (t) => {
    const server = await PostgresServer.start(t)
    await sql(server.url(), REPORTS_SETUP)
    const port = await freePort('127.0.0.1')
    const program = start(t, 'reports.mjs', ['one', String(port)], { DATABASE_URL: server.url() })
    await succeeds(program, port)
    await server.crash()
    await program.prints('the report failed')
    await server.restart()
    await succeeds(program, port)
    program.child.kill('SIGTERM')
    assert.equal(await program.ended(), 0, program.output)
  })

  test('a job on etcd continues after an outage that ends its term', { skip: without('etcd') }, async (t) => {
    const { url, server } = await EtcdServer.start(t)
    const port = await freePort('127.0.0.1')
    const program = start(t, 'nightly.mjs', ['one', url, String(port)])
    await succeeds(program, port)
    await server.kill()
    await program.prints('the round failed')
    server.restart()
    await succeeds(program, port)
  })

  test('a changed setting reaches all members after a restart of the database, and outlives them', {
    skip: WITHOUT_POSTGRES,
  }, async (t) => {
    const server = await PostgresServer.start(t)
    const env = { DATABASE_URL: server.url() }
    await sql(env.DATABASE_URL, 'CREATE TABLE settings (key text PRIMARY KEY, value text)')
    const one = start(t, 'settings.mjs', ['one'], env)
    const seed = await eventually('its address', () => /127\.0\.0\.1:\d+/.exec(one.output)?.[0])
    await server.crash()
    await server.restart()
    await startBystanders(t, seed)
    const two = start(t, 'settings.mjs', ['two', seed, 'color', 'green'], env)
    for (const program of [one, two]) await program.prints("{ color: 'green' }")
    for (const program of [one, two]) program.child.kill('SIGTERM')
    for (const program of [one, two]) assert.equal(await program.ended(), 0, program.output)
    await start(t, 'settings.mjs', ['three'], env).prints("{ color: 'green' }")
  })

  test('one process leads, and the next one after a kill', { skip: without('etcd') }, async (t) => {
    const server = await EtcdServer.start(t)
    const one = start(t, 'nightly.mjs', ['one', server.url])
    await one.prints('one leads')
    const two = start(t, 'nightly.mjs', ['two', server.url])
    await eventually('it writes', async () => (await server.run('get', 'jobs/nightly')).includes('one at'))
    await one.kill()
    await two.prints('two leads')
    await eventually('it writes', async () => (await server.run('get', 'jobs/nightly')).includes('two at'))
  })
})
