/** The page's token form, directly and behind a real nginx. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Page } from 'playwright-core'
import { eventually } from '../../support/eventually.ts'
import { FORWARD_HOST, startNginx, withoutNginx } from '../../support/servers/nginx.ts'
import { open, withoutBrowser } from './browser.ts'
import { simulateIncident } from './incident.ts'
import { seen, serve, signIn, TOKEN as token, visibleText } from './served.ts'

const alerts = (page: Page, hasText: string) => page.getByRole('alert').filter({ hasText }).waitFor()

describe('the page', { skip: withoutBrowser }, () => {
  test('signs in and out over HTTPS behind nginx, below a path', { skip: withoutNginx }, async (t) => {
    const sim = simulateIncident()
    const server = await serve(t, sim.cluster, { token, path: '/cluster' })
    const url = await startNginx(t, server.url, FORWARD_HOST, 'https')
    const page = await open(t, `${url}/cluster`, { ignoreHTTPSErrors: true })
    await page.getByText('option token of dashboard() in a service').waitFor()
    await signIn(page)
    await seen(page, 'db-1', 'alive')
    const cookies = await page.context().cookies()
    assert.deepEqual(
      cookies.map(({ secure, httpOnly, path }) => ({ secure, httpOnly, path })),
      [{ secure: true, httpOnly: true, path: '/cluster' }],
    )
    sim.fail('db-1', 'db-2')
    await seen(page, 'db-1', 'failed')

    server.fail('gone')
    await alerts(page, 'A proxy cannot reach the member (HTTP 502). Trying again')
    await page.getByRole('button', { name: 'Sign out' }).click()
    await alerts(page, 'You are still signed in')
    server.recover()
    await page.getByText('live', { exact: true }).waitFor()
    await page.getByRole('alert').waitFor({ state: 'detached' })
    await page.getByRole('button', { name: 'Sign out' }).click()
    await page.getByLabel('Token').waitFor()
    assert.deepEqual(await page.context().cookies(), [])
  })

  for (const [fault, directives, reason] of [
    ['rewrites Host', '', 'a proxy has not forwarded the Host header with its port (HTTP 403)'],
    ['drops the cookie', `${FORWARD_HOST} proxy_hide_header Set-Cookie;`, 'its cookie was not kept'],
    ['redirects', 'if ($request_method = POST) { return 302 /started; }', 'A proxy redirects the request'],
  ])
    test(`names the real reason if nginx ${fault}`, { skip: withoutNginx }, async (t) => {
      const server = await serve(t, simulateIncident().cluster, { token })
      const page = await open(t, await startNginx(t, server.url, directives))
      await signIn(page)
      await alerts(page, reason)
    })

  test('calls only a wrong token wrong', async (t) => {
    const server = await serve(t, simulateIncident().cluster, { token })
    const page = await open(t, server.url)
    await page.getByLabel('Token').waitFor()
    for (const [fault, reason] of [
      [502, 'A proxy cannot reach the member (HTTP 502).'],
      [401, 'The request has failed (HTTP 401).'],
      ['slow', 'The server does not respond.'],
      ['gone', 'No connection to the server.'],
    ] as const) {
      server.fail(fault)
      await signIn(page)
      await alerts(page, reason)
      server.recover()
    }
    for (const wrong of ['open', '열려라']) {
      await signIn(page, wrong)
      await alerts(page, 'Wrong token.')
    }
    await signIn(page)
    await seen(page, 'db-1', 'alive')
  })

  test('shows the token form and no data when the server has ended its session', async (t) => {
    const sim = simulateIncident()
    const server = await serve(t, sim.cluster, { token })
    const [page, other] = [await open(t, server.url), await open(t, server.url)]
    for (const one of [page, other]) {
      await signIn(one)
      await seen(one, 'db-1', 'alive')
    }
    // No tab of the browser takes part in this sign-out.
    const [{ name, value }] = await page.context().cookies()
    await fetch(`${server.url}session`, { method: 'DELETE', headers: { cookie: `${name}=${value}` } })
    sim.setTags('db-1', { secret: 'new' })
    await page.getByLabel('Token').waitFor()
    assert.doesNotMatch(await page.content(), /db-1|web-1/)
    await other.getByText('secret').waitFor()
    await eventually('one stream', () => server.streams === 1)
    assert.equal(await visibleText(other.getByRole('status')), 'live')
  })

  test('offers no sign-out without a token', async (t) => {
    const page = await open(t, (await serve(t, simulateIncident().cluster)).url)
    await seen(page, 'db-1', 'alive')
    assert.equal(await page.getByRole('button', { name: 'Sign out' }).count(), 0)
  })
})
