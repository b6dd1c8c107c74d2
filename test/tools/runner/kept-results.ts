/** The results that the release run keeps, each under a hash of its batch, its settings and its inputs. */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { cacheDirectory } from '../../support/cache.ts'
import { checkout } from '../../support/checkout.ts'
import type { Batch } from './batch.ts'
import { Inputs } from './inputs.ts'
import { FORM, type Result } from './results.ts'

/** The variables that change what a test does, besides those in `FORM`. */
const VARIABLES = [
  ...['SCALE', 'CI', 'NODE_OPTIONS'],
  ...['CONSUL', 'ETCD', 'CHROMIUM', 'FOLKMOOT_LIBRARY', 'BASELINE'],
]
const SETTINGS = [
  FORM,
  process.platform,
  process.arch,
  process.getuid?.(),
  ...VARIABLES.map((name) => process.env[name]),
]
const MAX_LISTING_BYTES = 2 ** 26

function listWithGit(command: string, ...args: string[]): string[] {
  const options = { cwd: checkout, encoding: 'utf8', maxBuffer: MAX_LISTING_BYTES } as const
  return execFileSync('git', [command, '-z', ...args], options)
    .split('\0')
    .filter(Boolean)
}

function readIfPresent(path: string): string | undefined {
  return existsSync(path) ? readFileSync(path, 'utf8') : undefined
}

export class KeptResults {
  readonly #folder = cacheDirectory('release-results')
  readonly #commit: string
  readonly #isCompatibility: boolean
  /** The mode and hash of each file in the commit. */
  readonly #versions = new Map<string, string>()
  /** The files that were seen to differ from the commit. A test may have used either version of them. */
  readonly #edited = new Set<string>()
  readonly #inputs: Inputs

  /** `commit` is the one from which the tests and the package were built. */
  constructor(commit: string, isCompatibility: boolean) {
    this.#commit = commit
    this.#isCompatibility = isCompatibility
    for (const entry of listWithGit('ls-tree', '-r', commit)) {
      const [version, file] = entry.split('\t')
      this.#versions.set(file, version)
    }
    this.#findEdits()
    const files = [...new Set([...this.#versions.keys(), ...this.#edited])]
    this.#inputs = new Inputs(files, (file) => readIfPresent(join(checkout, file)) ?? '')
    mkdirSync(this.#folder, { recursive: true })
  }

  /** The last result with the same settings and inputs, which may be a failure. */
  find(batch: Batch): Result | undefined {
    const path = this.#pathOf(batch)
    const text = path && readIfPresent(path)
    return text ? JSON.parse(text) : undefined
  }

  keep(batch: Batch, result: Result): void {
    this.#findEdits()
    const path = this.#pathOf(batch)
    if (path === undefined) return
    // An interruption must not leave half a result.
    writeFileSync(`${path}.${process.pid}`, JSON.stringify(result))
    renameSync(`${path}.${process.pid}`, path)
  }

  #findEdits(): void {
    const changed = listWithGit('diff', '--name-only', '--no-renames', this.#commit, '--')
    const added = listWithGit('ls-files', '--others', '--exclude-standard')
    for (const file of [...changed, ...added]) this.#edited.add(file)
  }

  /** Returns undefined if an input was edited. */
  #pathOf({ modules }: Batch): string | undefined {
    const names = [...modules.keys()]
    const inputs = this.#isCompatibility
      ? this.#inputs.ofCompatibility()
      : this.#inputs.of(names.map((name) => `test/${name}`))
    if (inputs.some((file) => this.#edited.has(file))) return undefined
    const versions = inputs.map((file) => [file, this.#versions.get(file)])
    const hash = createHash('sha256').update(JSON.stringify([names, SETTINGS, versions]))
    return join(this.#folder, `${hash.digest('hex')}.json`)
  }
}
