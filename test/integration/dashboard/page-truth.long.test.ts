/** The page shows what one process knows, and only that, among real processes and behind a real nginx. */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { describe, type TestContext, test } from 'node:test'
import { objects } from 'folkmoot/objects'
import type { Page } from 'playwright-core'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { freePort, freshIp } from '../../support/networks/addresses.ts'
import { Calls, kill, killAtExit } from '../../support/processes/child-process.ts'
import { FORWARD_HOST, startNginx, withoutNginx } from '../../support/servers/nginx.ts'
import { open, withoutBrowser } from './browser.ts'
import type { MemberProgram } from './member-program.ts'
import { recordTexts, rowOf, seen, serve, signIn, TOKEN, visibleText } from './served.ts'

const region = (page: Page, name: string) => page.getByRole('region', { name, exact: true })
const logLines = (page: Page, hasText: string | RegExp) =>
  region(page, 'Events').getByRole('listitem').filter({ hasText })

/** A process that keeps its addresses when it starts again. */
async function startProcess(t: TestContext, name: string, seed?: string) {
  const [ip, httpIp] = [freshIp(), freshIp()]
  const [bind, http] = [`${ip}:${await freePort(ip)}`, `${httpIp}:${await freePort(httpIp)}`]
  const launch = async () => {
    const child = fork(new URL('./member-program.js', import.meta.url), [name, bind, http], {
      silent: true,
      serialization: 'advanced',
    })
    killAtExit(child)
    t.after(() => kill(child))
    const program = new Calls<MemberProgram>(child, name)
    await program.ready
    return { child, program }
  }
  const member = {
    ...(await launch()),
    address: bind,
    url: `http://${http}/`,
    async restart(): Promise<void> {
      await kill(member.child)
      Object.assign(member, await launch())
    },
  }
  if (seed !== undefined) await member.program.call('join', seed)
  return member
}

