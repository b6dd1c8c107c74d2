/**
 * The page in a real browser. The pictures of the documentation are taken here, into
 * the directory that SCREENSHOTS names, or in an extended run into `dist/screenshots`:
 *
 *     SCREENSHOTS=docs/images node dist/test/tools/runner/run.js dashboard/page
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { withMethods } from '../../../src/mail/payload.ts'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { startMember, tolerantMember } from '../../support/members.ts'
import { openLoop } from '../../support/overload/loops.ts'
import { IS_FULL_MATRIX } from '../../support/scale.ts'
import { localPair } from '../links/members.ts'
import { open, withoutBrowser } from './browser.ts'
import { rowOf, seen, serve } from './served.ts'
import { SimulatedCluster } from './simulated-cluster.ts'

const screenshots = process.env.SCREENSHOTS ?? join(import.meta.dirname, '..', '..', '..', 'screenshots')

const userEvent = (name: string, payload: string) =>
  withMethods({ type: 'user-event', name, payload: Buffer.from(payload), lamportTime: 1, coalesce: false })

/** Three data centres, in different directions. */
function positions(count: number) {
  const [centres, roles] = [['fra', 'lon', 'nyc'] as const, ['web', 'db', 'worker', 'web', 'web'] as const]
  const near = { fra: [0.4, 20], lon: [12, 140], nyc: [85, 260] }
  const entries = Array.from({ length: count }, (_, i) => {
    const [dc, role] = [centres[i % 3], roles[i % 5]]
    const [rtt, direction] = near[dc]
    const spread = ((i * 7_919) % 100) / 100
    const position = { rtt: rtt * (0.75 + spread / 2), direction: direction + ((i * 6_007) % 70) }
    return [
      `${role}-${i + 1}`,
      { ...position, tags: { role, dc, version: i % 4 === 0 ? '2.8.1' : '2.8.0' } },
    ] as const
  })
  return Object.fromEntries(entries)
}

/** The characters of each name in the table that are on the screen. */
const VISIBLE_NAMES = `[...document.querySelectorAll('.body .member')].map((cell) => {
  const box = cell.getBoundingClientRect()
  // The browser's own ellipsis covers the end of a cell that overflows.
  const end = cell.scrollWidth > cell.clientWidth ? box.right - 14 : box.right + 1
  const walker = document.createTreeWalker(cell, NodeFilter.SHOW_TEXT)
  let text = ''
  for (let node = walker.nextNode(); node !== null; node = walker.nextNode()) {
    if (node.parentElement.closest('.unseen') !== null) continue
    for (let i = 0; i < node.length; i++) {
      const range = new Range()
      range.setStart(node, i)
      range.setEnd(node, i + 1)
      if (range.getBoundingClientRect().right <= end) text += node.data[i]
    }
  }
  return text
})`

/** Names as platforms assign them. The part that identifies a member is in brackets. */
const PLATFORM_NAMES = [
  'docs-api-7c9f8d6b54-[x2k9p]',
  'docs-api-7c9f8d6b54-[ab3de]',
  'docs-api-5b6d47f9c8-[m4n7r]',
  'ip-10-120-112-[134].eu-central-1.compute.internal',
  'ip-10-120-112-[135].eu-central-1.compute.internal',
  'gke-production-europe-default-pool-1a2b3c4d-[q7zt].c.example-project.internal',
  'gke-production-europe-default-pool-1a2b3c4d-[q7zv].c.example-project.internal',
  '[blue]-collaborative-documents-gateway-production-0',
  '[pink]-collaborative-documents-gateway-production-0',
]

