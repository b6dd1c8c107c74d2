/** The kinds of objects of a process in the HTTP interface and on the page. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { postgres } from 'folkmoot/postgres'
import pg from 'pg'
import { diagnose } from '../../../src/agent/commands/doctor.ts'
import { INTERNALS } from '../../../src/cluster/internals.ts'
import { ClusterWatch } from '../../../src/dashboard/cluster-watch.ts'
import { describeTrouble } from '../../../src/objects/troubles.ts'
import { deferred } from '../../../src/util/deferred.ts'
import { eventually } from '../../support/eventually.ts'
import { tolerantMember } from '../../support/members.ts'
import { PostgresServer, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'
import { open, withoutBrowser } from './browser.ts'
import { HEALTHY_KIND, simulateIncident } from './incident.ts'
import { serve } from './served.ts'

const NO_HOLDER = describeTrouble({ trouble: 'noHolder' })

test('shows each kind with its counts, and without keys', async (t) => {
  const cluster = await tolerantMember(t, { nodeName: 'one' })
  const server = await serve(t, cluster, { token: 'sesame' })
  const url = `${server.url}v1/objects`
  const listed = async () => (await fetch(url, { headers: { authorization: 'Bearer sesame' } })).json()
  assert.deepEqual(await listed(), { kinds: [] })

  const rooms = objects(cluster, 'rooms', { open: () => 'secret state', handle: () => 'done', save() {} })
  objects(cluster, 'documents')
  for (const key of ['secret one', 'secret two']) await rooms.request(key)
  const none = { kept: 0, waiting: 0, hung: 0, unsaved: 0, failedWrites: 0, overdueAlarms: 0 }
  await eventually('both kinds are known', async () => JSON.stringify(await listed()).includes(NO_HOLDER))
  assert.deepEqual(await listed(), {
    kinds: [
      { name: 'documents', isHolder: false, holders: 0, open: 0, ...none, trouble: NO_HOLDER },
      { name: 'rooms', isHolder: true, holders: 1, open: 2, ...none, trouble: null },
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
    await shows(`documents 0 – – – – – – – ${NO_HOLDER} rooms 1 2 0 0 0 0 0 0`)
    assert.equal(await table.locator('[data-alarming=true]').getAttribute('data-label'), 'Holders')
    await rooms.request('secret three')
    await shows(`documents 0 – – – – – – – ${NO_HOLDER} rooms 1 3 0 0 0 0 0 0`)
    assert.doesNotMatch(await page.content(), /secret/)
    server.fail(502)
    await table.getByText(/^Last known objects, \d+ s old/).waitFor()
  })
})

test('reports no missing holder before the holders are known', async (t) => {
  const cluster = await tolerantMember(t)
  const watch = new ClusterWatch(cluster, false)
  const troubles = () => watch.objectKinds().map(({ trouble }) => trouble)
  objects(cluster, 'documents')
  objects(cluster, 'rooms', { initial: { users: 0 }, methods: { enter: (room) => ++room.users } })
  assert.deepEqual(troubles(), [null, null])
  const [[, documents]] = cluster[INTERNALS].objectHooks.kinds
  assert.deepEqual(await documents.findings(), [{ level: 'warning', text: 'its holders are not known yet' }])
  await eventually('the missing holder', () => troubles()[0] === NO_HOLDER)

  await t.test('on the page', { skip: withoutBrowser }, async (t) => {
    const sim = simulateIncident()
    sim.kinds.clear()
    sim.kinds.set('carts', { summary: () => ({ ...HEALTHY_KIND, holders: 0, isStarting: true }) })
    const table = (await open(t, (await serve(t, sim.cluster)).url)).getByRole('region', { name: 'Objects' })
    await table.getByText('not known yet').waitFor()
    assert.equal(await table.locator('.problem, [data-alarming=true]').count(), 0)
  })
})

test('puts the kinds in trouble first, with the reason and the process', {
  skip: withoutBrowser,
}, async (t) => {
  const sim = simulateIncident()
  sim.kinds.clear()
  const troubles = new Map([
    [24, { failedWrites: 3, trouble: 'the storage fails: <b>디스크</b> is full' }],
    [25, { overdueAlarms: 2, trouble: 'Alarms are overdue' }],
    [26, { unsaved: 1, trouble: 'Objects cannot be saved' }],
  ])
  for (let i = 0; i < 27; i++)
    sim.kinds.set(`kind-${i + 10}`, { summary: () => ({ ...HEALTHY_KIND, ...troubles.get(i) }) })
  const page = await open(t, (await serve(t, sim.cluster)).url)
  const table = page.getByRole('region', { name: 'Objects' })
  await table.getByText('Objects in web-1 only.').waitFor()
  const names = await table.getByRole('rowheader').allTextContents()
  assert.deepEqual(names.slice(0, 4), ['kind-34', 'kind-35', 'kind-36', 'kind-10'])
  assert.deepEqual(await table.locator('.problem').allTextContents(), [
    'the storage fails: <b>디스크</b> is full',
    'Alarms are overdue',
    'Objects cannot be saved',
  ])
  const alarming = await table.locator('[data-alarming=true]').all()
  const cells = alarming.map(
    async (cell) => `${await cell.getAttribute('data-label')} ${await cell.textContent()}`,
  )
  assert.deepEqual(await Promise.all(cells), ['Failed write attempts 3', 'Overdue alarms 2', 'Unsaved 1'])
  await page.getByRole('button', { name: '3 object kinds' }).waitFor()

  troubles.clear()
  await page.getByRole('button', { name: 'object kind' }).waitFor({ state: 'detached' })
  assert.equal(await table.locator('.problem, [data-alarming=true]').count(), 0)
})

test('names only the storage while PostgreSQL is down, on the page and in doctor', {
  skip: withoutBrowser || WITHOUT_POSTGRES,
}, async (t) => {
  const database = await PostgresServer.start(t)
  const pool = new pg.Pool({ connectionString: database.url() }).on('error', () => undefined)
  const cluster = await tolerantMember(t, { nodeName: 'web-1' })
  t.after(() => pool.end())
  const carts = objects(cluster, 'carts', {
    storage: postgres(pool).storage,
    initial: { items: 0 },
    methods: { add: (cart) => ++cart.items },
  })
  const keys = ['ada', '민수']
  for (const key of keys) await carts.get(key).add()
  const page = await open(t, (await serve(t, cluster)).url, { viewport: { width: 1_366, height: 650 } })

  await database.crash()
  for (const key of keys) await assert.rejects(carts.get(key, { timeout: 500 }).add(), { reason: 'timeout' })
  // The first call has run, and still waits for its write.
  const calls = Array.from({ length: 24 }, (_, i) => carts.get(`new ${i}`, { timeout: 300_000 }).add())
  // Once this later call counts as hung, the earlier ones have waited long enough.
  const release = deferred<void>()
  cluster.subscribe('render', () => release.promise, { concurrency: 1 })
  await assert.rejects(cluster.requestAny('render', '', { timeout: 2_000 }), { reason: 'timeout' })
  const jobs = page.getByRole('region', { name: 'Jobs' })
  await jobs.getByText('1 of 1 place').waitFor({ timeout: 120_000 })
  assert.deepEqual(await jobs.getByRole('rowheader').allTextContents(), ['render'])
  assert.deepEqual(await page.locator('#objects .problem').allTextContents(), [
    describeTrouble({ trouble: 'outage' }),
  ])
  await page.locator('#objects [data-label=Waiting]', { hasText: /^25$/ }).waitFor()
  const findings = (await diagnose(cluster, Date.now)).map(({ about, text }) => `${about}: ${text}`)
  const aboutCarts = findings.filter((text) => text.includes('carts')).join('\n')
  assert.match(aboutCarts, /^objects: kind "carts": the storage cannot be used: .*$/)
  const limits = (await cluster.metrics()).find(({ name }) => name === 'folkmoot.links.topic.places.limit')
  assert.doesNotMatch(JSON.stringify(limits), /\d{10}/)

  release.resolve()
  await database.restart()
  await Promise.all(calls)
  await page.locator('#objects .problem').waitFor({ state: 'detached' })
  await page.locator('#objects [data-label=Waiting]', { hasText: /^0$/ }).waitFor()
})
