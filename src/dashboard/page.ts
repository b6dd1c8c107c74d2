/**
 * Sends the page to browsers. It is loaded with the first request, since most members
 * never need it.
 */
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'

interface Page {
  readonly html: string
  readonly gzipped: Uint8Array
  readonly policy: string
}

let page: Promise<Page> | undefined

export function loadPage(): Promise<Page> {
  page ??= load()
  return page
}

async function load(): Promise<Page> {
  const { html, policy } = await import('./page-text.js')
  return { html, policy, gzipped: await promisify(gzip)(html) }
}
