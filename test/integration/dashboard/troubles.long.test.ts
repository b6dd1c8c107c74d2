/**
 * The page says what is wrong, what that means for calls, and what to do.
 * With INCIDENT_SCREENSHOTS, the tests write pictures into that directory.
 */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from 'folkmoot'
import { type ObjectStorage, objects } from 'folkmoot/objects'
import { postgres } from 'folkmoot/postgres'
import pg from 'pg'
import type { Page } from 'playwright-core'
import { diagnose } from '../../../src/agent/commands/doctor.ts'
import { ADVICE } from '../../../src/dashboard/page/advice.ts'
import { findingsOf } from '../../../src/links/monitoring/job-findings.ts'
import { describeTrouble, TROUBLES, type Trouble } from '../../../src/objects/troubles.ts'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { startMember, tolerantMember } from '../../support/members.ts'
import { freeze, kill, killAtExit } from '../../support/processes/child-process.ts'
import { PostgresServer, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'
import { open, withoutBrowser } from './browser.ts'
import { HEALTHY_KIND, simulateIncident } from './incident.ts'
import { recordTexts, rowOf, seen, serve } from './served.ts'

const LAPTOP = { viewport: { width: 1_366, height: 650 } }
const OUTAGE_MS = 30_000
const KEYS = Array.from({ length: 24 }, (_, i) => `고객-${i}`)

const hold = (cluster: Cluster, storage: ObjectStorage) =>
  objects(cluster, 'wallets', {
    storage,
    initial: { euros: 0 },
    methods: { add: (wallet) => ++wallet.euros },
  })

const troubleOn = (page: Page) => page.locator('#objects .problem')
const shows = (page: Page, hasText: string | RegExp) => troubleOn(page).filter({ hasText }).waitFor()

async function doctor(cluster: Cluster): Promise<string> {
  const findings = (await diagnose(cluster, Date.now)).filter(({ about }) => about === 'objects')
  return findings.map(({ level, text }) => `${level} ${text}`).join('\n')
}

async function takePicture(page: Page, name: string): Promise<void> {
  const folder = process.env.INCIDENT_SCREENSHOTS
  if (folder !== undefined) await page.screenshot({ path: join(folder, `${name}.png`) })
}

async function startService(t: TestContext) {
  const database = await PostgresServer.start(t)
  const pool = new pg.Pool({ connectionString: database.url() }).on('error', () => undefined)
  const { storage } = postgres(pool)
  const gateway = await tolerantMember(t, { nodeName: 'gateway' })
  const wallets = objects<ReturnType<typeof hold>>(gateway, 'wallets')
  const { address, port } = gateway.localMember()
  const member = (nodeName: string) => tolerantMember(t, { nodeName, seeds: [`${address}:${port}`] })
  return { database, pool, storage, gateway, wallets, member }
}

/** `web-1` is in this process and `web-2` in another. Both hold carts in memory. */
async function startWithHolder(t: TestContext) {
  const cluster = await startMember(t, { nodeName: 'web-1' })
  const carts = objects(cluster, 'carts', { initial: { items: 0 }, methods: { add: (cart) => ++cart.items } })
  const child = fork(new URL('./holder-program.js', import.meta.url), [addressOf(cluster)])
  killAtExit(child)
  t.after(() => kill(child))
  await once(child, 'message')
  return { cluster, carts, child }
}

test('each trouble has its effect and its remedy on the page', {
  skip: withoutBrowser,
}, async (t) => {
  const sim = simulateIncident()
  sim.kinds.clear()
  const expected = Object.entries(ADVICE).map(([title, advice]) => ({ title, ...advice }))
  const all: { title: string; effect: string; remedy: string }[] = [...expected, ...Object.values(TROUBLES)]
  for (const trouble of Object.keys(TROUBLES) as Trouble[])
    sim.kinds.set(trouble, { summary: () => ({ ...HEALTHY_KIND, trouble: describeTrouble({ trouble }) }) })

  const waits = { waitingJobs: 3, oldestWaitMs: 20_000 }
  const idle = {
    waitingJobs: 0,
    oldestWaitMs: 0,
    usableWorkers: 1,
    failingWorkers: [],
    hungWorkers: [],
    withoutWorker: [],
  }
  sim.jobs = [
    { ...waits, withoutWorker: [{ ...waits, isConnecting: false }] },
    waits,
    { ...waits, hungWorkers: ['worker-1'] },
    { failingWorkers: [{ name: 'worker-1', failures: 9, lastError: 'down' }] },
    { outageError: 'down' },
  ].map((queue, i) => {
    const topic = `topic-${i}`
    return {
      topic,
      queue: null,
      places: null,
      findings: findingsOf({ topic, queue: { ...idle, ...queue } }, 0),
    }
  })
  all.push(
    { title: 'no worker', effect: '3 job(s) wait', remedy: 'Check the topic and the filter' },
    { title: 'all busy', effect: '3 job(s) wait', remedy: 'add workers' },
    { title: 'hung handlers', effect: '3 job(s) wait', remedy: 'Restart the worker' },
  )

  let count = 0
  sim.metrics = async () =>
    ['requests.received', 'requests.refused', 'responses.dropped', 'memory.utilization'].map((name) => ({
      name: `folkmoot.links.${name}`,
      type: 'counter',
      values: [{ labels: { reason: 'deadline' }, value: name.startsWith('memory') ? 0.9 : ++count }],
    }))

  const page = await open(t, (await serve(t, sim.cluster)).url)
  await page.getByText('Responses are dropped').waitFor()
  const texts = await page.locator('.process :is(.problem, [data-level])').allTextContents()
  for (const { title, effect, remedy } of all) {
    const text = texts.find((one) => one.startsWith(title)) ?? assert.fail(`the page lacks "${title}"`)
    assert.match(effect, /call|job|request|read/i, title)
    assert.ok(text.includes(effect), `${text} lacks its effect`)
    assert.ok(text.includes(remedy), `${text} lacks its remedy`)
    // The command needs an agent, or a service that calls `serveAgent()`.
    assert.doesNotMatch(text, /doctor/)
  }
  await page.getByRole('button', { name: 'overload' }).click()
  await takePicture(page, 'all-troubles')
})

describe('a service with a gateway', { skip: withoutBrowser || WITHOUT_POSTGRES }, () => {
  test('shows a rollback on the holder and the gateway, until the keys work again', async (t) => {
    const { pool, storage, gateway, wallets, member } = await startService(t)
    const newer = await member('newer')
    const converted = objects(newer, 'wallets', {
      storage,
      initial: { cents: 0 },
      migrations: [{ id: 'cents', from: { euros: 0 }, to: ({ euros }) => ({ cents: 100 * euros }) }],
      methods: { add: (wallet) => ++wallet.cents },
    })
    for (const key of KEYS) await converted.get(key).add()
    await newer.drain()
    await newer.shutdown()

    const holder = await member('holder-1')
    t.after(() => pool.end())
    hold(holder, storage)
    for (const key of [...KEYS, KEYS[0]])
      await assert.rejects(wallets.get(key).add(), /Deploy the newer release again/)
    await wallets.get('unconverted').add()
    const ofHolder = await open(t, (await serve(t, holder)).url, LAPTOP)
    const ofGateway = await open(t, (await serve(t, gateway)).url, LAPTOP)
    await shows(ofHolder, /calls fail with ERR_OBJECT_NEWER.* 24 key\(s\).* Deploy the release/)
    await shows(ofGateway, /calls fail with ERR_OBJECT_NEWER.* 25 call\(s\).* Deploy the release/)
    await takePicture(ofHolder, 'rollback-holder')
    await takePicture(ofGateway, 'rollback-gateway')
    for (const page of [ofHolder, ofGateway]) assert.doesNotMatch(await page.content(), /고객/)
    for (const cluster of [holder, gateway])
      assert.match(
        await doctor(cluster),
        /^problem kind "wallets": .*ERR_OBJECT_NEWER.*Deploy the newer[^\n]*$/,
      )

    await pool.query('DELETE FROM folkmoot_objects')
    hold(await member('holder-2'), storage)
    // The keys that have moved are never opened by the first holder.
    await ofHolder.locator('[data-label=Holders]', { hasText: '2' }).waitFor()
    await eventually(
      'keys have moved',
      async () => !/ 24 key/.test(String(await troubleOn(ofHolder).textContent())),
    )
    for (const key of KEYS) await wallets.get(key).add()
    for (const page of [ofHolder, ofGateway]) await troubleOn(page).waitFor({ state: 'detached' })
    for (const cluster of [holder, gateway]) assert.match(await doctor(cluster), /^ok /)
  })

  test('shows an outage on the gateway, and its repeats neither as traffic nor as overload', async (t) => {
    const { database, pool, storage, gateway, wallets, member } = await startService(t)
    const holder = await member('holder-1')
    t.after(() => pool.end())
    hold(holder, storage)
    await wallets.get('first').add()
    const ofHolder = await open(t, (await serve(t, holder)).url, LAPTOP)
    const ofGateway = await open(t, (await serve(t, gateway)).url, LAPTOP)
    await ofHolder.getByText('Accepted requests').waitFor()
    const rates = await recordTexts(ofHolder, '#load strong')
    const headers = await recordTexts(ofHolder, '.troubles')

    await database.crash()
    const calls: Promise<unknown>[] = []
    const call = () => wallets.get(KEYS[calls.length % KEYS.length], { timeout: 5_000 }).add()
    const traffic = setInterval(() => calls.push(call().catch(() => undefined)), 25)
    t.after(() => clearInterval(traffic))
    await shows(ofGateway, /^The storage is unavailable.* \d{3} call\(s\) of this process have failed/)
    await takePicture(ofGateway, 'outage-gateway')
    assert.match(await doctor(gateway), /^problem kind "wallets": the storage cannot be used: PostgreSQL/)
    clearInterval(traffic)
    for (const rate of await rates()) assert.ok(!(Number.parseFloat(rate.replace(',', '')) > 40), rate)
    assert.doesNotMatch((await headers()).join(), /overload/)

    await Promise.all(calls)
    await database.restart()
    // Without calls, the gateway cannot tell that the outage has ended.
    await troubleOn(ofHolder).waitFor({ state: 'detached' })
    await shows(ofGateway, /^The storage is unavailable \(last seen \d+ s ago\)\. /)
    await takePicture(ofGateway, 'outage-age')
    assert.match(await doctor(gateway), / \(last seen \d+ s ago\)$/)
    await wallets.get('first', { timeout: 60_000 }).add()
    await troubleOn(ofGateway).filter({ hasText: 'The storage' }).waitFor({ state: 'detached' })
  })

  test('reports no overload when the storage returns after 30 s, under 80 calls a second', async (t) => {
    const { database, pool, storage, wallets, member } = await startService(t)
    const holders = [await member('holder-1'), await member('holder-2')]
    t.after(() => pool.end())
    const callers = [wallets, ...holders.map((holder) => hold(holder, storage))]
    await wallets.get('first').add()
    const pages = await Promise.all(
      holders.map(async (holder) => open(t, (await serve(t, holder)).url, LAPTOP)),
    )
    const headers = await Promise.all(pages.map((page) => recordTexts(page, '.troubles')))
    const calls: Promise<unknown>[] = []
    // The calls of one key are repeated together, so few keys cause the largest bursts.
    const call = () => callers[calls.length % 3].get(KEYS[calls.length % 4]).add()
    const traffic = setInterval(() => calls.push(call().catch(() => undefined)), 1_000 / 80)
    t.after(() => clearInterval(traffic))

    await database.crash()
    await sleep(OUTAGE_MS)
    await database.restart()
    // Only some bursts make a repeat late. This request certainly is, since the thread is blocked meanwhile.
    for (const holder of holders) {
      await eventually('the storage', async () => /^ok /.test(await doctor(holder)))
      holder.subscribe('block', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200))
      const request = (timeout: number) => holder.request(holder.localMember().name, 'block', '', { timeout })
      await Promise.allSettled([request(5_000), request(5_000), request(100)])
    }
    clearInterval(traffic)
    await Promise.all(calls)
    for (const [i, page] of pages.entries()) {
      await page.locator('#load dd', { hasText: /storage outage|deadline/ }).waitFor()
      await troubleOn(page).waitFor({ state: 'detached' })
      assert.match((await headers[i]()).join(), /object kind/)
      assert.doesNotMatch((await headers[i]()).join(), /overload/)
    }
  })
})