describe('the page', { skip: withoutBrowser, concurrency: 2 }, () => {
  test('tells what happened to jobs after hung workers were restarted, without advice', async (t) => {
    const caller = await startProcess(t, 'caller')
    const workers = await Promise.all(['w1', 'w2'].map((name) => startProcess(t, name, caller.address)))
    for (const { program } of workers) await program.call('work', true)
    await caller.program.call('keepSending')
    const page = await open(t, caller.url)
    const jobs = region(page, 'Jobs')
    await jobs.getByText(/keep places on w\d, w\d; .*Restart the worker/).waitFor({ timeout: 120_000 })

    for (const worker of workers) {
      await worker.restart()
      await worker.program.call('join', caller.address)
      await worker.program.call('work', false)
      if (worker === workers[0]) await jobs.getByText(/keep places on w2[;.].*Restart the worker/).waitFor()
    }
    const past = (age: string) =>
      jobs.getByText(
        new RegExp(`^a job failed ${age} s ago: all workers were busy, and handlers hung on "w\\d"$`),
      )
    await past('\\d+').waitFor()
    const texts = await recordTexts(page, '.jobs')
    await past('\\d\\d').waitFor()
    assert.doesNotMatch((await texts()).join('\n'), /add workers|restart|all busy/i)
  })

  test('agrees with members() while the serving process is busy', async (t) => {
    const web = await startProcess(t, 'web-1')
    const db = await startProcess(t, 'db-1', web.address)
    const page = await open(t, web.url)
    await seen(page, 'db-1', 'alive')
    db.child.kill('SIGSTOP')
    await seen(page, 'db-1', 'suspect')
    db.child.kill('SIGCONT')
    await seen(page, 'db-1', 'alive')

    const suspicions = await web.program.call('suspicionsOf', 'db-1')
    const texts = await recordTexts(page, '.table .body')
    await web.program.call('compute', 40, 150)
    await web.program.call('announce', 'computed')
    await logLines(page, 'computed').waitFor()
    assert.deepEqual(await web.program.call('statuses'), { 'web-1': 'alive', 'db-1': 'alive' })
    assert.doesNotMatch((await texts()).join('\n'), /suspect/)
    assert.equal(await logLines(page, /suspects db-1$/).count(), suspicions)
  })

  test('says that a member is not known yet after the serving member has restarted', async (t) => {
    const web = await startProcess(t, 'web-1')
    const db = await startProcess(t, 'db-1', web.address)
    const page = await open(t, `${web.url}#member=db-1`)
    const details = page.locator('.details')
    await details.getByText('Protocols').waitFor()
    const texts = await recordTexts(page, '.details')
    // Otherwise it would soon find the new process by itself.
    db.child.kill('SIGSTOP')
    await web.restart()
    await details.getByText('This member is not known to web-1 yet.').waitFor()
    db.child.kill('SIGCONT')
    await web.program.call('join', db.address)
    await details.getByText('Protocols').waitFor()
    assert.doesNotMatch((await texts()).join('\n'), /not in the cluster/)
  })

  test('shows a restart that was faster than the failure detection as the last change', async (t) => {
    const web = await startProcess(t, 'web-1')
    const db = await startProcess(t, 'db-1', web.address)
    const page = await open(t, web.url)
    await rowOf(page, 'db-1')
      .getByText(/^known/)
      .waitFor()
    // A stopped process cannot notice the exit, so it never declares the member failed.
    web.child.kill('SIGSTOP')
    await db.restart()
    const joined = db.program.call('join', web.address)
    web.child.kill('SIGCONT')
    await joined
    await logLines(page, /db-1 (restarted|joined)/)
      .nth(1)
      .waitFor()
    await rowOf(page, 'db-1')
      .getByText(/^\d+ s ago$/)
      .waitFor()
  })

  describe('behind a round-robin nginx', { skip: withoutNginx }, () => {
    async function startInstances(t: TestContext) {
      const one = await tolerantMember(t, { nodeName: 'one' })
      const two = await tolerantMember(t, { nodeName: 'two', seeds: [addressOf(one)] })
      const servers = await Promise.all([one, two].map((cluster) => serve(t, cluster, { token: TOKEN })))
      const upstreams = servers.map(({ url }) => url)
      const page = await open(t, await startNginx(t, upstreams, FORWARD_HOST))
      await signIn(page)
      await seen(page, 'two', 'alive')
      return { clusters: [one, two], servers, page }
    }

    test('shows only the counts of the process that it names', async (t) => {
      const { clusters, servers, page } = await startInstances(t)
      const kinds = clusters.map((cluster) => {
        const { name } = cluster.localMember()
        return objects(cluster, `of-${name}`, { open: () => 0, handle: () => 'done', save() {} })
      })
      await region(page, 'Objects').waitFor()
      const texts = await recordTexts(page, '.page')
      let opened = 0
      const names = new Set<string>()
      for (;;) {
        const name = await visibleText(page.locator('.viewer .name'))
        names.add(name)
        const requests = servers[0].requests + servers[1].requests
        // Each change of a count shows that the page has got further data.
        for (let i = 0; i < 3; i++) {
          opened += 1
          for (const kind of kinds) await kind.request(`key-${opened}`)
          await region(page, 'Objects')
            .locator('[data-label=Open]')
            .getByText(`${opened}`, { exact: true })
            .waitFor()
        }
        await rowOf(page, 'one').click()
        await page.getByText('Protocols').waitFor()
        assert.equal(servers[0].requests + servers[1].requests, requests, 'the page has one connection')
        if (names.size === 2) break
        servers[name === 'one' ? 0 : 1].fail('gone')
        await page.locator('.viewer', { hasNotText: name }).waitFor()
      }
      for (const text of await texts()) {
        const [, name] = /as (\w+) sees it/.exec(text) ?? []
        assert.match(text, new RegExp(`Objects in ${name} only`))
        assert.deepEqual(text.match(/of-(one|two)/g), [`of-${name}`])
      }
    })

    test('signs out all tabs, whichever process serves them', async (t) => {
      const { clusters, servers, page } = await startInstances(t)
      const tabs = [page]
      while (servers.some(({ streams }) => streams === 0)) {
        const tab = await page.context().newPage()
        // One more request than the two of a page, so that the next stream goes to the other process.
        await fetch(page.url())
        await tab.goto(page.url())
        await seen(tab, 'two', 'alive')
        assert.ok(tabs.push(tab) < 10)
      }
      await page.getByRole('button', { name: 'Sign out' }).click()
      for (const tab of tabs) await tab.getByLabel('Token').waitFor()
      await eventually('the end of the streams', () => servers.every(({ streams }) => streams === 0))
      await clusters[0].setTags({ secret: 'new' })
      for (const tab of tabs) {
        assert.doesNotMatch(await visibleText(tab.locator('body')), /\b(one|two|secret)\b/)
        assert.equal(await tab.title(), 'Folkmoot')
      }
      await signIn(page)
      for (const tab of tabs) await rowOf(tab, 'one').getByText('secret').waitFor()
    })
  })
})
