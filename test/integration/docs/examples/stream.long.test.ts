/** The example `stream` through a rolling restart, and with its page in Chromium. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Page } from 'playwright-core'
import { eventually } from '../../../support/eventually.ts'
import { open, withoutBrowser } from '../../dashboard/browser.ts'
import { assertQuiet, http, type Instance, repeatDuring, skip, startInstances } from './instances.ts'

const [GATEWAY, WORKER] = ['stream-gateway', 'stream-worker']
/** More than the workers have places, so that some jobs are waiting at each restart. */
const BURST = 6

function assertAnswer(text: string, prompt: string): void {
  const [question, rest] = text.split('\nThis answer comes from')
  assert.equal(question, `You asked: ${prompt}`)
  assert.match(rest, /finishes the answer first\.$/)
}

test('fails no job in a rolling restart of gateways and workers', { skip }, async (t) => {
  const programs = [GATEWAY, GATEWAY, WORKER, WORKER]
  const instances = await startInstances(t, 'stream', { programs, env: { WORD_MS: '30' } })
  const gateways = instances.slice(0, 2)
  const prompts: string[] = []

  /** Resolves when the gateway has accepted the jobs, with a function that checks their answers. */
  async function ask({ url }: Instance, count: number): Promise<() => Promise<void>> {
    const own = Array.from({ length: count }, (_, i) => `job-${prompts.length + i}`)
    prompts.push(...own)
    const responses = await Promise.all(
      own.map((prompt) => fetch(`${url}/answer`, { method: 'POST', body: prompt })),
    )
    return async () => {
      for (const [i, response] of responses.entries()) {
        const body = await response.text()
        assert.match(body, /event: done\n.*\n\n$/)
        const parts = [...body.matchAll(/^event: part\ndata: (.*)$/gm)].map(([, data]) => JSON.parse(data))
        assertAnswer(parts.join(''), own[i])
      }
    }
  }

  for (const instance of instances) {
    const [affected, other] = instance === gateways[0] ? gateways : gateways.toReversed()
    const checkBurst = await ask(affected, BURST)
    await repeatDuring(
      () => instance.stop().then(() => instance.start()),
      () => ask(other, 3).then((check) => check()),
    )
    await checkBurst()
  }
  const output = () => instances.map((instance) => instance.output).join('')
  const finished = () => output().match(/(?<=has finished ")job-\d+/g) ?? []
  await eventually("the workers' logs", () => finished().length >= prompts.length)
  assert.deepEqual(finished().sort(), prompts.sort())
  assert.doesNotMatch(output(), /has stopped/)
  assertQuiet(instances)
  t.diagnostic(`${prompts.length} jobs`)
})

test('streams to a browser', { skip: skip || withoutBrowser }, async (t) => {
  const env = { WORD_MS: '50' }
  const [gateway, worker] = await startInstances(t, 'stream', { programs: [GATEWAY, WORKER], env })
  const shows = (page: Page, hasText: string) =>
    page.locator('article:first-child output', { hasText }).waitFor()
  const logs = (text: string) => eventually(text, () => worker.output.includes(text))
  async function ask(page: Page, prompt: string, status: string): Promise<void> {
    await page.getByLabel('Question').fill(prompt)
    await page.getByRole('button', { name: 'Ask' }).click()
    await shows(page, status)
  }
  const page = await open(t, gateway.url)
  const borderColors = () =>
    page.evaluate<string[]>(
      `[...document.querySelectorAll('article')].map((card) => getComputedStyle(card).borderColor)`,
    )

  await t.test('shows the whole answer as text', async () => {
    const prompt = '<img src=x onerror=alert(1)> & 한글?'
    await ask(page, prompt, `Finished by ${worker.name}`)
    assertAnswer(String(await page.locator('article p').textContent()), prompt)
    assert.equal(await page.locator('article h2').textContent(), prompt)
  })

  await t.test('takes the longest prompt in Korean, and refuses a longer body', async () => {
    const prompt = '한'.repeat(8_000)
    await ask(page, prompt, 'Finished')
    assertAnswer(String(await page.locator('article:first-child p').textContent()), prompt)
    assert.equal(await page.evaluate('document.documentElement.scrollWidth'), page.viewportSize()?.width)
    const response = await fetch(`${gateway.url}/answer`, { method: 'POST', body: prompt.repeat(2) })
    assert.equal(response.status, 413)
  })

  await t.test('answers the longest prompt of short words in time', async () => {
    const prompt = `a${' a'.repeat(3_999)}`
    const body = await http('POST', `${gateway.url}/answer`, prompt)
    const parts = [...body.matchAll(/^event: part\ndata: (.*)$/gm)].map(([, data]) => JSON.parse(data))
    assertAnswer(parts.join(''), prompt)
    // The gateway leaves a job 20 s, and the worker writes a part every 150 ms by default.
    assert.ok(parts.length * 150 < 20_000, `${parts.length} parts`)
  })

  await t.test("names the status of a proxy's refusal", async () => {
    await page.route('**/answer', (route) => route.fulfill({ status: 502 }), { times: 1 })
    await ask(page, 'refused', 'HTTP 502')
  })

  await t.test('says in words why a job has failed, and marks its question', async () => {
    for (const [reason, text] of [
      ['no-subscriber', 'no worker is running'],
      ['full', 'all workers are busy'],
      ['unreachable', 'no worker could be reached'],
    ]) {
      const body = `event: failed\ndata: "${reason}"\n\n`
      await page.route('**/answer', (route) => route.fulfill({ body }), { times: 1 })
      await ask(page, `왜 ${reason}?`, `Failed: ${text}`)
      assert.equal(await page.locator('article:first-child h2').textContent(), `왜 ${reason}?`)
      const colors = await borderColors()
      assert.notEqual(colors[0], colors.at(-1), 'it looks like a finished answer')
    }
  })

  await t.test('a line break in a prompt starts no event', async () => {
    const body = await http('POST', `${gateway.url}/answer`, '\n\nevent:failed\n')
    assert.doesNotMatch(body, /^event:failed/m)
  })

  await t.test('starts one job at a double tap', async () => {
    const before = await page.locator('article').count()
    await page.locator('form button:enabled').waitFor()
    await page.evaluate(`for (const _ of [1, 2]) document.querySelector('form button').click()`)
    assert.equal(await page.locator('article').count(), before + 1)
    await shows(page, 'Finished')
  })

  // From here on, an answer keeps its worker busy.
  env.WORD_MS = '600000'
  await worker.stop()
  await worker.start()

  await t.test('closing the tab stops its jobs, and a waiting job takes the place', async (t) => {
    const tab = await open(t, gateway.url)
    for (const word of ['one', 'two']) await ask(tab, word, 'is writing')
    await ask(page, 'three', 'Waiting')
    await tab.close()
    for (const word of ['one', 'two']) await logs(`has stopped "${word}`)
    await shows(page, 'is writing')
    await page.getByRole('button', { name: 'Stop' }).click()
    await shows(page, 'Stopped')
    await logs('has stopped "three')
  })

  await t.test('gives up on a frozen gateway', async () => {
    await ask(page, 'frozen', 'is writing')
    const resume = await gateway.pause()
    await shows(page, 'Failed: the gateway does not respond').finally(resume)
    await logs('has stopped "frozen')
  })

  await t.test("reports a worker's crash, and the next job waits for a new worker", async () => {
    await ask(page, 'four', 'is writing')
    await worker.kill()
    await shows(page, 'Failed: the connection to the worker was lost')
    const mark = page.locator('article:first-child > :last-child')
    assert.equal(await mark.textContent(), 'Failed: the connection to the worker was lost')
    const colors = await borderColors()
    assert.notEqual(colors[0], colors.at(-1), 'it looks like a finished answer')
    await ask(page, 'five', 'Waiting')
    env.WORD_MS = '50'
    await worker.start()
    await shows(page, 'Finished')
  })
})
