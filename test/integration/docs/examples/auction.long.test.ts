/** The example `auction` through deploys and crashes, and with its page in Chromium. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import type { Page } from 'playwright-core'
import { eventually } from '../../../support/eventually.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { open, withoutBrowser } from '../../dashboard/browser.ts'
import { root } from '../pages.ts'
import { startAuction, startAuctions } from './auctions.ts'
import {
  assertQuiet,
  http,
  type Instance,
  repeatDuring,
  rollingRestart,
  skip,
  startInstances,
} from './instances.ts'

interface Auction {
  status: string
  item: string
  bids: { bidder: string; amount: number }[]
}

const startExample = (t: TestContext, env = {}) =>
  startInstances(t, 'auction', { count: 2, hasBystanders: IS_FULL_MATRIX, env })

async function post({ url }: Instance, path: string, body: unknown): Promise<[number, unknown]> {
  const response = await fetch(`${url}/auctions/${path}`, { method: 'POST', body: JSON.stringify(body) })
  return [response.status, await response.json()]
}

const read = async ({ url }: Instance, id: string): Promise<Auction> =>
  JSON.parse(await http('GET', `${url}/auctions/${id}`))
const readAll = (instance: Instance, ids: string[]) =>
  eventually('all auctions respond', () =>
    Promise.all(ids.map((id) => read(instance, id))).catch(() => undefined),
  )

/** Raises the bids of all auctions, and remembers the highest that was confirmed for each. */
class Bidder {
  readonly confirmed: number[] = []
  readonly failures: unknown[] = []
  readonly #ids: string[]
  #amount = 0

  constructor(ids: string[]) {
    this.#ids = ids
  }

