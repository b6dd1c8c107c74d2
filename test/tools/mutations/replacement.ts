/** Changed versions of source files, compiled for the hooks in `hooks.ts`. No file is written. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import ts from 'typescript'
import { exposePrivateFields } from '../../support/actors/private-fields.mjs'
import { checkout, modulePath } from '../../support/checkout.ts'
import type { Replacement } from './hooks.ts'

/** A bug as edits of a source file. Each `right` text occurs exactly once. */
export interface Bug {
  source: string
  changes: readonly (readonly [right: string, wrong: string])[]
}

function readSource(source: string): string {
  return readFileSync(join(checkout, source), 'utf8')
}

/** Compiles `text` to take the place of the module `source`. */
function replacement(source: string, text: string): Replacement {
  const path = modulePath(source)
  const { outputText } = ts.transpileModule(exposePrivateFields(source, text), {
    compilerOptions: {
      target: ts.ScriptTarget.ES2023,
      module: ts.ModuleKind.ESNext,
      verbatimModuleSyntax: true,
      rewriteRelativeImportExtensions: path.endsWith('.js'),
    },
  })
  return { url: pathToFileURL(path).href, code: outputText }
}

export function withBug({ source, changes }: Bug): Replacement {
  let text = readSource(source)
  for (const [right, wrong] of changes) {
    const count = text.split(right).length - 1
    if (count !== 1) throw new Error(`cannot plant the bug: ${source} contains ${count} times: ${right}`)
    text = text.replace(right, () => wrong)
  }
  return replacement(source, text)
}
