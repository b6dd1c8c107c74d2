/** The production programs when an instance hangs, or when a write bypasses the cluster. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { diagnose } from '../../../../src/agent/commands/doctor.ts'
import { eventually } from '../../../support/eventually.ts'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { textOf } from '../pages.ts'
import { http, skip } from './instances.ts'
import { FOLKMOOT_KEY, onLoopback, PRODUCTION_ACCESS, recipe, start } from './programs.ts'

const FASTIFY = recipe('fastify.mjs')
const NEXT_KEY = Buffer.alloc(32, 2).toString('base64')
const HANG = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)'

const startOperator = (t: TestContext) => tolerantMember(t, { ...PRODUCTION_ACCESS, ready: false })

/** Starts a program with the keys of a rotation's first deployment. It runs `incident` on SIGUSR2. */
async function startInstance(t: TestContext, seed: Cluster, NAME: string, code: string, incident = '') {
  const { url, env } = await onLoopback()
  const app = start(t, `process.on('SIGUSR2', async () => { ${incident} })\n${code}`, {
    env: {
      ...env,
      NAME,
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

test('serves all users while instances hang, and doctor names these', { skip }, async (t) => {
  const operator = await startOperator(t)
  const [healthy, ...hung] = await Promise.all([
    startInstance(t, operator, 'healthy', FASTIFY),
    startInstance(t, operator, 'fastify', FASTIFY, HANG),
    startInstance(t, operator, 'server', textOf('docs/examples/server.mjs'), HANG),
  ])
  const users = Array.from({ length: 30 }, (_, id) => `${id}`)
  const owners = () => new Set(users.map((id) => operator.owner(id, { tags: {} })?.name))
  assert.equal(owners().size, 3)
  assert.deepEqual((await operator.keys.list()).keys, { [FOLKMOOT_KEY]: 4, [NEXT_KEY]: 3 })

  for (const { child } of hung) child.kill('SIGUSR2')
  await eventually('the keys move', () => owners().size === 1)
  const stalls = (await diagnose(operator, Date.now)).filter(
    ({ text }) => text === 'its event loop is blocked',
  )
  assert.deepEqual(stalls.map(({ about }) => about).sort(), ['fastify', 'server'])
  for (const id of users) await http('GET', `${healthy.url}/users/${id}`)
})

test('stops serving a user that was changed outside the cluster', { skip }, async (t) => {
  // The first signal writes the user, and the second one lets half a minute pass.
  const incident = `
    const { now } = Date
    if ((await database.read('7')) === '{}') await database.write('7', '{"name":"Ada"}')
    else Date.now = () => now() + 30_001
    console.log(Date.now === now ? 'written' : 'later')`
  const app = await startInstance(t, await startOperator(t), 'web', FASTIFY, incident)
  const read = () => http('GET', `${app.url}/users/7`)
  await read()
  app.child.kill('SIGUSR2')
  await app.prints(/^written/m)
  assert.equal(await read(), '{}')
  app.child.kill('SIGUSR2')
  await app.prints(/^later/m)
  assert.equal(await read(), '{"name":"Ada"}')
})
