/** The syntax trees of the checkout, for the tests of rules about all its files. */
import { readdirSync, readFileSync } from 'node:fs'
// Paths within the checkout have slashes on every system.
import { join } from 'node:path/posix'
import ts from 'typescript'
import { checkout } from './checkout.ts'

export interface Source {
  path: string
  tree: ts.SourceFile
}

export function parse(path: string, text: string): Source {
  return { path, tree: ts.createSourceFile(path, text, ts.ScriptTarget.ES2023, true) }
}

export function sources(...folders: string[]): Source[] {
  return folders.flatMap((folder) =>
    readdirSync(join(checkout, folder), { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts') && !file.includes('node_modules'))
      .map((file) => join(folder, file.replaceAll('\\', '/')))
      .map((path) => parse(path, readFileSync(join(checkout, path), 'utf8'))),
  )
}

/** Every node of the tree for which `offence` has something to say, with its place. */
export function scan({ path, tree }: Source, offence: (node: ts.Node) => string | undefined): string[] {
  const found: string[] = []
  const visit = (node: ts.Node): void => {
    const said = offence(node)
    if (said !== undefined) found.push(`${path}:${lineOf(tree, node.getStart(tree))} ${said}`)
    ts.forEachChild(node, visit)
  }
  visit(tree)
  return found
}

function lineOf(tree: ts.SourceFile, position: number): number {
  return tree.getLineAndCharacterOfPosition(position).line + 1
}
