/** The pages of the documentation, and their code blocks. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { checkout } from '../../support/checkout.ts'

export const root = checkout

export interface Block {
  page: string
  line: number
  /** The text after the opening fence: a language, and sometimes a word for the tests. */
  info: string
  code: string
  /** The `text` block that follows directly: the output of the program. */
  output: string | undefined
}

/** README and docs/, by their paths from the root. */
export const pages: readonly string[] = [
  ...readdirSync(root).filter((file) => /^README.*\.md$/.test(file)),
  ...readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.md'))
    .map((file) => `docs/${file.replaceAll('\\', '/')}`),
].sort()

export function textOf(page: string): string {
  return readFileSync(join(root, page), 'utf8')
}

/** The relative links and pictures of a page. Each `path` starts at the same root as `page`. */
export function linksOf(page: string, text = textOf(page)): { path: string; anchor: string | undefined }[] {
  return [...text.matchAll(/(?:\]\(|\bsrc(?:set)?=")(?!https?:)([^)"\s]+)[)"]/g)].map(([, target]) => {
    const [file, anchor] = target.split('#')
    return { path: file === '' ? page : posix.join(posix.dirname(page), file), anchor }
  })
}

export function blocksOf(page: string): Block[] {
  const text = textOf(page)
  const fences = [...text.matchAll(/^```([^\n`]*)\n([\s\S]*?)^```$/gm)]
  return fences.map((fence, i) => {
    const next = fences[i + 1]
    const between = next && text.slice(fence.index + fence[0].length, next.index)
    return {
      page,
      line: text.slice(0, fence.index).split('\n').length,
      info: fence[1],
      code: fence[2],
      output: next?.[1] === 'text' && between?.trim() === '' ? next[2] : undefined,
    }
  })
}

/** The code of the only block of a page that contains `text`. */
export function blockWith(page: string, text: string): string {
  const found = blocksOf(page).filter(({ code }) => code.includes(text))
  if (found.length !== 1) throw new Error(`${page} has ${found.length} blocks with ${text}`)
  return found[0].code
}

/** A file of `docs/examples/`, or the code block that begins with that file name. */
export function programOf(file: string): string {
  const path = `docs/examples/${file}`
  if (existsSync(join(root, path))) return textOf(path)
  const block = pages.flatMap(blocksOf).find(({ code }) => code.startsWith(`// ${file}\n`))
  if (block === undefined) throw new Error(`the manual has no program ${file}`)
  return block.code
}

/** The anchor of a heading as Markdown renderers make it. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N} _-]/gu, '')
    .trim()
    .replaceAll(' ', '-')
}

/** The expected output as a pattern. */
export function patternOf(output: string): RegExp {
  const escaped = output.trimEnd().replace(/[.*+?^${}()|[\]\\]/g, '\\$&')
  return new RegExp(`^${escaped.replaceAll('…', '[\\s\\S]*?')}\\s*$`)
}

/** The rows of all tables in a text, as cells. */
export function rowsOf(text: string): string[][] {
  return text
    .split('\n')
    .filter((line) => line.startsWith('| '))
    .map((line) =>
      line
        .slice(1, -1)
        .split(/(?<!\\)\|/)
        .map((cell) => cell.trim()),
    )
}
