/** The presences of a member in the HTTP interface and on the page. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { dashboard } from 'folkmoot/dashboard'
import { presence } from 'folkmoot/presence'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { open, withoutBrowser } from './browser.ts'

test('shows each presence with its size and its unreachable members, without keys or values', async (t) => {
  const cluster = await tolerantMember(t, { nodeName: 'one' })
  const handler = dashboard(cluster, { token: 'sesame' })
  const server = createServer((request, response) => handler(request, response)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close().closeAllConnections())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const listed = async () =>
    (await fetch(`${url}/v1/presences`, { headers: { authorization: 'Bearer sesame' } })).json()
  assert.deepEqual(await listed(), { presences: [] })

  const [users, devices] = [await presence(cluster, 'users'), await presence(cluster, 'devices')]
  for (const key of ['secret key', 'secret key']) users.add(key, 'secret value')
  // This member subscribes like a presence, but never sends its entries.
  const other = await tolerantMember(t, { nodeName: '<b>two', seeds: [addressOf(cluster)] })
  await other.waitForJoin()
  other.subscribe('folkmoot.presence/users', () => 'nonsense')
  await eventually('the member is unreachable', () => users.unreachable.length > devices.unreachable.length)
  assert.deepEqual(await listed(), {
    presences: [
      { name: 'devices', entries: 0, unreachable: [] },
      { name: 'users', entries: 2, unreachable: ['<b>two'] },
    ],
  })
  assert.equal((await fetch(`${url}/v1/presences`)).status, 401)

  await t.test('on the page', { skip: withoutBrowser }, async (t) => {
    const page = await open(t, url)
    await page.locator('input').fill('sesame')
    await page.keyboard.press('Enter')
    const table = page.getByRole('region', { name: 'Presence' })
    const shows = (...rows: string[]) =>
      eventually(
        `the rows ${rows}`,
        async () => `${await table.locator('tbody tr').allTextContents()}` === `${rows}`,
      )
    await shows('users2<b>two', 'devices0none')
    await table.getByRole('button', { name: '<b>two' }).click()
    await page.getByRole('heading', { name: '<b>two' }).waitFor()
    users.close()
    devices.add('key', null)
    await shows('devices1none')
  })
})
