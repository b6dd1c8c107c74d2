/** The production programs when an instance hangs, or when a write bypasses the cluster. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { diagnose } from '../../../../src/agent/commands/doctor.ts'
import { eventually } from '../../../support/eventually.ts'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { edit } from '../deploys/application.ts'
import { textOf } from '../pages.ts'
import { http, put, skip as withoutLinux } from './instances.ts'
import { FOLKMOOT_KEY, onLoopback, PRODUCTION_ACCESS, recipe, start } from './programs.ts'

const skip = withoutLinux || WITHOUT_POSTGRES
const FASTIFY = recipe('fastify.mjs')
const NEXT_KEY = Buffer.alloc(32, 2).toString('base64')
const HANG = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)'

const startOperator = (t: TestContext) => tolerantMember(t, { ...PRODUCTION_ACCESS, ready: false })

/** Starts a program with the keys of a rotation's first deployment. It runs `incident` on SIGUSR2. */
async function startInstance(
  t: TestContext,
  seed: Cluster,
  DATABASE_URL: string,
  NAME: string,
  code: string,
  incident = '',
) {
  const { url, env } = await onLoopback()
  const app = start(t, `process.on('SIGUSR2', async () => { ${incident} })\n${code}`, {
    env: {
      ...env,
      NAME,
      DATABASE_URL,
      ENVIRONMENT: 'production',
      FOLKMOOT_KEY: `${FOLKMOOT_KEY},${NEXT_KEY}`,
      SEEDS: addressOf(seed),
      DIRECT_PORT: '0',
    },
  })
  await app.prints(/is ready/)
  await seed.waitFor({ name: NAME, ready: true }, 1)
  return { ...app, url }
}

async function assertAllRead(url: string, users: readonly string[]): Promise<void> {
  // A call that reaches the hung holder before it counts as silent fails at its timeout.
  const read = (id: string) => http('GET', `${url}/users/${id}`).catch(() => undefined)
  for (const [id, text] of await Promise.all(
    users.map(async (id) => [id, (await read(id)) ?? (await read(id))]),
  ))
    assert.equal(text, JSON.stringify({ id }))
}

test('serves all users while an instance hangs', { skip }, async (t) => {
  const operator = await startOperator(t)
  const database = (await PostgresServer.start(t)).url()
  const [healthy, hung] = await Promise.all([
    startInstance(t, operator, database, 'healthy', FASTIFY),
    startInstance(
      t,
      operator,
      database,
      'hung',
      FASTIFY,
      `process.getBuiltinModule('node:fs').writeSync(1, 'it hangs\\n'); ${HANG}`,
    ),
  ])
  const users = Array.from({ length: 30 }, (_, id) => `${id}`)
  for (const id of users) await put(`${healthy.url}/users/${id}`, { id })
  hung.child.kill('SIGUSR2')
  await hung.prints(/it hangs/)
  await assertAllRead(healthy.url, users)
})

test("with hostStall: { action: 'tag' }, keys leave hung instances, and doctor names these", {
  skip,
}, async (t) => {
  const tagging = (code: string) => edit(code, 'ready: false,', "$& hostStall: { action: 'tag' },")
  const operator = await startOperator(t)
  const database = (await PostgresServer.start(t)).url()
  const [healthy, ...hung] = await Promise.all([
    startInstance(t, operator, database, 'healthy', FASTIFY),
    startInstance(t, operator, database, 'fastify', tagging(FASTIFY), HANG),
    startInstance(t, operator, database, 'server', tagging(textOf('docs/examples/server.mjs')), HANG),
  ])
  const users = Array.from({ length: 30 }, (_, id) => `${id}`)
  const owners = () => new Set(users.map((id) => operator.owner(id, { tags: {} })?.name))
  assert.equal(owners().size, 3)
  assert.deepEqual((await operator.keys.list()).keys, { [FOLKMOOT_KEY]: 4, [NEXT_KEY]: 3 })

  for (const id of users) await put(`${healthy.url}/users/${id}`, { id })
  for (const { child } of hung) child.kill('SIGUSR2')
  await eventually('the keys move', () => owners().size === 1)
  const stalls = (await diagnose(operator, Date.now)).filter(
    ({ text }) => text === 'its event loop is blocked',
  )
  assert.deepEqual(stalls.map(({ about }) => about).sort(), ['fastify', 'server'])
  await assertAllRead(healthy.url, users)
})

test('stops serving a user that was changed outside the cluster', { skip }, async (t) => {
  const database = (await PostgresServer.start(t)).url()
  const app = await startInstance(t, await startOperator(t), database, 'web', FASTIFY)
  const url = `${app.url}/users/7`
  await put(url, { name: 'Ada' })
  await sql(database, `UPDATE folkmoot.folkmoot_objects SET state = '{"profile":{"name":"민지"}}'`)
  assert.equal(await http('GET', url), '{"name":"민지"}')
})

test('logs internal errors, and sends their text to no client', { skip }, async (t) => {
  const database = (await PostgresServer.start(t)).url()
  const app = await startInstance(t, await startOperator(t), database, 'web', FASTIFY)
  async function responseTo(id: string, body: string): Promise<string> {
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(`${app.url}/users/${id}`, { method: 'PUT', headers, body })
    return `${response.status} ${await response.text()}`
  }
  assert.equal(await responseTo('7', '{}'), '200 {}')

  await sql(database, "ALTER TABLE folkmoot.folkmoot_objects ADD CONSTRAINT secret_rule CHECK (key <> '8')")
  assert.equal(await responseTo('8', '{"name":"민지"}'), '503 {"message":"Try again later"}')
  await app.prints(/secret_rule/)

  const tooDeep = `${'{"a":'.repeat(200)}1${'}'.repeat(200)}`
  assert.equal(await responseTo('7', tooDeep), '500 {"message":"Internal error"}')
  await app.prints(/ERR_INVALID_ARGUMENT/)

  assert.match(await responseTo('7', '[]'), /^400 .*body must be object/)
})
