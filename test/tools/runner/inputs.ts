/**
 * Finds the files of the checkout on which the result of a test can depend. In doubt, a file counts.
 *
 * - The product, the lockfiles, the runner and each file of an unknown kind count for every test.
 * - A module or JSON file of the tests or benchmarks counts where code imports it or mentions its name.
 * - All pages and examples count where code mentions one.
 * - All files count where code may reach files without their names, unless unnamed-inputs.ts says which.
 */
import { posix } from 'node:path'
import { UNNAMED_INPUTS } from './unnamed-inputs.ts'

const TEST_CODE = /^(test|bench)\/(?!.*package(-lock)?\.json$).*\.(ts|jsonl?)$/
const DOCUMENTATION = /^docs\/|\.md$/
const RUNNER = ['test/tools/runner/run.ts', 'test/tools/build/compiled-package.ts']
/** The runner imports this file, but uses it only for the stage `compatibility`. */
const COMPATIBILITY = 'test/tools/runner/previous-release.ts'

const COMMENT = /^ *(\/\/.*|\/\*[\s\S]*?\*\/)/gm
const IMPORT = /^(?:import|(?:import|export|\})(?: .*)? from) '(\.\.?\/[^']+\.ts)'$/gm
/** A name after `'lib', ` or `'src', ` is in the product. */
const FILE_NAME = /(?<![\w./-]|'(?:lib|src)', ')[\w./-]+\.(?:[jt]s|jsonl?)\b(?!\()/g
const MENTIONS_DOCUMENTATION = /\bdocs\b|\.md\b|README/
const KNOWS_CHECKOUT = /\b(checkout|root|modulePath)\b|import\.meta|process\.cwd/
const LISTS_FILES = /\b(readdir|opendir|glob|cp)(Sync)?\(|'clone'|'(test|bench)\/?'\)/
const COMPUTES_PATH =
  /(\}|\+ ')(\.\w+)*\.([jt]s|json)\b|(\((checkout|root), |modulePath\()[^']|cwd: (checkout|root)\b|runner\/run\./

interface Module {
  readonly imported: readonly string[]
  readonly mentioned: readonly string[]
  readonly mayReadAnything: boolean
}

const isTest = (file: string): boolean => file.endsWith('.test.ts')

function closureOf(first: readonly string[], next: (file: string) => readonly string[]): string[] {
  // The loop also visits the entries that it adds.
  const found = new Set(first)
  for (const file of found) for (const other of next(file)) found.add(other)
  return [...found]
}

/** All paths are relative to the checkout. */
export class Inputs {
  readonly #files: readonly string[]
  readonly #testCode: readonly string[]
  readonly #modules = new Map<string, Module>()
  readonly #common: readonly string[]

  constructor(files: readonly string[], read: (file: string) => string) {
    this.#files = files
    this.#testCode = files.filter((file) => TEST_CODE.test(file))
    for (const file of this.#testCode)
      if (file.endsWith('.ts')) this.#modules.set(file, this.#parse(file, read(file)))
    const runner = closureOf(RUNNER, (file) => this.#importsOf(file).filter((one) => one !== COMPATIBILITY))
    this.#common = [...runner, ...files.filter((file) => !TEST_CODE.test(file) && !DOCUMENTATION.test(file))]
  }

  /** The inputs of test files that run in one process. */
  of(tests: readonly string[]): readonly string[] {
    const used = closureOf(tests, (file) => [
      ...this.#importsOf(file),
      ...(this.#modules.get(file)?.mentioned ?? []),
    ])
    // A test that reads all files runs again by itself, so the tests that start it need not.
    const own = used.filter((file) => !isTest(file) || tests.includes(file))
    if (own.some((file) => this.#modules.get(file)?.mayReadAnything)) return this.#files
    return [...this.#common, ...used]
  }

  /** The tests of the previous release never change, but they get fixtures of this build. */
  ofCompatibility(): readonly string[] {
    const fixtures = this.#testCode.filter((file) => file.startsWith('test/support/'))
    return [...this.#common, ...closureOf([COMPATIBILITY, ...fixtures], (file) => this.#importsOf(file))]
  }

  #importsOf(file: string): readonly string[] {
    return this.#modules.get(file)?.imported ?? []
  }

  #parse(file: string, text: string): Module {
    const code = text.replace(COMMENT, '').replace(IMPORT, '')
    const unnamed = UNNAMED_INPUTS.get(file)
    const patterns = [...(unnamed ?? []), ...(MENTIONS_DOCUMENTATION.test(code) ? [DOCUMENTATION] : [])]
    const isOpaque = COMPUTES_PATH.test(code) || (KNOWS_CHECKOUT.test(code) && LISTS_FILES.test(code))
    return {
      imported: [...text.matchAll(IMPORT)].map(([, path]) => posix.join(file, '..', path)),
      mentioned: [
        ...(code.match(FILE_NAME) ?? []).flatMap((name) => this.#filesNamed(name)),
        ...patterns.flatMap((pattern) => this.#files.filter((one) => pattern.test(one))),
      ].filter((one) => !RUNNER.includes(one)),
      mayReadAnything: isOpaque && unnamed === undefined,
    }
  }

  /** The folder to which a name is relative is unknown, so each path that ends in the name matches. */
  #filesNamed(name: string): string[] {
    const end = name.replace(/^(.*(\.|\bdist))?\//, '').replace(/\.js$/, '.ts')
    return this.#testCode.filter((file) => file === end || file.endsWith(`/${end}`))
  }
}