  async bid(through: Instance[]): Promise<void> {
    const amount = ++this.#amount
    const bidOn = async (id: string, i: number) => {
      const result = await post(through[(amount + i) % through.length], `${id}/bids`, {
        bidder: '민수',
        amount,
      })
      if (result[0] === 200) this.confirmed[i] = amount
      else this.failures.push(result)
    }
    await Promise.all([...this.#ids.map(bidOn), sleep(200)])
  }
}

test('the auction in memory', { skip }, async (t) => {
  const instances = await startExample(t)
  const [one, two] = instances
  const [vase, ids] = await Promise.all([startAuction(one.url), startAuctions(one.url)])

  await t.test('refuses a low bid, and one for an unknown auction, with 409', async () => {
    const bid = (amount: number, id = vase) => post(two, `${id}/bids`, { bidder: '민수', amount })
    assert.deepEqual(await bid(5, 'unknown'), [409, { message: 'This auction is not open.' }])
    const statuses = (await Promise.all([bid(5), bid(5)])).map(([status]) => status)
    assert.deepEqual(statuses.sort(), [200, 409])
    assert.deepEqual(await bid(4), [409, { message: 'Bid at least 6.', minimum: 6 }])
    assert.deepEqual((await read(one, vase)).bids, [{ bidder: '민수', amount: 5 }])
  })

  await t.test('takes a repeated bid once, but not that of a namesake', async () => {
    const bid = (bidderId: string) => post(two, `${vase}/bids`, { bidder: '민수', bidderId, amount: 6 })
    const statuses = [await bid('a'), await bid('a'), await bid('b')].map(([status]) => status)
    assert.deepEqual(statuses, [200, 200, 409])
    assert.equal((await read(one, vase)).bids.length, 2)
  })

  await t.test('refuses bad input with 400 or 404', async () => {
    const before = await read(one, vase)
    const bodies = [
      ...[null, 'text', [], { bidder: 'Ada', amount: 9, padding: 'x'.repeat(1_000) }],
      ...['9', 9.5, -1, 1e10, null].map((amount) => ({ bidder: 'Ada', amount })),
      { bidder: 'Ada', amount: 9, bidderId: 7 },
      ...['', ' ', 'a\0', '\ud800', '한'.repeat(61), 7].map((bidder) => ({ bidder, amount: 9 })),
    ]
    for (const body of bodies)
      assert.equal((await post(one, `${vase}/bids`, body))[0], 400, JSON.stringify(body))
    assert.equal((await fetch(`${one.url}/auctions/${vase}/bids`, { method: 'POST', body: '{' })).status, 400)
    await assert.rejects(startAuction(one.url, 1e15), { actual: 400 })
    // No caller chooses the ID of a start.
    for (const path of ['', vase, 'unknown', '%zz/bids', `${vase}/events`, `${'x'.repeat(101)}/bids`])
      assert.equal((await post(one, path, { item: 'other', seconds: 1 }))[0], 404, path)
    assert.deepEqual(await read(one, vase), before)
  })

  await t.test('fails no bid in a rolling deploy, and ends an auction that nobody calls', async () => {
    const brief = await startAuction(one.url, 3)
    const bidder = new Bidder(ids)
    await rollingRestart(instances, (others) => bidder.bid(others))
    assert.deepEqual(bidder.failures, [])
    const highest = (await readAll(one, ids)).map(({ bids }) => bids[0].amount)
    assert.deepEqual(highest, bidder.confirmed)
    await eventually('the end', async () => (await read(two, brief)).status === 'ended')
    assert.equal((await post(two, `${brief}/bids`, { bidder: 'Ada', amount: 1 }))[0], 409)
    assertQuiet(instances)
  })

  await t.test('loses only the auctions of a killed instance', async () => {
    const before = await readAll(one, ids)
    await two.kill()
    const after = await readAll(one, ids)
    for (const [i, auction] of after.entries())
      if (auction.status !== 'new') assert.deepEqual(auction, before[i])
    assert.deepEqual(new Set(after.map(({ status }) => status)), new Set(['new', 'open']))
  })
})

test('the auction with PostgreSQL', { skip: skip || WITHOUT_POSTGRES }, async (t) => {
  const database = await PostgresServer.start(t)
  const instances = await startExample(t, { DATABASE_URL: database.url() })
  const [one, two] = instances
  const ids = await startAuctions(one.url)
  const bidder = new Bidder(ids)

  async function assertNoBidIsLost(): Promise<void> {
    for (const [i, { item, bids }] of (await readAll(one, ids)).entries()) {
      assert.equal(item, `청자 ${i}`)
      assert.ok(bids[0].amount >= bidder.confirmed[i], item)
    }
    // A failure shows neither a stack nor the address of the database.
    for (const failure of bidder.failures.splice(0))
      assert.deepEqual(failure, [503, { message: 'This is not confirmed. You can safely try again.' }])
    await bidder.bid([one])
    assert.deepEqual(bidder.failures, [], 'bidding continues')
  }

  await t.test('fails no bid in a rolling deploy', async () => {
    await rollingRestart(instances, (others) => bidder.bid(others))
    assert.deepEqual(bidder.failures, [])
    await assertNoBidIsLost()
  })

  await t.test('loses no confirmed bid in a restart of the database', async () => {
    const restart = () => database.crash().then(() => database.restart())
    await repeatDuring(restart, () => bidder.bid(instances))
    await assertNoBidIsLost()
  })

  await t.test('loses no confirmed bid in a crash', async () => {
    await repeatDuring(
      () => two.kill(),
      () => bidder.bid([one]),
    )
    await assertNoBidIsLost()
  })

  await t.test(
    'refuses late bids, and ends auctions by itself, after all instances were killed',
    async () => {
      const [called] = [await startAuction(one.url, 2), await startAuction(one.url, 2)]
      const endsAt = Date.now() + 2_000
      await one.kill()
      await eventually('the deadline', () => Date.now() > endsAt)
      await Promise.all(instances.map((instance) => instance.start()))
      assert.equal((await post(one, `${called}/bids`, { bidder: 'Ada', amount: 1 }))[0], 409)
      const ended = "SELECT key FROM folkmoot.folkmoot_objects WHERE state->>'status' = 'ended'"
      await eventually('both have ended', async () => (await sql(database.url(), ended)).length === 2)
      await assertNoBidIsLost()
    },
  )
})

/** Starts the balancer of the examples, and returns its URL. */
async function startBalancer(t: TestContext, instances: Instance[]): Promise<string> {
  const { createBalancer } = await import(pathToFileURL(join(root, 'docs/examples/balancer.mjs')).href)
  const urls = instances.map(({ url }) => new URL(url))
  const host = freshIp()
  const balancer = createBalancer(urls.map(({ hostname, port }) => ({ host: hostname, port: Number(port) })))
  t.after(() => balancer.close())
  await once(balancer.listen(3_000, host), 'listening')
  return `http://${host}:3000`
}

test('the page of the auction', { skip: skip || withoutBrowser }, async (t) => {
  const instances = await startExample(t)
  const url = await startBalancer(t, instances)
  const desktop = await open(t, url)
  const phone = await open(t, url, { viewport: { width: 360, height: 740 }, colorScheme: 'dark' })
  const pages = [desktop, phone]
  const item = '<img src=x onerror=alert(1)> 고려청자'
  const longName = '한'.repeat(60)
  const shows = (page: Page, selector: string, hasText: string | RegExp) =>
    page.locator(selector, { hasText }).waitFor()
  const allShow = (selector: string, text: string | RegExp) =>
    Promise.all(pages.map((page) => shows(page, selector, text)))
  async function bid(page: Page, bidder: string, amount: number): Promise<void> {
    await page.getByLabel('Your name').fill(bidder)
    await page.getByLabel('Your bid').fill(String(amount))
    await page.getByRole('button', { name: 'Bid' }).click()
  }

  await t.test('an auction that one page starts opens under its link in the other, as text', async () => {
    await desktop.getByLabel('Item').fill(item)
    await desktop.getByLabel('Seconds').fill('7199')
    await desktop.getByRole('button', { name: 'Start' }).click()
    await desktop.waitForURL(/id=/)
    await phone.goto(desktop.url())
    await allShow('#item', item)
  })

  await t.test('counts down, also if the clock of the browser is wrong', async () => {
    await phone.clock.setSystemTime(Date.now() + 86_400_000)
    await phone.reload()
    await allShow('#countdown', /^1:5\d:\d\d$/)
    const first = await phone.getByRole('timer').textContent()
    await eventually(
      'less time',
      async () => String(await phone.getByRole('timer').textContent()) < String(first),
    )
  })

  await t.test('shows each bid in both pages, and a refusal only in its own', async () => {
    await bid(desktop, '<b>민수</b>', 1_200)
    await shows(desktop, 'li:first-child', 'You1,200')
    await shows(phone, 'li:first-child', '<b>민수</b>1,200')
    await bid(phone, longName, 7)
    await shows(phone, '#problem', 'Bid at least 1,201.')
    assert.equal(await desktop.locator('#problem').textContent(), '')
  })

  await t.test("keeps an amount that the user has typed when another's bid arrives", async () => {
    await desktop.getByLabel('Your bid').fill('5000')
    await desktop.getByLabel('Your name').focus()
    await bid(phone, longName, 1_300)
    await allShow('#highest', '1,300')
    assert.equal(await desktop.getByLabel('Your bid').inputValue(), '5000')
  })

  await t.test('follows the bids through a rolling deploy', async () => {
    const first = new URL(desktop.url()).searchParams.get('id')
    for (const [i, instance] of instances.entries()) {
      await instance.stop()
      await post(instances[1 - i], `${first}/bids`, { bidder: 'Ada', amount: 999_999_998 + i })
      await allShow('#highest', `999,999,99${8 + i}`)
      await instance.start()
    }
    await allShow('#connection', 'Live')
    assert.equal(await phone.evaluate('document.documentElement.scrollWidth'), 360)
  })

  await t.test('names the winner when the time is up, and leads to a new auction', async () => {
    const brief = await startAuction(instances[0].url, 5)
    assert.equal((await post(instances[0], `${brief}/bids`, { bidder: '지우', amount: 3 }))[0], 200)
    for (const page of pages) await page.goto(`${url}/?id=${brief}`)
    await allShow('#winner', 'Sold to 지우.')
    await allShow('#countdown', '0:00')
    assert.equal(await desktop.getByRole('button', { name: 'Bid' }).isVisible(), false)
    await desktop.getByRole('link', { name: 'Start another auction' }).click()
    await desktop.getByRole('button', { name: 'Start' }).waitFor()
  })

  await t.test('shows a crash of all instances, and reconnects after the HTTP error of a proxy', async () => {
    await phone.route('**/events', (route) => route.fulfill({ status: 502 }), { times: 1 })
    for (const instance of instances) await instance.kill()
    await shows(phone, '#connection', 'Reconnecting')
    await desktop.getByRole('button', { name: 'Start' }).click()
    await shows(desktop, '#problem', 'The server has not responded')
    await instances[0].start()
    await desktop.getByRole('button', { name: 'Start' }).click()
    await shows(desktop, '#connection', 'Live')
    // The auction of this page was lost with its process.
    await shows(phone, '#connection', 'Unavailable')
    await phone.reload()
    await shows(phone, '#problem', 'This auction is unknown or unavailable')
  })
})
