/** Which programs of the previous release's manual differ from today's. Today's tests cover the others. */
import { readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'

/** Stands for the programs of the pages that have no file name. One test runs all of them. */
export const UNNAMED = 'examples'

interface Program {
  /** The file name without its extension, which is how tests refer to a program and its page. */
  name: string
  text: string
}

const nameOf = (file: string): string => basename(file).split('.')[0]

function programsIn(root: string): Program[] {
  const read = (file: string): string => readFileSync(join(root, file), 'utf8')
  const docs = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
  const blocks = ['README.md', ...docs.filter((file) => file.endsWith('.md')).map((file) => `docs/${file}`)]
    .flatMap((page) => [...read(page).matchAll(/^```[jt]s(?! fragment).*\n([\s\S]*?)^```$/gm)])
    .map(([, text]) => ({ name: nameOf(/^\/\/ (\S+\.[cm]?[jt]s)\n/.exec(text)?.[1] ?? UNNAMED), text }))
  const files = docs
    .filter((file) => /^examples[/\\].*\.\w+$/.test(file))
    .map((file) => ({ name: nameOf(file), text: read(`docs/${file}`) }))
  return [...blocks, ...files]
}

/** The names of the programs in `previous` that `current` lacks in that form, and of those that import one. */
export function changedPrograms(previous: string, current: string): Set<string> {
  const texts = new Set(programsIn(current).map(({ text }) => text))
  const programs = programsIn(previous)
  const changed = new Set(programs.filter(({ text }) => !texts.has(text)).map(({ name }) => name))
  for (const imported of changed)
    for (const { name, text } of programs) if (text.includes(`./${imported}.`)) changed.add(name)
  return changed
}

/** Whether the code of a test has one of these names as a whole string, or as a file name in one. */
export function namesAny(code: string, programs: ReadonlySet<string>): boolean {
  return [...code.matchAll(/["/]([\w-]+)(?=(?:\.[cm]?[jt]s)?")/g)].some(([, name]) => programs.has(name))
}
