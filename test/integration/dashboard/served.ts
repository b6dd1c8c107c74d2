/** A dashboard whose server can fail, and the locators that the tests of its page share. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { TestContext } from 'node:test'
import type { Cluster } from 'folkmoot'
import { type DashboardOptions, dashboard, type HttpHandler } from 'folkmoot/dashboard'
import type { Locator, Page } from 'playwright-core'
import { freePort } from '../../support/networks/addresses.ts'

export const TOKEN = 'sesame'

/** `slow` sends nothing until the recovery, `gone` closes the port, and a number is the status of a proxy. */
export type Fault = 'slow' | 'gone' | number

export class DashboardServer {
  readonly url: string
  requests = 0
  readonly #port: number
  readonly #server = createServer((request, response) => this.#onRequest(request, response))
  readonly #responses = new Set<ServerResponse>()
  #handler: HttpHandler
  #fault: { readonly kind: Fault; readonly path: string } | undefined

  constructor(port: number, handler: HttpHandler) {
    this.url = `http://127.0.0.1:${port}/`
    this.#port = port
    this.#handler = handler
  }

  /** The open streams of events. */
  get streams(): number {
    return [...this.#responses].filter(({ req }) => req.url?.includes('/v1/')).length
  }

  async listen(): Promise<void> {
    await once(this.#server.listen(this.#port, '127.0.0.1'), 'listening')
  }

  close(): void {
    this.#server.close().closeAllConnections()
  }

  /** Except for `gone`, the fault hits only the requests whose path begins with `path`. */
  fail(kind: Fault, path = '/'): void {
    this.#fault = { kind, path }
    if (kind === 'gone') return this.close()
    for (const response of this.#responses) {
      if (!response.req.url?.startsWith(path)) continue
      if (kind === 'slow') response.socket?.cork()
      else response.destroy()
    }
  }

  recover(): void {
    if (this.#fault?.kind === 'gone') void this.listen()
    if (this.#fault?.kind === 'slow') this.#server.closeAllConnections()
    this.#fault = undefined
  }

  /** From now on, another member responds at the same address. */
  replace(cluster: Cluster, options: DashboardOptions = { open: true }): void {
    this.#handler = dashboard(cluster, options)
    this.#server.closeAllConnections()
  }

  #onRequest(request: IncomingMessage, response: ServerResponse): void {
    this.requests += 1
    const fault = request.url?.startsWith(this.#fault?.path ?? '') ? this.#fault?.kind : undefined
    if (typeof fault === 'number') response.writeHead(fault).end('<h1>The page of a proxy</h1>')
    if (fault !== undefined) return
    this.#responses.add(response)
    response.on('close', () => this.#responses.delete(response))
    this.#handler(request, response)
  }
}

export async function serve(
  t: TestContext,
  cluster: Cluster,
  options: DashboardOptions = { open: true },
): Promise<DashboardServer> {
  // No outgoing connection takes this port while a test has closed the server.
  const server = new DashboardServer(await freePort('127.0.0.1'), dashboard(cluster, options))
  t.after(() => server.close())
  await server.listen()
  return server
}

/** The row of a member in the table. */
export const rowOf = (page: Page, name: string) =>
  page.getByRole('row').filter({ has: page.locator('.member').getByText(name, { exact: true }) })

// biome-ignore lint/performance/useDomNodeTextContent: the tests are about the text as it is rendered
export const visibleText = (element: Locator) => element.innerText()

export const seen = (page: Page, name: string, condition: string) =>
  rowOf(page, name).filter({ hasText: condition }).waitFor()

export async function signIn(page: Page, typed = TOKEN): Promise<void> {
  await page.getByLabel('Token').fill(typed)
  await page.getByRole('button', { name: 'Open' }).click()
}

/** Returns a function that lists each text which the element has had since. */
export async function recordTexts(page: Page, selector: string): Promise<() => Promise<string[]>> {
  const texts = await page.evaluateHandle(`(() => {
    const texts = new Set()
    const record = () => texts.add(document.querySelector('${selector}')?.textContent ?? '')
    new MutationObserver(record).observe(document.body, { childList: true, characterData: true, subtree: true })
    record()
    return texts
  })()`)
  return () => texts.evaluate((all) => [...(all as Set<string>)])
}
