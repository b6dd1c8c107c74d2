/**
 * The code in README and docs/. `js` and `ts` are whole programs: they run, end with status 0, and
 * print the `text` block that follows, in which `…` stands for anything. A `fragment` is checked
 * against the types, with a `cluster` that exists. Recipes and agent commands have their own tests.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import ts from 'typescript'
import { programFolder } from '../../support/local.ts'
import { killGroup } from '../../support/processes/child-process.ts'
import { type Block, blocksOf, pages, patternOf, root } from './pages.ts'

const IS_WINDOWS = process.platform === 'win32'
const blocks = pages.filter((page) => page !== 'README.ko.md').flatMap(blocksOf)
const programs = blocks.filter(({ info }) => info === 'js' || info === 'ts')
const fragments = blocks.filter(({ info }) => info.endsWith(' fragment') || info === 'ts')

/** Kinds of code blocks that another test runs, or that are data. */
const KNOWN =
  /^(js|ts|js fragment|js bundle|js recipe|ts fragment|ts signature|sh|sh agent|html|text|json|yaml|ini|sql|promql|dockerfile|nginx)$/

/** A program that is the only holder of its objects ends with this warning, as the page of objects says. */
const LAST_HOLDER = /^.*FolkmootWarning: .* kept state\(s\) end with this process.*\n+\(Use `node .*\n/m

async function run({ code, info, output, page, line }: Block): Promise<void> {
  const folder = programFolder()
  const program =
    info === 'ts'
      ? ts.transpile(code, { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.ES2022 })
      : code
  writeFileSync(join(folder, 'program.mjs'), program)
  const child = spawn(process.execPath, [join(folder, 'program.mjs'), 'one'], {
    stdio: ['ignore', 'pipe', 'pipe'],
    // On Windows this would open a console window.
    detached: !IS_WINDOWS,
  })
  // A program that fails leaves the processes behind that it has started.
  const endGroup = () => killGroup(child)
  process.once('exit', endGroup)
  let printed = ''
  const wanted = output === undefined ? undefined : patternOf(output)
  const runsUntilSignal = code.includes("'SIGINT'") || page === 'README.md'
  let isInterrupted = false
  const read = (text: Buffer) => {
    // Output after the signal is not compared.
    if (isInterrupted) return
    printed += text
    if (!runsUntilSignal || wanted?.test(printed) === false) return
    isInterrupted = true
    child.kill('SIGINT')
  }
  child.stdout.on('data', read)
  child.stderr.on('data', read)
  const limit = setTimeout(() => child.kill('SIGKILL'), 120_000)
  const [status] = await once(child, 'close')
  clearTimeout(limit)
  process.off('exit', endGroup)
  endGroup()
  // Windows cannot send SIGINT to a child, and terminates it instead.
  assert.equal(status, isInterrupted && IS_WINDOWS ? null : 0, `${page}:${line}\n${printed}`)
  if (wanted !== undefined) assert.match(printed.replace(LAST_HOLDER, ''), wanted, `${page}:${line}`)
}

describe('programs', { concurrency: 2 }, () => {
  for (const block of programs) test(`runs ${block.page}:${block.line}`, () => run(block))
})

test('accepts all code fragments by their types', () => {
  const names = new Map<string, Block>()
  const preamble = (code: string) =>
    ['cluster: import("folkmoot").Cluster', 'meter: any']
      .filter((known) => !new RegExp(`\\bconst ${known.split(':')[0]}\\b`).test(code))
      .map((known) => `declare const ${known};`)
      .join(' ')
  for (const [i, block] of fragments.entries()) names.set(join(root, 'test', `fragment-${i}.ts`), block)
  const { paths } = JSON.parse(readFileSync(join(root, 'tsconfig.json'), 'utf8')).compilerOptions
  const options: ts.CompilerOptions = {
    target: ts.ScriptTarget.ES2023,
    lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
    module: ts.ModuleKind.NodeNext,
    moduleResolution: ts.ModuleResolutionKind.NodeNext,
    types: ['node'],
    strict: true,
    noImplicitAny: false,
    noEmit: true,
    skipLibCheck: true,
    allowImportingTsExtensions: true,
    paths: Object.fromEntries(
      Object.entries<string[]>(paths).map(([name, [file]]) => [name, [join(root, file)]]),
    ),
  }
  const host = ts.createCompilerHost(options)
  const { fileExists, getSourceFile } = host
  host.getCurrentDirectory = () => root
  host.fileExists = (file) => names.has(file) || fileExists(file)
  host.getSourceFile = (file, version, ...rest) => {
    const block = names.get(file)
    if (block === undefined) return getSourceFile(file, version, ...rest)
    return ts.createSourceFile(file, `${preamble(block.code)} export {};\n${block.code}`, version)
  }
  const program = ts.createProgram([...names.keys()], options, host)
  const wrong = [...names].flatMap(([file, { page, line }]) => {
    const source = program.getSourceFile(file)
    return [...program.getSyntacticDiagnostics(source), ...program.getSemanticDiagnostics(source)].map(
      ({ messageText, start = 0 }) => {
        const at = source?.getLineAndCharacterOfPosition(start).line ?? 0
        return `${page}:${line + at} ${ts.flattenDiagnosticMessageText(messageText, ' ')}`
      },
    )
  })
  assert.deepEqual(wrong, [])
})

test('finds no code block of an unknown kind', () => {
  assert.deepEqual(
    blocks.filter(({ info }) => !KNOWN.test(info)).map(({ page, line, info }) => `${page}:${line} ${info}`),
    [],
  )
  assert.ok(programs.length > 10 && fragments.length > 5, 'the pages are read')
})
