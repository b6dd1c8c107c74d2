/**
 * The page of the auction on a small phone behind nginx: it shows what is true, and bids what the user has seen.
 * With AUCTION_SCREENSHOTS, the tests write pictures into that directory.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Page } from 'playwright-core'
import { eventually } from '../../../support/eventually.ts'
import { startNginx, startNginxWith, withoutNginx } from '../../../support/servers/nginx.ts'
import { open, openTab, setHidden, withoutBrowser } from '../../dashboard/browser.ts'
import { recordTexts } from '../../dashboard/served.ts'
import { blockWith } from '../pages.ts'
import { amountsOf, startAuction, startAuctions } from './auctions.ts'
import { http, repeatDuring, skip, startInstances } from './instances.ts'

const PHONE = { viewport: { width: 320, height: 568 } }
/** After a minute, the other holders no longer expect a paused one back. */
const LONG_PAUSE_MS = 75_000

const shows = (page: Page, selector: string, hasText: string | RegExp) =>
  page.locator(selector, { hasText }).waitFor()
const buttonOf = (page: Page) => page.getByRole('button', { name: 'Bid' })

async function fill(page: Page, bidder: string, amount: number): Promise<void> {
  await page.getByLabel('Your name').fill(bidder)
  await page.getByLabel('Your bid').fill(String(amount))
}

/** Unlike `click()`, it does not wait until the button is enabled. */
async function tap(page: Page): Promise<void> {
  const { x, y } = (await buttonOf(page).boundingBox()) ?? assert.fail()
  await page.mouse.click(x + 10, y + 10)
}

async function takePicture(page: Page, name: string): Promise<void> {
  const folder = process.env.AUCTION_SCREENSHOTS
  if (folder !== undefined) await page.screenshot({ path: join(folder, `auction-${name}.png`) })
}