describe('the page', { skip: withoutBrowser }, () => {
  test('shows members that join, leave and fail', async (t) => {
    const start = (nodeName: string, seeds: string[] = []) => startMember(t, { nodeName, seeds })
    const one = await start('one')
    const page = await open(t, (await serve(t, one)).url)
    await seen(page, 'one', 'alive')
    const [two, three] = await Promise.all(['two', 'three'].map((name) => start(name, [addressOf(one)])))
    await Promise.all([seen(page, 'two', 'alive'), seen(page, 'three', 'alive')])

    const died = once(one, 'member-failed').then(() => performance.now())
    const shown = seen(page, 'two', 'failed').then(() => performance.now())
    await two.shutdown()
    const delay = (await shown) - (await died)
    t.diagnostic(`a death was on the page ${Math.round(delay)} ms after the event`)
    if (IS_FULL_MATRIX) assert.ok(delay < 1_000, `${delay} ms`)
    await page
      .getByRole('listitem')
      .filter({ hasText: /^\S+ ?two failed · suspected by (one|three)/ })
      .waitFor()
    await eventually('the title', async () => /^\(1 failed\) one/.test(await page.title()))

    await three.leave()
    await seen(page, 'three', 'left')
    await rowOf(page, 'two').click()
    await page.getByText('declared failed').waitFor()
  })

  test('shows the part in which long names differ, in windows of any width', async (t) => {
    const names = PLATFORM_NAMES.map((name) => name.replace(/[[\]]/g, ''))
    const parts = PLATFORM_NAMES.map((name) => name.split(/[[\]]/)[1])
    const tags = { app: 'documents', role: 'docs', version: '1.42.0', zone: 'eu-central-1a' }
    const sim = new SimulatedCluster(names[0], Object.fromEntries(names.map((name) => [name, { tags }])))
    const page = await open(t, (await serve(t, sim.cluster)).url)
    await seen(page, names[0], 'alive')
    for (const width of [1_360, 1_160, 960, 830, 360]) {
      await page.setViewportSize({ width, height: 860 })
      let shown: string[] = []
      await eventually(
        () => `distinct names at ${width} pixels, in ${shown.join(' ')}`,
        async () => {
          shown = await page.evaluate<string[]>(VISIBLE_NAMES)
          return parts.every((part) => shown.some((name) => name.includes(part)))
        },
      )
    }
    // Screen readers get the whole name.
    await page.getByRole('gridcell', { name: names[5], exact: true }).waitFor()
  })

  test('shows a member as starting and as draining, while the API lists it as alive', async (t) => {
    const one = await tolerantMember(t, { nodeName: 'one' })
    const { url } = await serve(t, one)
    const page = await open(t, url)
    const hasStatus = (name: string) =>
      rowOf(page, 'two').getByRole('gridcell', { name, exact: true }).waitFor()
    const two = await tolerantMember(t, { nodeName: 'two', seeds: [addressOf(one)], ready: false })
    await hasStatus('starting')
    const listed = await (await fetch(`${url}v1/members`)).text()
    assert.deepEqual(listed.match(/(?<="status":")\w+/g), ['alive', 'alive'])
    await two.setReady()
    await hasStatus('alive')
    const draining = hasStatus('draining')
    await Promise.all([draining, two.drain({ until: draining, deadline: 120_000 })])
    await hasStatus('left')
  })

  test('resumes after a lost connection without missing an event', async (t) => {
    const sim = new SimulatedCluster('web-1', positions(6))
    const server = await serve(t, sim.cluster)
    const page = await open(t, server.url)
    await page.getByText('live', { exact: true }).waitFor()
    server.fail('gone')
    await page.getByText('not live').waitFor()
    sim.fail('web-4', 'db-2')
    server.recover()
    await page.getByText('live', { exact: true }).waitFor()
    await seen(page, 'web-4', 'failed')
    const lines = page.getByRole('listitem').filter({ hasText: 'web-4 failed · suspected by db-2' })
    await lines.first().waitFor()
    assert.equal(await lines.count(), 1)
  })

  test('filters and sorts while typing, keeps both across a reload, and supports the keyboard', async (t) => {
    const sim = new SimulatedCluster('web-1', positions(60))
    const page = await open(t, (await serve(t, sim.cluster)).url)
    const names = () => page.locator('[role=gridcell].member').allInnerTexts()
    await seen(page, 'db-2', 'alive')
    await page.keyboard.press('/')
    await page.keyboard.type('role=db dc=lon')
    await eventually('the filter', async () => (await names()).join() === 'db-2,db-17,db-32,db-47')
    await page.getByRole('button', { name: 'Round trip' }).click()
    const sorted = async () => (await page.locator('.body .rtt').allInnerTexts()).map(Number.parseFloat)
    await eventually('the order', async () => {
      const rtts = await sorted()
      return rtts.length === 4 && rtts.every((rtt, i) => i === 0 || rtts[i - 1] <= rtt)
    })
    await page.reload()
    await eventually('the same members', async () => (await names()).length === 4)
    assert.equal(await page.getByRole('searchbox').inputValue(), 'role=db dc=lon')

    await page.getByRole('row').nth(1).focus()
    await page.keyboard.press('ArrowDown')
    await page.keyboard.press('End')
    await page.keyboard.press('ArrowUp')
    const third = await page.getByRole('row').nth(3).locator('.member').textContent()
    await page.keyboard.press('Enter')
    await page.getByRole('heading', { name: third ?? '' }).waitFor()
    await page.keyboard.press('Escape')
    await page.getByRole('heading', { name: 'Events' }).waitFor()
    await page
      .locator('.row:focus .member')
      .getByText(third ?? '', { exact: true })
      .waitFor()
  })

  test('escapes text from other members', async (t) => {
    const markup = '<img src=x onerror=alert(1)><script>alert(2)</script>'
    const reversed = 'evil\u202egpj.exe'
    const long = 'x'.repeat(512)
    const tags = { [markup]: markup, reversed, long }
    for (const viewport of [
      { width: 1_360, height: 860 },
      { width: 360, height: 700 },
    ]) {
      const sim = new SimulatedCluster('one', {
        one: {},
        [markup]: { tags, rtt: 1 },
        [reversed]: { tags },
        [long]: { tags },
      })
      const page = await open(t, (await serve(t, sim.cluster)).url, { viewport })
      await rowOf(page, markup).waitFor()
      await page.getByRole('row', { name: /^evil.u202egpj.exe/ }).waitFor()
      for (const name of [markup, long]) sim.emit(userEvent(name, name))
      sim.fail(markup, long)
      await rowOf(page, markup).filter({ hasText: 'failed' }).click()
      await page.getByRole('heading', { name: markup }).waitFor()
      await page.getByText('declared failed').waitFor()
      const isWider =
        'document.documentElement.scrollWidth > innerWidth || document.querySelector(".details").scrollWidth > innerWidth'
      assert.equal(await page.evaluate(isWider), false, 'nothing is wider than the window')
      assert.equal(await page.locator('img, script:not([type=module])').count(), 0)
      await page.getByRole('button', { name: 'Close' }).click()
      if (viewport.width < 400) await page.getByRole('button', { name: 'Events' }).click()
      await page.getByText(`event ${markup} ${markup}`).first().waitFor()
    }
  })

  test('shows the links to a member, and keeps them current', async (t) => {
    const sim = new SimulatedCluster('one', { one: {}, two: {} })
    const link = {
      member: 'two',
      process: 0,
      encrypted: true,
      topics: 1,
      sentBytes: 1_250_000,
      receivedBytes: 90,
      path: 'relayed' as const,
    }
    sim.linked = [
      { ...link, direction: 'inbound', state: 'open', queuedBytes: 0, pending: 2, error: undefined },
    ]
    const page = await open(t, (await serve(t, sim.cluster)).url)
    await rowOf(page, 'two').click()
    await page
      .getByText('inbound, open, encrypted, 1 topic, 1.3 MB sent, 90 bytes received, 2 pending requests')
      .waitFor()
    sim.linked = [
      {
        ...link,
        direction: 'outbound',
        state: 'retrying',
        queuedBytes: 2_000,
        pending: 0,
        error: '<b>no</b>',
      },
    ]
    await page.getByText('outbound, retrying, 2 kB queued: <b>no</b>').waitFor()
  })

  test('shows refusals, the wait for a handler and the memory of an overloaded member', async (t) => {
    const [one, two] = await localPair(t)
    const page = await open(t, (await serve(t, one)).url)
    await seen(page, 'two', 'alive')
    const load = page.getByRole('region', { name: 'Messaging' })
    assert.equal(await load.count(), 0)

    one.subscribe('slow', () => sleep(20), { concurrency: 1 })
    let isOverloaded = true
    const requests = openLoop(
      200,
      () => isOverloaded,
      () => void two.request('one', 'slow', Buffer.alloc(10_000), { timeout: 1_000 }).catch(() => undefined),
    )
    const refusals = load.locator('[data-alarming=true]').filter({ hasText: /^Refused[\d,.]+\/s deadline/ })
    try {
      await refusals.waitFor()
      await load.getByText(/^[\d.]+ ms mean$/).waitFor()
      await load.getByText(/^[\d.]+ [kM]B of [\d.]+ [MG]B( \(fullest queue: \d+%\))?\s*$/).waitFor()
    } finally {
      isOverloaded = false
      await requests
    }
  })

  test('lists the address of each member', async (t) => {
    const sim = new SimulatedCluster('web-1', positions(3))
    const page = await open(t, (await serve(t, sim.cluster)).url)
    await rowOf(page, 'web-1')
      .getByRole('gridcell', { name: /^[\d.]+:\d+$/ })
      .waitFor()
  })

  test('connects again after a message that was cut off', async (t) => {
    const sim = new SimulatedCluster('web-1', positions(3))
    const page = await open(t, (await serve(t, sim.cluster)).url)
    const broken = { contentType: 'text/event-stream', body: 'data: {"parts":\n\n' }
    await page.route('**/v1/page-stream', (route) => route.fulfill(broken), { times: 1 })
    await page.reload()
    await page.getByText('The response is incomplete, or not from the dashboard').waitFor()
    await seen(page, 'web-1', 'alive')
  })

  test('says that older events are not shown', async (t) => {
    const sim = new SimulatedCluster('web-1', positions(3))
    const page = await open(t, (await serve(t, sim.cluster)).url)
    const note = page.getByText('Older events are not shown.')
    const send = async (count: number, name: string) => {
      for (let i = 0; i < count; i++) sim.emit(userEvent(name, ''))
      await page.reload()
      await page.getByText(name).first().waitFor()
    }
    await send(200, 'early')
    assert.equal(await page.getByText('early').count(), 200)
    assert.equal(await note.count(), 0)
    await send(1, 'late')
    await note.waitFor()
  })

  test('asks for the token once', async (t) => {
    const sim = new SimulatedCluster('web-1', positions(3))
    const page = await open(t, (await serve(t, sim.cluster, { token: 'secret' })).url)
    await page.getByLabel('Token').fill('wrong')
    await page.keyboard.press('Enter')
    await page.getByText('Wrong token.').waitFor()
    await page.getByLabel('Token').fill('secret')
    await page.getByRole('button', { name: 'Open' }).click()
    await seen(page, 'web-1', 'alive')
    await page.reload()
    await seen(page, 'web-1', 'alive')
    assert.equal(await page.evaluate('document.cookie'), '')
  })

  test('renders only the visible rows of 5,000 members', async (t) => {
    const members = positions(5_000)
    const names = Object.keys(members)
    const sim = new SimulatedCluster('web-1', members)
    const page = await open(t, (await serve(t, sim.cluster)).url)
    await page.getByText('5,000 alive').first().waitFor()
    await page.evaluate(`
      globalThis.frames = []
      const measure = (last) => requestAnimationFrame((now) => { frames.push(now - last); measure(now) })
      measure(performance.now())`)
    const failures = IS_FULL_MATRIX ? 50 : 5
    for (let i = 1; i <= failures; i++) {
      sim.fail(names[i * 40], names[i])
      await page.mouse.move(400, 500)
      await page.mouse.wheel(0, 2_000)
    }
    await page.getByText(`${failures} failed`).first().waitFor()
    assert.ok((await page.getByRole('row').count()) < 200)
    await page.getByRole('searchbox').pressSequentially('dc=nyc web')
    await eventually(
      'the filter',
      async () => (await page.getByRole('grid').getAttribute('aria-rowcount')) === '1000',
    )
    const frames = (await page.evaluate('frames')) as number[]
    const longest = Math.max(...frames)
    t.diagnostic(`5,000 members: longest of ${frames.length} frames ${Math.round(longest)} ms`)
    if (IS_FULL_MATRIX) assert.ok(longest < 1_000, `${longest} ms`)
  })

  if (IS_FULL_MATRIX || process.env.SCREENSHOTS !== undefined)
    test('looks as in the documentation', async (t) => {
      mkdirSync(screenshots, { recursive: true })
      // A rolling restart of the service `api`, during which a worker crashes.
      const old = ['x2k9p', 'b3dfz', 'c8wqz', 'm4n7r', 'r6tlg', 'z9hvs'].map((id) => `api-7c9f8d6b54-${id}`)
      const fresh = ['t7vbn', 'h5jkd'].map((id) => `api-5b6d47f9c8-${id}`)
      const [oldTags, newTags] = ['2.8.0', '2.8.1'].map((version) => ({ role: 'api', version }))
      const others = ['gateway-0', 'gateway-1', 'worker-0', 'worker-1', 'worker-2', 'worker-3']
      const pods = [...others, ...old].map((name, i) => {
        const tags = old.includes(name) ? oldTags : { role: name.split('-')[0] }
        return [name, { rtt: ((i * 5) % 12) / 4, direction: i * 67, tags }] as const
      })
      const [wide, narrow] = [
        { width: 1_400, height: 720 },
        { width: 390, height: 760 },
      ]
      for (const [file, viewport, colorScheme] of [
        ['dashboard.webp', wide, 'light'],
        ['dashboard-dark.webp', wide, 'dark'],
        ['dashboard-phone.webp', narrow, 'light'],
      ] as const) {
        const sim = new SimulatedCluster('gateway-0', Object.fromEntries(pods))
        const page = await open(t, (await serve(t, sim.cluster)).url, {
          viewport,
          colorScheme,
          deviceScaleFactor: 1.5,
        })
        await seen(page, old[0], 'alive')
        sim.emit(userEvent('deploy', '2.8.1'))
        sim.join(fresh[0], { rtt: 0.9, direction: 100, tags: { ...newTags, starting: 'true' } })
        sim.setTags(fresh[0], newTags)
        sim.leave(old[0])
        sim.fail('worker-2', 'gateway-1')
        sim.join(fresh[1], { rtt: 2.4, direction: 310, tags: { ...newTags, starting: 'true' } })
        sim.setTags(old[1], { ...oldTags, draining: 'true' })
        await seen(page, old[1], 'draining')
        if (viewport === wide)
          await eventually('round trips', async () => (await page.getByText(' ms').count()) > 9)
        await page.screenshot({ path: join(screenshots, file), type: 'webp', quality: 65 })
      }
    })
})
