/** The service of the guide "Going to production". */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { eventually } from '../../../support/eventually.ts'
import { addressOf } from '../../../support/local.ts'
import { releasedFolder, withoutReleased } from '../../../support/released.ts'
import { IS_RELEASE } from '../../../support/scale.ts'
import { startLocal } from '../../workers/share/local-members.ts'
import { http, type Instance, rollingRestart, skip } from './instances.ts'
import { FOLKMOOT_KEY, onLoopback, recipe, start, startProduction } from './programs.ts'

const ROLLING_RESTARTS = IS_RELEASE ? 5 : 1
const USERS = 20
const SETTINGS = { ENVIRONMENT: 'production', FOLKMOOT_KEY }
const code = recipe('fastify.mjs')

/** The example of the previous release, on the library of that release. */
function previousCode(): string {
  const folder = releasedFolder()
  const read = (path: string) => readFileSync(join(folder, path), 'utf8')
  const { exports } = JSON.parse(read('package.json'))
  const [text] = /^\/\/ fastify\.mjs$.*?(?=^```)/ms.exec(read('docs/guide/production.md')) ?? assert.fail()
  return text.replace(/from 'folkmoot(.*)'/g, (_, entry) => {
    const [file] = /[^"]*(?<!\.d)\.js(?=")/.exec(JSON.stringify(exports[`.${entry}`])) ?? assert.fail(entry)
    return `from '${pathToFileURL(join(folder, file))}'`
  })
}

async function put(url: string, version: number): Promise<void> {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(url, { method: 'PUT', headers, body: JSON.stringify({ version }) })
  assert.equal(response.status, 200, await response.text())
}

describe('the production example', { skip }, () => {
  test('fails no request and keeps no stale user during a rolling restart', async (t) => {
    // Without the Git history, all three instances run this build.
    const instances = await startProduction(t, 3, withoutReleased ? undefined : previousCode())

    let version = 0
    async function writeAndRead([writer, reader]: Instance[]) {
      const path = `/users/${++version % USERS}`
      // The owner now has the old version in its cache.
      await http('GET', reader.url + path)
      await put(writer.url + path, version)
      let read: unknown
      await eventually(
        () => `version ${version} instead of ${read}`,
        async () => {
          read = JSON.parse(await http('GET', reader.url + path)).version
          return read === version
        },
      )
    }
    for (let i = 0; i < ROLLING_RESTARTS; i++) await rollingRestart(instances, writeAndRead)
    for (const { output } of instances) assert.doesNotMatch(output, /drain: |cannot move/)
    t.diagnostic(`${version} writes`)
  })

  test('serves metrics, and keeps serving while /readyz reports its drain', async (t) => {
    const peer = await startLocal(t, {
      label: 'web.production',
      encryptionKeys: [FOLKMOOT_KEY],
      ready: false,
    })
    const { url, env } = await onLoopback()
    const app = start(t, code, { env: { ...SETTINGS, ...env, NAME: 'web', SEEDS: addressOf(peer) } })
    await app.prints(/web is ready/)
    await eventually('200', async () => (await fetch(`${url}/readyz`)).status === 200)
    assert.equal(await http('GET', `${url}/users/7`), '{}')
    // A metric shows from the second scrape after its first count.
    await eventually('the metric', async () =>
      /^folkmoot_links_requests_sent_total(\{.*\})? 1$/m.test(await http('GET', `${url}/metrics`)),
    )
    app.child.kill('SIGTERM')
    await eventually('503', async () => (await fetch(`${url}/readyz`)).status === 503)
    await put(`${url}/users/7`, 1)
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
