/** A real browser: Debian's Chromium, driven by playwright-core. */
import { spawnSync } from 'node:child_process'
import { after, type TestContext } from 'node:test'
import { type Browser, type BrowserContextOptions, chromium, type Page } from 'playwright-core'
import { IS_CI } from '../../support/scale.ts'

const found = spawnSync('which', [process.env.CHROMIUM ?? 'chromium'], { encoding: 'utf8' })
const executablePath = found.status === 0 ? found.stdout.trim() : ''

/** For the option `skip` of a test. CI installs the browser, so its absence is a failure there. */
export const withoutBrowser: string | false =
  executablePath !== '' || IS_CI ? false : 'no `chromium` on this machine'

/** It talks to nobody but the pages that a test opens. */
const QUIET = [
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
]
/** Longest wait for a change of a page, on a busy machine. */
const PAGE_TIMEOUT_MS = 60_000

export type OpenOptions = Pick<
  BrowserContextOptions,
  'viewport' | 'colorScheme' | 'deviceScaleFactor' | 'ignoreHTTPSErrors'
>

/** One for all tests of a file, with an empty profile. */
let browser: Promise<Browser> | undefined
after(async () => (await browser)?.close())

/**
 * Opens `url` in a window without cookies. An error of the page, or a request to any other
 * server, fails the test.
 */
export async function open(t: TestContext, url: string, options: OpenOptions = {}): Promise<Page> {
  // As root it runs without its sandbox or not at all.
  browser ??= chromium.launch({ executablePath, args: QUIET, chromiumSandbox: process.getuid?.() !== 0 })
  const context = await (await browser).newContext({
    locale: 'en-GB',
    viewport: { width: 1_360, height: 860 },
    ...options,
  })
  const page = await context.newPage()
  const errors: string[] = []
  page.on('pageerror', (error) => errors.push(error.message))
  page.on('dialog', (dialog) => errors.push(`a dialog: ${dialog.message()}`))
  page.on('request', (request) => {
    if (!request.url().startsWith(new URL(url).origin)) errors.push(`a request to ${request.url()}`)
  })
  t.after(async () => {
    await context.close()
    if (errors.length > 0) throw new Error(errors.join('\n'))
  })
  page.setDefaultTimeout(PAGE_TIMEOUT_MS)
  await page.goto(url)
  return page
}

/** Opens another tab in the window of a page, with the same cookies and the same connections. */
export async function openTab(page: Page, url: string): Promise<Page> {
  const tab = await page.context().newPage()
  tab.setDefaultTimeout(PAGE_TIMEOUT_MS)
  await tab.goto(url)
  return tab
}

/** A browser without a screen shows all its tabs, so this imitates what a page sees of a switch of tabs. */
export async function setHidden(page: Page, isHidden: boolean): Promise<void> {
  await page.evaluate(`
    Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true })
    document.dispatchEvent(new Event('visibilitychange'))`)
}
