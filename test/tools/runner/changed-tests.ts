/**
 * Finds the tests of a release that the current tests no longer stand for. Files are matched by their
 * contents, so moves, renames, comments and added tests do not count as changes.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join, posix, sep } from 'node:path'

/** The text of each test, fixture, page and example, by its path in the checkout. */
export type Tree = ReadonlyMap<string, string>

export interface Change {
  /** The changed file, or the name of the changed example or of its page. */
  readonly cause: string
  /** The number of imports between the test and the change. It is 0 for the test and its own examples. */
  readonly distance: number
}

const COMMENT = /^\s*(\/\/.*|\/\*[\s\S]*?\*\/)/gm
const IMPORT = /^import [^']*'.*'$/gm
const PATH = /(['`])(\.\.?|test|bench|dist)\/[^'`\s]*\1|'\.\.',/g
const RELATIVE_MODULE = /'(\.\.?\/[^'\s]+|[\w-]+)\.[jt]s'/g
const CODE_BLOCK = /(?<=^```[jt]s.*\n)[\s\S]*?(?=^```$)/gm

export function readTree(root: string): Tree {
  const filesIn = (folder: string): string[] =>
    readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
      if (entry.name === 'node_modules') return []
      return entry.isDirectory() ? filesIn(join(folder, entry.name)) : [join(folder, entry.name)]
    })
  const files = ['README.md', ...['test', 'bench', 'docs'].flatMap(filesIn)]
  const texts = files.filter((file) => /\.(ts|mjs|md)$/.test(file))
  return new Map(texts.map((file) => [file.replaceAll(sep, '/'), readFileSync(join(root, file), 'utf8')]))
}

/** The top-level statements of a formatted module, without what a move or the formatter changes. */
function statementsOf(text: string): string[] {
  const code = text.replace(COMMENT, '').replace(IMPORT, '').replace(PATH, '')
  const statements = code.split(/^(?=\w)/m).map((one) => one.replace(/^export |[\s,]/g, ''))
  return statements.filter((statement) => statement !== '')
}

/** The modules whose statements no current module has in full. */
function changedModules(released: Tree, current: Tree): Set<string> {
  const modulesOf = (tree: Tree) => [...tree].filter(([file]) => file.endsWith('.ts'))
  const kept = modulesOf(current).map(([, text]) => new Set(statementsOf(text)))
  const changed = modulesOf(released).filter(([, text]) => {
    const statements = statementsOf(text)
    return !kept.some((module) => statements.every((statement) => module.has(statement)))
  })
  return new Set(changed.map(([file]) => file))
}

/** Tests find a program by the file name in its first line, or by the name of the file that contains it. */
function examplesOf(tree: Tree): { name: string; code: string }[] {
  return [...tree]
    .filter(([file]) => /^(README|docs\/(?!api\/))/.test(file))
    .flatMap(([file, text]) =>
      (file.endsWith('.md') ? (text.match(CODE_BLOCK) ?? []) : [text]).map((code) => ({
        name: /^\/\/ ([\w.-]+\.\w+)$/m.exec(code)?.[1] ?? posix.basename(file),
        code: code.replace(COMMENT, '').replace(/\s/g, ''),
      })),
    )
}

/** The nearest change of each changed test, nearest first. Changes in and behind `ignored` paths do not count. */
export function changedTests(released: Tree, current: Tree, ignored: readonly string[]): Map<string, Change> {
  const modules = changedModules(released, current)
  const keptCode = new Set(examplesOf(current).map(({ code }) => code))
  const examples = examplesOf(released).filter(({ code }) => !keptCode.has(code))
  const nearestChange = (test: string): Change | undefined => {
    // The loop also visits the entries that it adds, so the search is breadth-first.
    const distances = new Map([[test, 0]])
    for (const [file, distance] of distances) {
      const text = released.get(file)
      if (text === undefined || ignored.some((path) => file.startsWith(path))) continue
      const cause = modules.has(file) ? file : examples.find(({ name }) => text.includes(name))?.name
      if (cause !== undefined) return { cause, distance }
      for (const [, specifier] of text.matchAll(RELATIVE_MODULE)) {
        const next = posix.join(file, '..', `${specifier}.ts`)
        if (!distances.has(next)) distances.set(next, distance + 1)
      }
    }
    return undefined
  }
  const changes = [...released.keys()].flatMap((file): [string, Change][] => {
    const change = file.endsWith('.test.ts') ? nearestChange(file) : undefined
    return change === undefined ? [] : [[file, change]]
  })
  return new Map(changes.sort(([, a], [, b]) => a.distance - b.distance))
}
