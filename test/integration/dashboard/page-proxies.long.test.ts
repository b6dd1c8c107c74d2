/** The sign-in behind a real nginx, as operators configure it, and what a page of another site can do there. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { dashboard } from 'folkmoot/dashboard'
import type { Page } from 'playwright-core'
import { folderOf } from '../../support/local.ts'
import { startMember } from '../../support/members.ts'
import { freePort } from '../../support/networks/addresses.ts'
import { releasedLibrary, withoutReleased } from '../../support/released.ts'
import { FORWARD_HOST, startNginx, withoutNginx } from '../../support/servers/nginx.ts'
import { open, openTab, withoutBrowser } from './browser.ts'
import { seen, signIn, TOKEN as token } from './served.ts'

/** Without it, a second nginx in front of this one buffers the stream of the page. */
const PASS_STREAMS = 'proxy_pass_header X-Accel-Buffering;'

async function listen(t: TestContext, listener: RequestListener, ip = '127.0.0.1'): Promise<string> {
  const port = await freePort(ip)
  const server = createServer(listener).listen(port, ip)
  t.after(() => server.close().closeAllConnections())
  await once(server, 'listening')
  return `http://${ip}:${port}`
}

/** A service that logs the headers of its requests, and hides `Authorization`. */
async function startService(t: TestContext, log: string[] = []): Promise<string> {
  const handler = dashboard(await startMember(t, { nodeName: 'web-1' }), { token })
  return listen(t, (request, response) => {
    log.push(JSON.stringify([request.url, { ...request.headers, authorization: undefined }]))
    handler(request, response)
  })
}

async function enter(page: Page): Promise<void> {
  await signIn(page)
  await page
    .getByRole('row')
    .or(page.getByRole('alert').filter({ hasText: /\w/ }))
    .first()
    .waitFor()
  assert.deepEqual(await page.locator('#token-problem').allTextContents(), [])
  await seen(page, 'web-1', 'alive')
}

async function assertSignsInAndOut(page: Page): Promise<void> {
  await signIn(page, 'wrong')
  assert.equal(await page.getByRole('alert').filter({ hasText: /\w/ }).textContent(), 'Wrong token.')
  await page.reload()
  await enter(page)
  await page.reload()
  await seen(page, 'web-1', 'alive')
  await page.getByRole('button', { name: 'Sign out' }).click()
  await page.getByLabel('Token').waitFor()
  assert.deepEqual(await page.context().cookies(), [])
}

/** Types the password at the browser's first prompt, and cancels all further ones. Returns their count so far. */
async function typePassword(page: Page, username: string, password: string): Promise<() => number> {
  const devTools = await page.context().newCDPSession(page)
  let prompts = 0
  // A reload or the end of the test cancels requests.
  const ignore = () => undefined
  devTools.on('Fetch.requestPaused', ({ requestId }) => {
    devTools.send('Fetch.continueRequest', { requestId }).catch(ignore)
  })
  devTools.on('Fetch.authRequired', ({ requestId }) => {
    const response = ++prompts === 1 ? 'ProvideCredentials' : 'CancelAuth'
    devTools
      .send('Fetch.continueWithAuth', { requestId, authChallengeResponse: { response, username, password } })
      .catch(ignore)
  })
  await devTools.send('Fetch.enable', { handleAuthRequests: true })
  return () => prompts
}

