/** The examples, the recipes and a sample of objects in plain JavaScript pass TypeScript's strict checks. */
import assert from 'node:assert/strict'
import { appendFileSync, cpSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import ts from 'typescript'
import { programFolder } from '../../../support/local.ts'
import { blocksOf, pages, root, textOf } from '../pages.ts'

/** A block without a file name continues the previous one, as in the tutorial. */
function writeRecipes(folder: string): void {
  let file = ''
  for (const { code } of pages.flatMap(blocksOf).filter(({ info }) => info.endsWith(' recipe'))) {
    file = /^\/\/ (\S+\.m[jt]s)\n/.exec(code)?.[1] ?? file
    appendFileSync(join(folder, file), code)
  }
}

test('compiles the examples and the recipes under strict TypeScript', () => {
  const folder = programFolder()
  cpSync(join(root, 'docs', 'examples'), folder, { recursive: true })
  cpSync(join(root, 'test', 'package', 'object-types.mjs'), join(folder, 'object-types.mjs'))
  writeRecipes(folder)
  const names = readdirSync(folder).filter((name) => /\.m[jt]s$/.test(name))
  for (const name of ['rooms.mjs', 'auction.mjs', 'hocuspocus-rooms.mjs', 'fastify.mjs', 'nest.mts'])
    assert.ok(names.includes(name), name)

  const files = names.map((name) => join(folder, name))
  const paths = Object.entries<string[]>(JSON.parse(textOf('tsconfig.json')).compilerOptions.paths)
  const program = ts.createProgram(files, {
    strict: true,
    allowJs: true,
    checkJs: true,
    target: ts.ScriptTarget.ES2023,
    lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
    module: ts.ModuleKind.NodeNext,
    types: ['node'],
    typeRoots: [join(root, 'node_modules', '@types')],
    experimentalDecorators: true,
    noEmit: true,
    allowImportingTsExtensions: true,
    paths: Object.fromEntries(paths.map(([name, [file]]) => [name, [join(root, file)]])),
  })
  const errors = files.flatMap((file) => {
    const source = program.getSourceFile(file)
    return [...program.getSyntacticDiagnostics(source), ...program.getSemanticDiagnostics(source)]
  })
  assert.equal(ts.formatDiagnostics(errors, ts.createCompilerHost({})), '')
})