test('says in a sentence why a frozen member was declared failed', { skip: withoutBrowser }, async (t) => {
  const { cluster, child } = await startWithHolder(t)
  const page = await open(t, (await serve(t, cluster)).url, LAPTOP)
  await freeze(child)
  await seen(page, 'web-2', 'failed')
  await rowOf(page, 'web-2').click()
  assert.match(
    String(await page.locator('.details li', { hasText: 'declared failed' }).textContent()),
    /declared failed by web-1: it stopped responding, and no exit was seen\. Its host may be frozen/,
  )
})

test('names the holder for which keys wait, on the page and in doctor', {
  skip: withoutBrowser,
}, async (t) => {
  const { cluster, carts, child } = await startWithHolder(t)
  for (const key of KEYS) await carts.get(key).add()
  const page = await open(t, (await serve(t, cluster)).url, LAPTOP)
  await freeze(child)
  await shows(page, 'Keys wait')
  const [text, diagnosis] = await Promise.all([troubleOn(page).textContent(), doctor(cluster)])
  await takePicture(page, 'awaiting')
  assert.match(
    String(text),
    /^Keys wait for a holder that was declared failed\. .*"web-2".* paused or cut off/,
  )
  assert.match(diagnosis, /^warning kind "carts": keys wait for "web-2", which was declared failed/)
  await troubleOn(page).waitFor({ state: 'detached' })
  assert.match(await doctor(cluster), /^ok /)
})
