/** Links between the pages lead to files and headings that exist. */
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { dirname, join, normalize } from 'node:path'
import { test } from 'node:test'
import { anchorOf, blocksOf, pages, root, rowsOf, textOf } from './pages.ts'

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
    for (const [, target] of textOf(page).matchAll(/\]\((?!https?:)([^)\s]+)\)/g)) {
      count += 1
      const [file, anchor] = target.split('#')
      const path = file === '' ? page : normalize(join(dirname(page), file))
      const isThere = existsSync(join(root, path))
      if (!isThere || (anchor !== undefined && !anchorsOf(path).includes(anchor)))
        dead.push(`${page}: ${target}`)
    }
  }
  assert.deepEqual(dead, [])
  assert.ok(count > 20, 'the pages are read')
})

test('has the same figures in the Korean README', () => {
  const figuresOf = (page: string) =>
    rowsOf(textOf(page)).flatMap(([, ...cells]) => cells.filter((cell) => /^\d/.test(cell)))
  assert.notDeepEqual(figuresOf('README.md'), [])
  assert.deepEqual(figuresOf('README.ko.md'), figuresOf('README.md'))
})

test('links every page from the index, or from the table of entry points', () => {
  const links = textOf('docs/README.md') + textOf('docs/reference/cluster.md').replaceAll('(../api/', '(api/')
  const listed = pages.filter((page) => page.startsWith('docs/') && page !== 'docs/README.md')
  assert.deepEqual(
    listed.filter((page) => !links.includes(`(${page.slice('docs/'.length)})`)),
    [],
  )
})

test('has the same code and links in the Korean README', () => {
  // Comments are translated.
  const codeOf = (page: string) =>
    blocksOf(page).map(({ info, code }) => ({ info, code: code.replace(/ +(#|\/\/) .*/g, '') }))
  assert.deepEqual(codeOf('README.ko.md'), codeOf('README.md'))
  const linksOf = (page: string) => [...textOf(page).matchAll(/\]\((docs\/[^)]+)\)/g)].map(([, link]) => link)
  assert.deepEqual(linksOf('README.ko.md'), linksOf('README.md'))
})
