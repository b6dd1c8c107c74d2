/**
 * Everything on the page can be reached during an incident, on a phone and by keyboard.
 * With INCIDENT_SCREENSHOTS, the tests of the sizes write pictures of both themes into that directory.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import type { Locator, Page } from 'playwright-core'
import { eventually } from '../../support/eventually.ts'
import { open, withoutBrowser } from './browser.ts'
import { HEALTHY_KIND, simulateIncident, TOPIC } from './incident.ts'
import { rowOf, seen, serve, visibleText } from './served.ts'
import { SimulatedCluster } from './simulated-cluster.ts'

const PHONE = { width: 375, height: 553 }
const DESKTOP = { width: 1_360, height: 860 }
const SIZES = [{ width: 320, height: 568 }, PHONE, { width: 667, height: 375 }]
/** The browser's setting, whose default is 16. */
const FONT_SIZES_PX = [16, 32]
/** More than the list renders at once. */
const WEBS = 30

/** The names of the rows whose middle the user sees. */
const UNCOVERED_NAMES = `[...document.querySelectorAll('.body .member')].filter((cell) => {
  const { x, y, width, height } = cell.getBoundingClientRect()
  return cell.contains(document.elementFromPoint(x + width / 2, y + height / 2))
}).map((cell) => cell.textContent.replace(' (here)', ''))`

/** Records the labels of the rings and the dots of the members, as the last drawing has them. */
const RECORD_MAP = `{
  const { arc, fillText, scale } = CanvasRenderingContext2D.prototype
  Object.assign(CanvasRenderingContext2D.prototype, {
    scale(...args) { globalThis.drawn = { dots: [], labels: [] }; scale.apply(this, args) },
    arc(x, y, radius, ...rest) { if (radius < 6) drawn.dots.push({ x, y }); arc.call(this, x, y, radius, ...rest) },
    fillText(text, x, y) {
      const half = this.measureText(text).width / 2
      if (text.endsWith(' ms')) drawn.labels.push({ x: this.textAlign === 'left' ? x + half : x, y, half })
      fillText.call(this, text, x, y)
    },
  })
}`

interface DrawnMap {
  dots: { x: number; y: number }[]
  labels: { x: number; y: number; half: number }[]
}

async function openIncident(t: TestContext, viewport: { width: number; height: number }, webs?: number) {
  const sim = simulateIncident(webs)
  const server = await serve(t, sim.cluster)
  const page = await open(t, server.url, { viewport })
  await page.getByText('no worker:').waitFor()
  for (const name of ['Presence', 'Objects']) await page.getByRole('region', { name }).waitFor()
  return { sim, server, page }
}

async function setFontSize(page: Page, standard: number): Promise<void> {
  const session = await page.context().newCDPSession(page)
  await session.send('Page.setFontSizes', { fontSizes: { standard } })
  await page.reload()
  await page.getByText('no worker:').waitFor()
}

async function takePictures(page: Page, name: string): Promise<void> {
  const folder = process.env.INCIDENT_SCREENSHOTS
  if (folder === undefined) return
  for (const colorScheme of ['dark', 'light'] as const) {
    await page.emulateMedia({ colorScheme })
    // The map is drawn after a delay.
    await page.waitForTimeout(300)
    await page.screenshot({ path: join(folder, `${name}-${colorScheme}.png`) })
  }
}

/** Scrolls down with the wheel, which cannot reach what only a script can scroll to. */
async function scrollUntil(page: Page, what: () => string, isDone: () => Promise<boolean>): Promise<void> {
  const { width, height } = page.viewportSize() ?? assert.fail()
  await page.mouse.move(width / 2, height / 2)
  const scroll = async () => {
    if (await isDone()) return true
    await page.mouse.wheel(0, height / 2)
    await page.evaluate(
      'new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))',
    )
    return false
  }
  await eventually(what, scroll, { within: 120_000, every: 0 })
}

const boxOf = async (element: Locator) => (await element.boundingBox()) ?? assert.fail('it is hidden')
const hasFocus = (element: Locator) => element.and(element.page().locator(':focus')).waitFor()
const isOpen = (page: Page, name: string) => page.getByRole('heading', { name, exact: true }).waitFor()
const showView = (page: Page, name: string) =>
  page.getByRole('navigation').getByRole('button', { name }).click()