test('the page of the auction', { skip: skip || withoutBrowser || withoutNginx }, async (t) => {
  const [instance] = await startInstances(t, 'auction', { count: 1, hasBystanders: false })
  const url = await startNginx(t, instance.url)
  /** The auction that the page shows. */
  let id = ''
  const outbid = (amount: number) =>
    http('POST', `${url}/auctions/${id}/bids`, JSON.stringify({ bidder: 'Ada', amount }))
  const page = await open(t, url, PHONE)
  const sent: number[] = []
  page.on('request', (request) => request.url().endsWith('/bids') && sent.push(request.postDataJSON().amount))
  async function visit(highest?: number): Promise<void> {
    id = await startAuction(url)
    if (highest !== undefined) await outbid(highest)
    await page.goto(`${url}/?id=${id}`)
    await page.getByLabel('Your name').fill('민수')
    sent.length = 0
  }

  await t.test('stays live without bids, but not while its connection is silent', async () => {
    await visit(5)
    const texts = await recordTexts(page, '#connection')
    // Four heartbeats take longer than the silence that the page tolerates.
    await page.evaluate(`new Promise((resolve) => {
      const events = new EventSource('/auctions/${id}/events')
      let count = 0
      events.addEventListener('heartbeat', () => ++count === 4 && resolve(events.close()))
    })`)
    assert.deepEqual(await texts(), ['Live'])
    const resume = await instance.pause()
    await shows(page, '#connection', 'Reconnecting').finally(resume)
    await outbid(6)
    await shows(page, '#highest', '6')
    await shows(page, '#connection', 'Live')
  })

  await t.test('bids the amount that the user has seen, although a higher bid has just arrived', async () => {
    await visit(110)
    assert.equal(await page.getByLabel('Your bid').inputValue(), '111')
    await outbid(900_000)
    await shows(page, '#highest', '900,000')
    for (let taps = 0; taps < 2; taps++) {
      await Promise.all([page.waitForResponse('**/bids'), buttonOf(page).click()])
      await shows(page, '#problem', 'Bid at least 900,001.')
    }
    assert.deepEqual(sent, [111, 111])
    assert.deepEqual(await amountsOf(url, id), [900_000, 110])
  })

  await t.test('keeps a refusal true, until the user changes the amount', async () => {
    await outbid(950_000)
    await shows(page, '#problem', 'Bid at least 950,001.')
    await takePicture(page, 'refused')
    await page.getByLabel('Your bid').fill('960000')
    assert.equal(await page.locator('#problem').textContent(), '')
  })

  await t.test('bids once at a double tap, before and after the response', async () => {
    await visit(10)
    const resume = await instance.pause()
    await tap(page)
    await tap(page).finally(resume)
    await shows(page, '#standing', 'Your bid is the highest.')
    await tap(page)
    await page.getByLabel('Your bid').press('Enter')
    await outbid(20)
    await shows(page, '#standing', 'You have been outbid.')
    await fill(page, '민수', 21)
    await buttonOf(page).click()
    await shows(page, '#highest', '21')
    assert.deepEqual(sent, [11, 21])
    assert.deepEqual(await amountsOf(url, id), [21, 20, 11, 10])
    assert.equal(await page.locator('#problem').textContent(), '')
  })

  await t.test('shows a pending bid as pending, also above an accepted one', async () => {
    await visit()
    await buttonOf(page).click()
    await shows(page, '#standing', 'Your bid is the highest.')
    const resume = await instance.pause()
    try {
      await fill(page, '민수', 50)
      await buttonOf(page).click()
      assert.equal(await page.locator('#standing').textContent(), 'Sending your bid…')
      await takePicture(page, 'pending')
    } finally {
      resume()
    }
    await shows(page, '#highest', '50')
    await shows(page, '#standing', 'Your bid is the highest.')
  })

  await t.test('keeps its bidder at a reload, but not in a copy of the tab', async () => {
    await page.reload()
    await shows(page, '#bids', 'You')
    const [copy] = await Promise.all([page.waitForEvent('popup'), page.evaluate('void open(location.href)')])
    await shows(copy, '#highest', '50')
    assert.equal(await copy.locator('#bids li').first().textContent(), '민수50')
    assert.equal(await copy.locator('#standing').textContent(), '')
    await copy.close()
  })

  await t.test('tells a bidder whose bid is no longer listed that it was outbid', async () => {
    for (let amount = 51; amount <= 70; amount++) await outbid(amount)
    await page.reload()
    await shows(page, '#highest', '70')
    assert.equal(await page.locator('#standing').textContent(), 'You have been outbid.')
  })

  await t.test('bids in the auction of its link, and opens none for an invalid link', async () => {
    for (const query of ['id=ID&utm_source=x', 'utm_source=x&id=ID']) {
      id = await startAuction(url)
      await page.goto(`${url}/?${query.replace('ID', id)}`)
      await fill(page, '민수', 7)
      await buttonOf(page).click()
      await shows(page, '#highest', '7')
      assert.deepEqual(await amountsOf(url, id), [7], query)
    }
    for (const id of ['lamp.2', '망원경']) {
      await page.goto(`${url}/?id=${id}`)
      await shows(page, '#problem', 'This auction is unknown or unavailable')
      assert.equal(await page.getByRole('button').count(), 0)
    }
    for (const id of ['', '..', 'a/b']) assert.equal((await page.goto(`${url}/?id=${id}`))?.status(), 404, id)
    assert.equal(await page.locator('meta[name=viewport]').count(), 1)
  })

  await t.test('reports no failure for a bid whose response was lost', async () => {
    await visit()
    await page.route('**/bids', (route) => route.abort(), { times: 1 })
    await buttonOf(page).click()
    await shows(page, '#problem', 'The server has not responded')
    await page.route('**/bids', (route) => route.fetch().then(() => route.abort()), { times: 1 })
    await Promise.all([page.waitForEvent('requestfailed'), buttonOf(page).click()])
    await shows(page, '#standing', 'Your bid is the highest.')
    assert.equal(await page.locator('#problem').textContent(), '')
  })

  await t.test('stops calling a bid unconfirmed when a higher one has settled it', async () => {
    await visit()
    await page.route('**/bids', (route) => route.abort(), { times: 1 })
    await buttonOf(page).click()
    await shows(page, '#problem', 'You can safely try again.')
    await outbid(1)
    await shows(page, '#highest', '1')
    assert.equal(await page.locator('#problem').textContent(), 'Bid at least 2.')
  })

  await t.test('keeps the name at a reload, and the largest amount on one line', async () => {
    await visit()
    await page.reload()
    assert.equal(await page.getByLabel('Your name').inputValue(), '민수')
    await page.getByLabel('Your bid').fill('1000000000')
    await buttonOf(page).click()
    await shows(page, '#highest', '1,000,000,000')
    await takePicture(page, 'largest')
    const { height } = (await page.locator('#highest').boundingBox()) ?? assert.fail()
    assert.ok(height < 45, `it is ${height} pixels high`)
    assert.equal(await page.evaluate('document.documentElement.scrollWidth'), 320)
  })

  await t.test('sends a bid from the seventh tab', async () => {
    await visit()
    const tabs = [page]
    while (tabs.length < 7) {
      await setHidden(tabs[tabs.length - 1], true)
      tabs.push(await openTab(page, page.url()))
      await shows(tabs[tabs.length - 1], '#connection', 'Live')
    }
    await fill(tabs[6], '지우', 8)
    await buttonOf(tabs[6]).click()
    await shows(tabs[6], '#highest', '8')
    await setHidden(page, false)
    await shows(page, '#highest', '8')
    for (const tab of tabs.slice(1)) await tab.close()
  })

  await t.test('tells only one of two namesakes that they have won', async (t) => {
    const other = await open(t, url, PHONE)
    await other.getByLabel('Seconds').fill('25')
    await takePicture(other, 'start')
    await other.getByRole('button', { name: 'Start' }).click()
    await other.waitForURL(/id=/)
    id = String(new URL(other.url()).searchParams.get('id'))
    await page.goto(other.url())
    for (const [i, bidder] of [other, page].entries()) {
      await fill(bidder, '민수', i + 1)
      await buttonOf(bidder).click()
      await eventually('the bid', async () => (await amountsOf(url, id))[0] === i + 1)
    }
    await shows(page, '#result:visible', 'You have won.')
    await shows(other, '#result:visible', 'Sold to another bidder named 민수.')
    await takePicture(other, 'sold')
  })
})

