/** Links between the pages lead to files and headings that exist. */
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { anchorOf, blocksOf, linksOf, pages, root, rowsOf, textOf } from '../../integration/docs/pages.ts'

const manifest: { description: string; files: string[] } = JSON.parse(textOf('package.json'))

/** `package/package.test.ts` checks the links in the real package too, but needs a full build. */
function isShipped(path: string): boolean {
  const isIn = (entry: string) => path === entry || path.startsWith(`${entry}/`)
  if (manifest.files.some((entry) => entry.startsWith('!') && isIn(entry.slice(1)))) return false
  return /^(README|LICENSE)/.test(path) || manifest.files.some(isIn)
}

const anchors = new Map<string, string[]>()

function anchorsOf(page: string): string[] {
  const known = anchors.get(page)
  if (known !== undefined) return known
  const withoutCode = textOf(page).replace(/^```[\s\S]*?^```$/gm, '')
  const found = [...withoutCode.matchAll(/^#+ (.*)$/gm)].map(([, heading]) => anchorOf(heading))
  anchors.set(page, found)
  return found
}

test('leads from every relative link to a file and a heading', () => {
  const dead: string[] = []
  let count = 0
  for (const page of [...pages, 'CHANGELOG.md']) {
    for (const { path, anchor } of linksOf(page)) {
      count += 1
      const isThere = existsSync(join(root, path))
      if (!isThere || (anchor !== undefined && !anchorsOf(path).includes(anchor)))
        dead.push(`${page}: ${path}#${anchor ?? ''}`)
    }
  }
  assert.deepEqual(dead, [])
  assert.ok(count > 20, 'the pages are read')
})

test('has the same figures in the Korean README', () => {
  const figuresOf = (page: string) =>
    rowsOf(textOf(page)).flatMap(([, ...cells]) =>
      cells.filter((cell) => /^\d/.test(cell)).map((cell) => cell.replace('~', ' to ')),
    )
  assert.notDeepEqual(figuresOf('README.md'), [])
  assert.deepEqual(figuresOf('README.ko.md'), figuresOf('README.md'))
})

test('leads from no page of the package to a file that the package lacks', () => {
  const dead = [...pages, 'CHANGELOG.md'].filter(isShipped).flatMap((page) =>
    linksOf(page)
      .filter(({ path }) => !isShipped(path))
      .map(({ path }) => `${page}: ${path}`),
  )
  assert.deepEqual(dead, [])
})

test("links every page from the index or from the contributors' first page", () => {
  const indexes = ['docs/README.md', 'docs/CONTRIBUTING.md']
  const pathsIn = (page: string) => linksOf(page).map(({ path }) => path)
  const linked = [
    ...indexes,
    ...pathsIn('docs/README.md'),
    ...pathsIn('docs/CONTRIBUTING.md').filter((path) => !isShipped(path)),
  ]
  assert.deepEqual(
    pages.filter((page) => page.startsWith('docs/') && !linked.includes(page)),
    [],
  )
})

test("describes the package with the README's first sentence", () => {
  assert.equal(manifest.description, textOf('README.md').split('\n')[2])
})

test('has the same code and links in the Korean README', () => {
  // Comments are translated.
  const codeOf = (page: string) =>
    blocksOf(page).map(({ info, code }) => ({ info, code: code.replace(/ +(#|\/\/) .*/g, '') }))
  assert.deepEqual(codeOf('README.ko.md'), codeOf('README.md'))
  const docsLinksOf = (page: string) => linksOf(page).filter(({ path }) => path.startsWith('docs/'))
  assert.deepEqual(docsLinksOf('README.ko.md'), docsLinksOf('README.md'))
})
