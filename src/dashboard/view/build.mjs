/**
 * Makes the page one text, with its script and its style in it, and that text a module: so it comes along with every bundle of a program, and needs no path of its own.
 */
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Rolldown } from 'tsdown'

const here = import.meta.dirname

/** The packages whose code is in the page. The published package lists them with their licenses. */
export const PAGE_PACKAGES = ['@preact/signals', '@preact/signals-core', 'preact']

async function pageModule() {
  const { output } = await Rolldown.build({
    input: join(here, 'main.tsx'),
    platform: 'browser',
    tsconfig: join(here, 'tsconfig.json'),
    output: { format: 'esm', minify: true, codeSplitting: false },
    write: false,
  })
  assertListed(output[0].moduleIds)
  const script = output[0].code.replaceAll('</script', '<\\/script')
  const style = readFileSync(join(here, 'style.css'), 'utf8').replaceAll(/\/\*.*?\*\/|^\s+|\n/gms, '')
  const html = readFileSync(join(here, 'page.html'), 'utf8')
    .replace('<style>', () => `<style>${style}`)
    .replace('<script type="module">', () => `<script type="module">${script}`)
  return `export const html = ${JSON.stringify(html)}\nexport const policy = ${JSON.stringify(policyFor(script, style))}\n`
}

function assertListed(moduleIds) {
  for (const id of moduleIds) {
    const name = /.*\/node_modules\/((@[^/]+\/)?[^/]+)/.exec(id.replaceAll('\\', '/'))?.[1]
    if (name !== undefined && !PAGE_PACKAGES.includes(name)) throw new Error(`add ${name} to PAGE_PACKAGES`)
  }
}

/** Nothing runs but this script, nothing is loaded but from the page's own server, and no text can become markup. */
function policyFor(script, style) {
  return [
    "default-src 'none'",
    `script-src '${hashOf(script)}'`,
    `style-src '${hashOf(style)}'`,
    "connect-src 'self'",
    'img-src data:',
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'self'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join('; ')
}

function hashOf(text) {
  return `sha256-${createHash('sha256').update(text).digest('base64')}`
}

let page

/** The build plugin that provides the module `page-text.js`. */
export const DASHBOARD_PAGE = {
  name: 'dashboard-page',
  resolveId: (specifier) => (specifier === './page-text.js' ? '\0page-text' : undefined),
  load(id) {
    if (id !== '\0page-text') return undefined
    page ??= pageModule()
    return page
  },
}