test('an auction in memory is unavailable while its holder is paused', {
  skip: skip || withoutBrowser,
}, async (t) => {
  const [serving, holder] = await startInstances(t, 'auction', { count: 2, hasBystanders: false })
  const ids = await startAuctions(serving.url)
  const urlOf = (id: string) => `${serving.url}/auctions/${id}`
  // Only a pause shows which auctions an instance holds.
  let resume = await holder.pause()
  const isSilent = (id: string) =>
    fetch(urlOf(id), { signal: AbortSignal.timeout(2_000) }).then(
      () => false,
      () => true,
    )
  const silent = await Promise.all(ids.map(isSilent)).finally(resume)
  const id = ids[silent.indexOf(true)]
  const page = await open(t, `${serving.url}/?id=${id}`, PHONE)
  await fill(page, '민수', 7)
  await buttonOf(page).click()
  await shows(page, '#standing', 'Your bid is the highest.')
  await fill(page, '민수', 8)

  const visitor = await open(t, serving.url, PHONE)
  resume = await holder.pause()
  const resumesAt = performance.now() + LONG_PAUSE_MS
  try {
    await page.locator('#setup:visible, #problem:not(:empty)').waitFor()
    assert.match(String(await page.locator('#problem').textContent()), /^This auction is unavailable/)
    assert.equal(await page.locator('#connection').textContent(), 'Unavailable')
    assert.equal(await page.locator('#highest:visible').textContent(), '7')
    assert.ok(await buttonOf(page).isDisabled())
    await takePicture(page, 'unavailable')

    await sleep(resumesAt - performance.now())
    for (const load of [() => visitor.goto(page.url()), () => visitor.reload()]) {
      await load()
      await visitor.locator('#setup:visible, #problem:not(:empty)').waitFor()
      assert.match(
        String(await visitor.locator('#problem').textContent()),
        /^This auction is unknown or unavailable/,
      )
      assert.equal(await visitor.getByRole('button').count(), 0)
    }
    await takePicture(visitor, 'unknown')
    await visitor.getByRole('link', { name: 'Start another auction' }).click()
    await visitor.getByRole('button', { name: 'Start' }).click()
    await shows(visitor, '#connection', 'Live')
    assert.notEqual(visitor.url(), page.url())
    await fill(visitor, '지우', 3)
    await buttonOf(visitor).click()
    await shows(visitor, '#highest', '3')
  } finally {
    resume()
  }
  await shows(page, '#connection', 'Live')
  await buttonOf(page).click()
  await shows(page, '#highest', '8')
  assert.equal(await page.locator('#problem').textContent(), '')
  assert.deepEqual(await amountsOf(holder.url, id), [8, 7])
  assert.deepEqual(await amountsOf(holder.url, String(new URL(visitor.url()).searchParams.get('id'))), [3])
})

test("no bid fails in a rolling deploy behind the manual's nginx", {
  skip: skip || withoutBrowser || withoutNginx,
}, async (t) => {
  const instances = await startInstances(t, 'auction', { count: 2, hasBystanders: false })
  const url = await startNginxWith(t, (address) =>
    blockWith('docs/guide/deployment.md', 'upstream web')
      .replace(/10\.0\.0\.(\d):8080/g, (_, number) => new URL(instances[number - 1].url).host)
      .replace('listen 80', `listen ${address}`),
  )
  const id = await startAuction(url)
  const page = await open(t, `${url}/?id=${id}`, PHONE)
  const statuses: number[] = []
  async function bid(): Promise<void> {
    await fill(page, '민수', statuses.length + 1)
    const [response] = await Promise.all([page.waitForResponse('**/bids'), buttonOf(page).click()])
    statuses.push(response.status())
  }
  async function deploy(): Promise<void> {
    for (const instance of instances) {
      await instance.stop()
      // So many bids reach each of the instances in its turn.
      const count = statuses.length + 4
      await eventually('bids without the instance', () => statuses.length >= count)
      await instance.start()
    }
  }
  await repeatDuring(deploy, bid)
  assert.deepEqual(new Set(statuses), new Set([200]))
  await shows(page, '#highest', `${statuses.length}`)
})