describe('the sign-in', { skip: withoutBrowser || withoutNginx }, () => {
  for (const [setup, directives] of [
    ['has its defaults', ''],
    ['sends Host without its port', 'proxy_set_header Host $host;'],
    ['also changes Origin', 'proxy_set_header Origin http://$proxy_host;'],
  ])
    test(`works if nginx ${setup}, and the token stays out of the log`, async (t) => {
      const log: string[] = []
      await assertSignsInAndOut(await open(t, await startNginx(t, await startService(t, log), directives)))
      assert.ok(log.some((line) => line.includes('/session')))
      assert.doesNotMatch(log.join('\n'), new RegExp(token))
    })

  test('works if each instance gets another Host', async (t) => {
    const instances = [await startService(t), await startService(t)]
    const routes = await Promise.all(instances.map((instance) => startNginx(t, instance, PASS_STREAMS)))
    await assertSignsInAndOut(await open(t, await startNginx(t, routes)))
  })

  for (const [setup, directives] of [
    ['passes it on', FORWARD_HOST],
    ['removes it, and changes Host', 'proxy_set_header Authorization "";'],
  ])
    test(`asks once for the password of a proxy that ${setup}`, async (t) => {
      const users = join(folderOf(t), 'users')
      writeFileSync(users, 'ops:{PLAIN}password\n')
      const guard = `auth_basic ops; auth_basic_user_file ${users};`
      const lobby = 'location = /lobby { default_type text/html; return 200 lobby; }'
      const url = await startNginx(t, await startService(t), `${guard} ${directives} ${lobby}`)
      const page = await open(t, `${url}/lobby`)
      const prompts = await typePassword(page, 'ops', 'password')
      await page.goto(url)
      await assertSignsInAndOut(page)
      assert.equal(prompts(), 1)
    })

  for (const [part, path] of [
    ['the page', /^\/$/],
    ['the sessions', /^\/session/],
    ['the data', /^\/v1\//],
  ] as const)
    test(`works while the previous release serves ${part}`, { skip: withoutReleased }, async (t) => {
      const released = await import(releasedLibrary())
      const releasedDashboard = await import(new URL('dashboard.js', releasedLibrary()).href)
      const member = await released.Cluster.create({ nodeName: 'web-1', bind: '127.0.0.1:0' })
      t.after(() => member.shutdown())
      const previous = releasedDashboard.dashboard(member, { token })
      const own = dashboard(await startMember(t, { nodeName: 'web-1' }), { token })
      const instances = await listen(t, (request, response) => {
        const handler = path.test(String(request.url)) ? previous : own
        handler(request, response)
      })
      await assertSignsInAndOut(await open(t, await startNginx(t, instances, FORWARD_HOST)))
    })

  const GRANT_PREFLIGHTS = `
    add_header Access-Control-Allow-Origin $http_origin always;
    add_header Access-Control-Allow-Credentials true always;
    add_header Access-Control-Allow-Methods DELETE always;
    add_header Access-Control-Allow-Headers $http_access_control_request_headers always;
    if ($request_method = OPTIONS) { return 204; }`
  for (const [setup, directives] of [
    ['has its defaults', ''],
    ['grants all preflights', GRANT_PREFLIGHTS],
  ])
    test(`is closed to a page at another port, if nginx ${setup}`, async (t) => {
      const url = await startNginx(t, await startService(t), directives)
      const page = await open(t, url)
      // The browser sends the cookie with the requests of this page.
      const otherUrl = await listen(t, (_request, response) => response.end('other'), new URL(url).hostname)
      const other = await openTab(page, otherUrl)
      const statusesOf = async (method: string, path: string, headers: Record<string, string> = {}) => {
        const claims = [url, otherUrl].map((claimed) => ({ 'folkmoot-page-host': new URL(claimed).host }))
        const statuses: unknown[] = []
        for (const claim of [{}, ...claims]) {
          const options = JSON.stringify({
            method,
            credentials: 'include',
            headers: { ...headers, ...claim },
          })
          statuses.push(
            await other.evaluate(`fetch('${url}${path}', ${options}).then((r) => r.status, () => 0)`),
          )
        }
        return statuses
      }
      const refusals = directives === '' ? [0, 0, 0] : [403, 403, 403]
      assert.deepEqual(await statusesOf('POST', '/session'), refusals)
      assert.deepEqual(await page.context().cookies(), [])

      await enter(page)
      assert.deepEqual(await statusesOf('DELETE', '/session'), refusals)
      assert.deepEqual(await statusesOf('GET', '/v1/members', { authorization: `Bearer ${token}` }), refusals)
      await page.reload()
      await seen(page, 'web-1', 'alive')
    })
})