describe('the page', { skip: withoutBrowser }, () => {
  for (const viewport of SIZES)
    for (const fontSize of FONT_SIZES_PX) {
      const size = `${viewport.width}x${viewport.height}`
      test(`has everything in reach at ${size}, with text of ${fontSize} pixels`, async (t) => {
        const { sim, server, page } = await openIncident(t, viewport, WEBS)
        await setFontSize(page, fontSize)
        const check = async (view: string) => {
          assert.equal(await page.evaluate('document.documentElement.scrollWidth'), viewport.width, view)
          await takePictures(page, `${size}-${fontSize}-${view}`)
        }
        const topic = await boxOf(page.getByRole('rowheader', { name: TOPIC }).locator('.name'))
        assert.ok(topic.height < 3 * fontSize, `the topic is ${topic.height} pixels high`)
        const text = await boxOf(rowOf(page, 'worker-1').locator('.name').first())
        assert.ok(text.height >= 0.875 * fontSize, `a name is ${text.height} pixels high`)
        assert.match(await visibleText(rowOf(page, 'worker-1')), /failed[\s–]+\d+ (s|min) ago/)
        await check('1-top')

        const missing = new Set(sim.members().map(({ name }) => name))
        const hasSeenAll = async () => {
          for (const name of await page.evaluate<string[]>(UNCOVERED_NAMES)) missing.delete(name)
          return missing.size === 0
        }
        await scrollUntil(page, () => `the rows of ${[...missing]}`, hasSeenAll)
        await page.getByRole('region', { name: 'Presence' }).getByRole('button', { name: 'db-2' }).click()
        await page.getByText('14.0 ms, UDP works').waitFor()
        await check('2-details')
        const history = page.getByText('(incarnation 1)')
        await scrollUntil(
          page,
          () => 'the history',
          async () => (await boxOf(history)).y < viewport.height - 50,
        )
        await page.getByRole('button', { name: 'Close' }).click()

        server.fail(502)
        await page.getByText('Last known presences').waitFor()
        const unsaved = page.locator('[data-label=Unsaved]').last()
        const isInSight = async () => (await boxOf(unsaved)).y < viewport.height - 70
        await scrollUntil(page, () => 'the objects', isInSight)
        await check('3-old-end')
        await showView(page, 'Map')
        const map = await boxOf(page.getByRole('img', { name: /^Map of round trips/ }))
        assert.ok(Math.min(map.width, map.height) >= 240, `the map has ${map.width}x${map.height} pixels`)
        await check('4-old-map')
        await showView(page, 'Events')
        await page.getByText('Last known events').waitFor()
        await check('5-old-events')
        await showView(page, 'Members')
        await rowOf(page, 'worker-1').scrollIntoViewIfNeeded()
        await check('6-old-members')
      })
    }

  test('shows the incident on the first screen of a small phone with large text', async (t) => {
    const { sim, page } = await openIncident(t, SIZES[0], WEBS)
    sim.requests = 1
    await page.getByRole('region', { name: 'Messaging' }).waitFor()
    await setFontSize(page, 24)
    await takePictures(page, 'first-screen')
    assert.ok((await page.evaluate<string[]>(UNCOVERED_NAMES)).includes('worker-1'))
    for (const [name, target] of [
      ['1 job topic', page.getByText('no worker:')],
      ['1 object kind', page.getByRole('rowheader', { name: 'documents' })],
    ] as const) {
      await page.getByRole('button', { name }).click()
      await eventually(`${name} in sight`, async () => {
        const { y } = await boxOf(target)
        return y > 0 && y < SIZES[0].height - 60
      })
      await takePictures(page, `first-screen-${name.replaceAll(' ', '-')}`)
    }
  })

  test('shows eight members of an incident on a small laptop, and the headers of scrolled tables', async (t) => {
    const { sim, page } = await openIncident(t, { width: 1_366, height: 650 }, 5)
    sim.requests = 1
    await page.getByRole('region', { name: 'Messaging' }).waitFor()
    await takePictures(page, 'laptop')
    assert.equal((await page.evaluate<string[]>(UNCOVERED_NAMES)).length, 8)

    for (let i = 0; i < 20; i++) {
      sim.kinds.set(`kind-${i}`, { summary: () => HEALTHY_KIND })
      sim.presences.set(`presence-${i}`, { size: i, unreachable: [] })
      sim.jobs.push({ topic: `topic-${i}`, queue: null, places: null, findings: [] })
    }
    for (const [row, header] of [
      ['kind-9', 'Holders'],
      ['presence-9', 'Entries'],
      ['topic-9', 'Workers'],
    ]) {
      await page.getByRole('rowheader', { name: row }).scrollIntoViewIfNeeded()
      const card = await boxOf(page.locator('.process'))
      const { y } = await boxOf(page.getByRole('columnheader', { name: header }))
      assert.ok(y >= card.y && y < card.y + card.height, `${header} is at ${y}`)
    }
    await takePictures(page, 'laptop-scrolled')
  })

  test('puts a table in trouble above the others', async (t) => {
    const { sim, page } = await openIncident(t, DESKTOP)
    const startsWith = (id: string) => page.locator(`.process > #${id}:first-child`).waitFor()
    await startsWith('jobs')
    sim.jobs = sim.jobs.map((job) => ({ ...job, findings: [] }))
    await startsWith('objects')
    sim.kinds.delete('documents')
    await startsWith('presences')
  })

  test('empties the filter at Escape while the details are open', async (t) => {
    const { page } = await openIncident(t, DESKTOP)
    await page.keyboard.press('/')
    await page.keyboard.type('web')
    await rowOf(page, 'worker-1').waitFor({ state: 'detached' })
    await rowOf(page, 'web-2').click()
    await isOpen(page, 'web-2')
    await page.keyboard.press('/')
    await page.keyboard.press('Escape')
    await seen(page, 'worker-1', 'failed')
    assert.equal(await page.getByRole('searchbox').inputValue(), '')
    await page.keyboard.press('Escape')
    await isOpen(page, 'Events')
    await page.waitForURL((url) => url.hash === '')
    await seen(page, 'worker-1', 'failed')
  })

  test('finds a member by each of its tags, as the details show them', async (t) => {
    const tags = { team: '결제 팀', screen: '27" wide', note: 'two\nlines' }
    const sim = new SimulatedCluster('web-1', { 'web-1': { tags: { team: '결제' } }, 'pay-1': { tags } })
    const page = await open(t, `${(await serve(t, sim.cluster)).url}#member=pay-1`)
    await page.locator('.details .tags li').first().waitFor()
    const shown = await page.locator('.details .tags li').allInnerTexts()
    assert.equal(shown.length, 3)
    for (const tag of shown) {
      await page.getByRole('searchbox').fill('')
      await rowOf(page, 'web-1').waitFor()
      await page.getByRole('searchbox').fill(tag)
      await rowOf(page, 'web-1').waitFor({ state: 'detached' })
      assert.equal(await rowOf(page, 'pay-1').count(), 1, tag)
    }
  })

  test('keeps the order of the list in its URL', async (t) => {
    const { page } = await openIncident(t, DESKTOP)
    for (const order of ['ascending', 'descending']) {
      await page.getByRole('button', { name: /^Round trip/ }).click()
      const header = `[aria-sort=${order}]`
      await page.locator(header, { hasText: 'Round trip' }).waitFor()
      const other = await open(t, page.url())
      await seen(other, 'db-1', 'alive')
      assert.deepEqual(await other.locator(header).allTextContents(), ['Round trip'])
    }
  })

  test('shows the history of a member on a small laptop, above the tables', async (t) => {
    const { page } = await openIncident(t, { width: 1_366, height: 650 })
    await rowOf(page, 'worker-1').click()
    const entry = await boxOf(page.locator('.details .log li').first())
    const details = await boxOf(page.locator('.details'))
    await takePictures(page, 'laptop-details')
    assert.ok(entry.y + entry.height <= details.y + details.height, `the details have ${details.height} px`)
  })

  test('shows the last change and all counts at every width', async (t) => {
    const { server, page } = await openIncident(t, DESKTOP)
    for (const width of [1_360, 1_190, 1_150, 970, 900, 760, 700]) {
      await page.setViewportSize({ width, height: 700 })
      await rowOf(page, 'worker-1')
        .getByText(/\d+ s ago/)
        .waitFor()
      const objects = page.getByRole('region', { name: 'Objects' })
      assert.equal(await objects.evaluate((one) => one.scrollWidth - one.clientWidth), 0, `at ${width}`)
      await takePictures(page, `${width}`)
    }
    await page.setViewportSize(DESKTOP)
    server.fail(502)
    await page.getByText('Last known presences').waitFor()
    await rowOf(page, 'db-2').click()
    await takePictures(page, 'desktop-old')
  })

  test('opens the row that has the focus, after the list has changed', async (t) => {
    const { sim, page } = await openIncident(t, DESKTOP)
    await page.getByRole('button', { name: 'Last change' }).focus()
    await page.keyboard.press('Tab')
    await hasFocus(rowOf(page, 'worker-1'))
    sim.fail('web-2', 'db-1')
    await seen(page, 'web-2', 'failed')
    await page.keyboard.press('Enter')
    await isOpen(page, 'worker-1')
    await page.keyboard.press('Escape')
    await hasFocus(rowOf(page, 'worker-1'))

    // Now the focused row itself moves, down and up.
    sim.join('worker-1')
    await seen(page, 'worker-1', 'alive')
    await hasFocus(rowOf(page, 'worker-1'))
    sim.fail('worker-1', 'db-1')
    await seen(page, 'worker-1', 'failed')
    await page.keyboard.press('ArrowDown')
    await page.keyboard.press('Enter')
    await isOpen(page, 'db-1')
    await page.keyboard.press('Escape')
    await hasFocus(rowOf(page, 'db-1'))

    // The focus stays in the list when its row goes.
    sim.reap('db-1')
    await hasFocus(rowOf(page, 'web-2'))
  })

  for (const viewport of [PHONE, DESKTOP])
    test(`returns the focus when the details close, at a width of ${viewport.width}`, async (t) => {
      const { sim, page } = await openIncident(t, viewport, WEBS)
      await rowOf(page, 'worker-1').focus()
      await page.keyboard.press('End')
      const last = rowOf(page, `web-${WEBS}`)
      await hasFocus(last)
      const before = await boxOf(last)
      assert.ok(before.y + before.height <= viewport.height, `the row is at ${before.y}`)
      await page.keyboard.press('Enter')
      await hasFocus(page.getByRole('button', { name: 'Close' }))
      await page.keyboard.press('Enter')
      await hasFocus(last)
      assert.deepEqual(await boxOf(last), before)

      if (viewport === PHONE) await showView(page, 'Events')
      sim.leave('db-2')
      const link = page.getByRole('region', { name: 'Events' }).getByRole('button', { name: 'db-2' })
      await link.press('Enter')
      await isOpen(page, 'db-2')
      await page.keyboard.press('Escape')
      await hasFocus(link)
      await page.keyboard.press('/')
      await hasFocus(page.getByRole('searchbox'))
    })

  test("adds one entry to the browser's history, however often the details open", async (t) => {
    const { page } = await openIncident(t, DESKTOP)
    const entries = () => page.evaluate<number>('history.length')
    const before = await entries()
    for (const name of ['db-1', 'db-2', 'db-1']) {
      await rowOf(page, name).click()
      await page.waitForURL(new RegExp(`member=${name}$`))
      await page.getByRole('searchbox').fill('db')
      await page.getByRole('button', { name: 'Close' }).click()
      await page.waitForURL(/#filter=db$/)
    }
    assert.equal(await entries(), before + 1)
    await rowOf(page, 'db-2').click()
    await page.goBack()
    await isOpen(page, 'Events')

    // A shared link has no entry to go back to.
    const shared = await open(t, `${page.url()}&member=db-2`)
    await shared.getByRole('button', { name: 'Close' }).click()
    await shared.waitForURL(/#filter=db$/)
    await hasFocus(shared.locator('.body .row').or(shared.getByRole('searchbox')))
  })

  test("covers no member with a ring's label", async (t) => {
    // In every direction, one of two rings is full of members.
    const around = Array.from({ length: 60 }, (_, i) => [
      `m-${i}`,
      { rtt: i % 20 < 10 ? 5 : 10, direction: i * 6 },
    ])
    const sim = new SimulatedCluster('here', { here: {}, ...Object.fromEntries(around) })
    const page = await open(t, (await serve(t, sim.cluster)).url)
    await page.addInitScript(RECORD_MAP)
    await page.reload()
    const { dots, labels } = await eventually('the rings', async () => {
      const drawn = await page.evaluate<DrawnMap | undefined>('globalThis.drawn')
      return drawn?.labels.length === 4 && drawn
    })
    const covers = ({ x, y, half }: DrawnMap['labels'][number]) =>
      dots.some((dot) => Math.abs(dot.x - x) < half && Math.abs(dot.y - y) < 8)
    assert.deepEqual(labels.filter(covers), [])
  })
})
