/** The service with Fastify of the guide "Deployment". */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { eventually } from '../../../support/eventually.ts'
import { addressOf } from '../../../support/local.ts'
import { releasedFolder, withoutReleased } from '../../../support/released.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'
import { PostgresServer, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { startLocal } from '../../workers/share/local-members.ts'
import { http, type Instance, put, rollingRestart, skip } from './instances.ts'
import { FOLKMOOT_KEY, onLoopback, recipe, start, startProduction } from './programs.ts'

const ROLLING_RESTARTS = IS_FULL_MATRIX ? 5 : 1
const USERS = 20
const SETTINGS = { ENVIRONMENT: 'production', FOLKMOOT_KEY }
const code = recipe('fastify.mjs')

/** The example of the previous release: unchanged on this build, and on the library of that release. */
function previousPrograms(): { code: string; lastCode: string } {
  const folder = releasedFolder()
  const read = (path: string) => readFileSync(join(folder, path), 'utf8')
  const { exports } = JSON.parse(read('package.json'))
  const text = read('docs/examples/fastify.mjs')
  const lastCode = text.replace(/from 'folkmoot(.*)'/g, (_, entry) => {
    const [file] = /[^"]*(?<!\.d)\.js(?=")/.exec(JSON.stringify(exports[`.${entry}`])) ?? assert.fail(entry)
    return `from '${pathToFileURL(join(folder, file))}'`
  })
  return { code: text, lastCode }
}

/** `check` gets a function that reads the version of a user, and the version that was just written. */
async function restartUnderTraffic(
  instances: readonly Instance[],
  check: (read: () => Promise<unknown>, version: number) => Promise<unknown>,
): Promise<void> {
  let version = 0
  async function writeAndRead([writer, reader]: Instance[]) {
    const path = `/users/${++version % USERS}`
    const read = async () => JSON.parse(await http('GET', reader.url + path)).version
    // The old version is now in memory.
    await read()
    await put(writer.url + path, { version })
    await check(read, version)
  }
  for (let i = 0; i < ROLLING_RESTARTS; i++) await rollingRestart(instances, writeAndRead)
  for (const { output } of instances) assert.doesNotMatch(output, /drain: |cannot move/)
}

describe('the production example', { skip: skip || WITHOUT_POSTGRES }, () => {
  test('fails no request and serves no stale user during a rolling restart', async (t) => {
    const instances = await startProduction(t, 3)
    await restartUnderTraffic(instances, async (read, version) => assert.equal(await read(), version))
  })

  test('keeps its users when all instances are killed', async (t) => {
    const instances = await startProduction(t, 2)
    const ids = Array.from({ length: USERS }, (_, id) => id)
    for (const id of ids) await put(`${instances[id % 2].url}/users/${id}`, { id, name: '민지' })
    await Promise.all(instances.map((instance) => instance.kill()))
    await instances[0].start()
    for (const id of ids)
      assert.deepEqual(JSON.parse(await http('GET', `${instances[0].url}/users/${id}`)), { id, name: '민지' })
  })

  test('of the previous release runs beside that release', { skip: withoutReleased }, async (t) => {
    const instances = await startProduction(t, 3, previousPrograms())
    await restartUnderTraffic(instances, (read, version) =>
      eventually(`version ${version}`, async () => (await read()) === version),
    )
  })

  test('serves metrics, and keeps serving while /readyz reports its drain', async (t) => {
    const peer = await startLocal(t, {
      label: 'web.production',
      encryptionKeys: [FOLKMOOT_KEY],
      ready: false,
    })
    const { url, env } = await onLoopback()
    const DATABASE_URL = (await PostgresServer.start(t)).url()
    const app = start(t, code, {
      env: { ...SETTINGS, ...env, DATABASE_URL, NAME: 'web', SEEDS: addressOf(peer) },
    })
    await app.prints(/web is ready/)
    await eventually('200', async () => (await fetch(`${url}/readyz`)).status === 200)
    assert.equal(await http('GET', `${url}/users/7`), '{}')
    // A metric shows from the second scrape after its first count.
    await eventually('the metric', async () =>
      /^folkmoot_objects_opened_total\{.*\} 1$/m.test(await http('GET', `${url}/metrics`)),
    )
    app.child.kill('SIGTERM')
    await eventually('503', async () => (await fetch(`${url}/readyz`)).status === 503)
    await put(`${url}/users/7`, { version: 1 })
    await app.exits(0)
    await peer.waitFor({ name: 'web', status: 'left' }, 1)
  })

  test('exits with 1 if its key is wrong', async (t) => {
    const peer = await startLocal(t, { label: 'web.production', encryptionKeys: [Buffer.alloc(32, 2)] })
    const { env } = await onLoopback()
    const app = start(t, code, { env: { ...SETTINGS, ...env, NAME: 'web', SEEDS: addressOf(peer) } })
    await app.prints(/ERR_JOIN_REFUSED/)
    await app.exits(1)
  })
})
