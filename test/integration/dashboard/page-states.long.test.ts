/** The page states only what it knows, while its server is slow, behind a failing proxy, or gone. */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Page } from 'playwright-core'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { startMember, tolerantMember } from '../../support/members.ts'
import { open, withoutBrowser } from './browser.ts'
import { simulateIncident } from './incident.ts'
import { rowOf, seen, serve, visibleText } from './served.ts'

const FAULTS = [
  ['slow', /The server does not respond/],
  [502, /A proxy cannot reach the member \(HTTP 502\)/],
  ['gone', /No connection to the server/],
] as const
const GONE = /not in the cluster any more/

const region = (page: Page, name: string) => page.getByRole('region', { name, exact: true })
const detailsOf = (page: Page) => page.locator('.details')
const colorOfAlive = (page: Page) =>
  page.evaluate<string>(`getComputedStyle(document.querySelector('.row .sign[data-condition=alive]')).color`)

async function openIncident(t: TestContext) {
  const sim = simulateIncident()
  const server = await serve(t, sim.cluster)
  const page = await open(t, server.url)
  await seen(page, 'worker-1', 'failed')
  return { sim, server, page }
}

describe('the page', { skip: withoutBrowser, concurrency: 2 }, () => {
  for (const [fault, reason] of FAULTS) {
    test(`has the details of each member, marked as old, if the server is ${fault}`, async (t) => {
      const { server, page } = await openIncident(t)
      const details = detailsOf(page)
      await rowOf(page, 'db-1').click()
      await details.getByText('11.0 ms, UDP works').waitFor()
      server.fail(fault)
      await rowOf(page, 'db-2').click()
      await details.getByRole('heading', { name: 'db-2' }).waitFor()
      assert.doesNotMatch(await visibleText(details), /first|11\.0 ms/)
      await details.getByText(/^Last known details, \d+ s old/).waitFor()
      assert.match(await visibleText(details), /14\.0 ms.*disk=second/s)

      server.recover()
      await details.locator('.freshness').waitFor({ state: 'detached' })
    })

    test(`keeps an incident on the page, marked as old, if the server is ${fault}`, async (t) => {
      const { sim, server, page } = await openIncident(t)
      const notice = region(page, 'Jobs').getByText('no worker:')
      await notice.waitFor()
      await region(page, 'Presence').waitFor()
      const healthy = await colorOfAlive(page)

      server.fail(fault)
      await page.getByRole('alert').filter({ hasText: reason }).waitFor()
      for (const subject of ['members', 'map', 'events', 'jobs', 'presences'])
        await page.getByText(new RegExp(`^Last known ${subject}, \\d+ s old`)).waitFor()
      assert.equal(await notice.count(), 1)
      assert.notEqual(await colorOfAlive(page), healthy)
      assert.equal(await visibleText(page.getByRole('status')), 'not live')
      assert.equal(await page.title(), '(not live, 1 failed) web-1 · Folkmoot')
      const age = async () => Number(/\d+/.exec(await visibleText(page.getByText(/^Last known members/))))
      const before = await age()
      await eventually('a greater age', async () => (await age()) > before)

      sim.jobs = []
      server.recover()
      await notice.waitFor({ state: 'detached' })
      await eventually('no note', async () => (await page.locator('.freshness, .banner').count()) === 0)
      assert.equal(await colorOfAlive(page), healthy)
      assert.equal(await page.title(), '(1 failed) web-1 · Folkmoot')
    })
  }

  test('shows no round trips while the member does not report them', async (t) => {
    const { sim, page } = await openIncident(t)
    const roundTrip = rowOf(page, 'db-1').getByText('11.0 ms')
    await roundTrip.waitFor()
    const paths = t.mock.method(sim, 'paths', () => Promise.reject(new Error('the actors restart')))
    await page.getByText('The member does not report round trips').waitFor()
    assert.equal(await roundTrip.count(), 0)
    paths.mock.restore()
    await roundTrip.waitFor()
  })

  test('keeps a topic listed between its jobs, and the members in their place', async (t) => {
    const sim = simulateIncident()
    const [job] = sim.jobs.splice(0)
    const page = await open(t, (await serve(t, sim.cluster)).url)
    await seen(page, 'worker-1', 'failed')
    const before = await rowOf(page, 'worker-1').boundingBox()
    sim.jobs = [job]
    const notice = region(page, 'Jobs').getByText('no worker:')
    await notice.waitFor()
    assert.deepEqual(await rowOf(page, 'worker-1').boundingBox(), before)
    sim.jobs = []
    await notice.waitFor({ state: 'detached' })
    assert.equal(await page.getByRole('rowheader', { name: job.topic }).count(), 1)
  })

  test('shows a long topic whole, and a long finding at a click', async (t) => {
    const { sim, page } = await openIncident(t)
    const [topic, text] = ['월간-'.repeat(35), `${'error '.repeat(100)}the end`]
    sim.jobs = [{ ...sim.jobs[0], topic, findings: [{ level: 'problem', cause: 'failing jobs', text }] }]
    await page.getByText(topic, { exact: true }).waitFor()
    await region(page, 'Jobs').getByRole('button', { name: 'more' }).click()
    await page.getByText(text).waitFor()
  })

  test('claims nothing about the cluster before its first response', async (t) => {
    const server = await serve(t, simulateIncident().cluster)
    server.fail('slow', '/v1/')
    const page = await open(t, server.url)
    await page.getByText('Loading members…').waitFor()
    assert.doesNotMatch(await visibleText(page.locator('body')), /0 alive|Nothing has happened/)
    server.recover()
    server.fail(502, '/v1/')
    await page.getByText('A proxy cannot reach the member (HTTP 502).').waitFor()
    await page.getByText('Cannot load members.').waitFor()
    server.recover()
    await seen(page, 'db-1', 'alive')
  })

  test('calls a member gone only after the serving member has removed it', async (t) => {
    const { sim, server, page } = await openIncident(t)
    const details = detailsOf(page)
    await rowOf(page, 'worker-1').click()
    await details.getByText('declared failed').waitFor()
    server.fail(404)
    await details.getByText(/^Last known details/).waitFor()
    assert.doesNotMatch(await visibleText(details), GONE)
    server.recover()
    sim.reap('worker-1')
    await details.getByText(GONE).waitFor()
  })

  test('shows no round trip of a member that has failed or left', async (t) => {
    const one = await startMember(t, { nodeName: 'one' })
    const start = (nodeName: string) => startMember(t, { nodeName, seeds: [addressOf(one)] })
    const [two, three] = await Promise.all([start('two'), start('three')])
    const { url } = await serve(t, one)
    const page = await open(t, url)
    for (const name of ['two', 'three']) await rowOf(page, name).getByText(/\d ms/).waitFor()
    await three.leave()
    await two.shutdown()
    for (const [name, change] of [
      ['two', /^declared failed by one/],
      ['three', /^left \(incarnation/],
    ] as const) {
      await rowOf(page, name).click()
      await detailsOf(page).getByText(change).waitFor()
      assert.doesNotMatch(await visibleText(detailsOf(page)), /Round trip|UDP/)
      assert.doesNotMatch(await visibleText(rowOf(page, name)), /\d ms/)
    }
    await eventually('no path in the API', async () => {
      const body = await (await fetch(`${url}v1/coordinates`)).text()
      return body.includes('{"name":"two","rtt":null,"coordinate":null,"path":null}')
    })
  })

  test('says that the serving member has shut down, and that its view began anew', async (t) => {
    const other = await tolerantMember(t, { nodeName: 'other' })
    const start = () => tolerantMember(t, { nodeName: 'serving', seeds: [addressOf(other)] })
    const serving = await start()
    const server = await serve(t, serving)
    const page = await open(t, server.url)
    const notice = page.getByText(/This view began anew \d+ s ago/)
    await seen(page, 'other', 'alive')
    assert.equal(await notice.count(), 0)

    await serving.leave()
    await serving.shutdown()
    await page.getByRole('alert').filter({ hasText: 'has shut down (HTTP 503)' }).waitFor()
    server.replace(await start())
    await notice.waitFor()
    await rowOf(page, 'other')
      .getByText(/^known \d+ s$/)
      .waitFor()
    await page.getByRole('listitem').filter({ hasText: 'This view began' }).waitFor()
    await page.getByRole('button', { name: 'Dismiss' }).click()
    await notice.waitFor({ state: 'detached' })
  })

  test('puts suspicions from before it was opened below later events', async (t) => {
    const sim = simulateIncident()
    const server = await serve(t, sim.cluster)
    const letTimePass = (now = Date.now()) => eventually('a later time', () => Date.now() > now + 100)
    await letTimePass()
    sim.suspect('db-2', 'db-1')
    sim.refute('db-2')
    await letTimePass()
    sim.setTags('db-1', { zone: '서울' })
    const lines = region(await open(t, server.url), 'Events').locator('li p')
    await lines.getByText('refuted').waitFor()
    assert.deepEqual((await lines.allTextContents()).slice(0, 3), [
      'db-1 changed tags or address',
      'db-2 refuted the suspicion of db-1',
      'db-1 suspects db-2',
    ])
  })

  test('gives the time of a switch to a process that has run for an hour', async (t) => {
    const server = await serve(t, simulateIncident().cluster)
    const page = await open(t, server.url)
    await seen(page, 'db-1', 'alive')
    const hourAgo = Date.now() - 3_600_000
    const clock = t.mock.method(Date, 'now', () => hourAgo)
    server.replace(simulateIncident().cluster)
    clock.mock.restore()
    assert.match(await visibleText(page.getByText('This view began anew')), /anew \d+ s ago/)
  })

  test('does not call idle workers busy after their outage', async (t) => {
    const caller = await tolerantMember(t, { nodeName: 'caller' })
    const start = (nodeName: string) => tolerantMember(t, { nodeName, seeds: [addressOf(caller)] })
    const workers = await Promise.all([start('worker-1'), start('worker-2')])
    const work = () =>
      workers.map((worker) => worker.subscribe('render', () => sleep(100), { concurrency: 1 }))
    const page = await open(t, (await serve(t, caller)).url)
    const subscriptions = work()
    await caller.requestAny('render')
    for (const subscription of subscriptions) subscription.close()

    // The workers return when the first job expires, and many others expire just after that.
    const jobs = Array.from({ length: 60 }, (_, i) =>
      caller.requestAny('render', '', { timeout: 8_000 + 20 * i }).catch(() => undefined),
    )
    await jobs[0]
    work()
    await Promise.all(jobs)

    // This topic appears with a later state of the jobs.
    caller.requestAny('later', '', { timeout: 600_000 }).catch(() => undefined)
    await page.getByRole('rowheader', { name: 'later' }).waitFor()
    assert.doesNotMatch(await visibleText(region(page, 'Jobs')), /all busy|add workers/i)
  })

  test('filters by the whole value of a tag and by a whole status, and keeps repeated spaces', async (t) => {
    const { sim, page } = await openIncident(t)
    sim.setTags('web-2', { note: 'one   two' })
    for (const [filter, expected] of [
      ['role=db', 'db-1'],
      ['db- -role=db', 'db-2'],
      ['a', 'db-2'],
      ['failed', 'worker-1'],
      ['note="one   two"', 'web-2'],
    ]) {
      await page.getByRole('searchbox').fill(filter)
      await eventually(
        `${filter} lists ${expected}`,
        async () => `${await page.locator('.body .member').allInnerTexts()}` === expected,
      )
    }
    assert.equal(await visibleText(rowOf(page, 'web-2').locator('.tags')), 'note=one   two')
    await rowOf(page, 'web-2').click()
    assert.equal(await visibleText(detailsOf(page).locator('.tags')), 'note=one   two')
  })
})
