/** The kinds of objects of a process in the HTTP interface and on the page. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { eventually } from '../../support/eventually.ts'
import { tolerantMember } from '../../support/members.ts'
import { open, withoutBrowser } from './browser.ts'
import { serve } from './served.ts'

test('shows each kind with its counts, and without keys', async (t) => {
  const cluster = await tolerantMember(t, { nodeName: 'one' })
  const server = await serve(t, cluster, { token: 'sesame' })
  const url = `${server.url}v1/objects`
  const listed = async () => (await fetch(url, { headers: { authorization: 'Bearer sesame' } })).json()
  assert.deepEqual(await listed(), { kinds: [] })

  const rooms = objects(cluster, 'rooms', { open: () => 'secret state', handle: () => 'done' })
  objects(cluster, 'documents')
  for (const key of ['secret one', 'secret two']) await rooms.request(key)
  const none = { kept: 0, waiting: 0, hung: 0, unsaved: 0 }
  assert.deepEqual(await listed(), {
    kinds: [
      { name: 'documents', isHolder: false, holders: 0, open: 0, ...none },
      { name: 'rooms', isHolder: true, holders: 1, open: 2, ...none },
    ],
  })
  assert.equal((await fetch(url)).status, 401)

  await t.test('on the page', { skip: withoutBrowser }, async (t) => {
    const page = await open(t, server.url)
    await page.getByLabel('Token').fill('sesame')
    await page.keyboard.press('Enter')
    const table = page.getByRole('region', { name: 'Objects' })
    const shows = (cells: string) =>
      eventually(
        cells,
        async () => (await table.locator('tbody :is(th, td)').allTextContents()).join(' ') === cells,
      )
    await shows('documents 0 – – – – – rooms 1 2 0 0 0 0')
    assert.equal(await table.locator('[data-alarming=true]').getAttribute('data-label'), 'Holders')
    await rooms.request('secret three')
    await shows('documents 0 – – – – – rooms 1 3 0 0 0 0')
    assert.doesNotMatch(await page.content(), /secret/)
    server.fail(502)
    await table.getByText(/^Last known objects, \d+ s old/).waitFor()
  })
})
