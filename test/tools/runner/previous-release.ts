/**
 * The stage `compatibility`: the examples and tests of the previous release, in a copy of that release
 * whose product is replaced by this build.
 */
import { chmodSync, cpSync, readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { checkout } from '../../support/checkout.ts'
import { temporaryFolder } from '../../support/local.ts'
import { PREVIOUS_RELEASE, releasedFolder } from '../../support/released.ts'
import { removedImportsOf } from './product-imports.ts'
import { isForRelease } from './stages.ts'

const FROM_RELEASE = ['README.md', 'README.ko.md', 'docs', 'test', 'dist/test', 'dist/bench']
const FROM_THIS_BUILD = [
  ...['package.json', 'tsconfig.json', 'src', 'workers', 'lib'],
  ...['dist/package.json', 'dist/src', 'dist/workers', 'dist/_virtual'],
]

/**
 * These fixtures construct the product's internal parts or read their fields, so they come from this
 * build. Add a fixture here if its released form no longer works.
 */
const CURRENT_FIXTURES = [
  'support/actors',
  'support/faults',
  'support/link-world.js',
  'support/simulated/convergence.js',
  'simulator/leaders/run.js',
]

/** The tests of what applications and operators use. */
const SUBJECTS = [
  ...['docs/examples', 'docs/recipes', 'docs/broker-recipes', 'docs/store-recipes', 'examples/'],
  ...['cluster/', 'messaging/', 'threads/', 'share/', 'presence/', 'socket-io/', 'stress/overload/'],
  ...['api', 'event', 'links/', 'membership/', 'presence/', 'temporal', 'virtual-time'].map(
    (start) => `simulator/${start}`,
  ),
  ...['arguments', 'leaders/', 'undefined-options', 'waits'].map((start) => `simulator/${start}`),
  ...['agent/', 'client/', 'dashboard/', 'consul/', 'etcd/', 'postgres/'],
]

/** Titles of tests that expect a result which was wrong or is no longer supported, with the reason. */
export const OUTDATED_TESTS = new Map<string, string>()

/** Returns the directory `dist` of the copy. */
function copyRelease(): string {
  // Not below `dist/`: a build would empty it, and follow the links of an interrupted run.
  const root = temporaryFolder('previous-')
  // Some tests run programs as another user.
  chmodSync(root, 0o755)
  const released = releasedFolder(PREVIOUS_RELEASE)
  for (const path of FROM_RELEASE) cpSync(join(released, path), join(root, path), { recursive: true })
  for (const path of FROM_THIS_BUILD) cpSync(join(checkout, path), join(root, path), { recursive: true })
  for (const path of ['node_modules', '.git']) symlinkSync(join(checkout, path), join(root, path))
  const [current, copied] = [checkout, root].map((folder) => join(folder, 'dist', 'test'))
  for (const path of CURRENT_FIXTURES) cpSync(join(current, path), join(copied, path), { recursive: true })
  // They may import fixtures that the release does not have.
  cpSync(join(current, 'support'), join(copied, 'support'), { recursive: true, force: false })
  return join(root, 'dist')
}

function reasonToOmit(file: string, dist: string): string | undefined {
  if (!SUBJECTS.some((start) => file.startsWith(start)))
    return 'Not in SUBJECTS: about single modules, the protocol, the packaging or the tools'
  if (isForRelease(file)) return 'Long tests, which the release run plays only in their current form'
  const removed = removedImportsOf(join(dist, 'test', file), dist)
  return removed.length === 0 ? undefined : `Needs internals that this build lacks: ${removed.join(', ')}`
}

/** A directory stands for its files, if all of them are omitted. */
function printOmitted(reason: string, omitted: readonly string[], all: readonly string[]): void {
  const names = omitted.map((file) => {
    const directory = `${file.split('/')[0]}/`
    const siblings = all.filter((other) => other.startsWith(directory))
    const isWhole = siblings.length > 1 && siblings.every((other) => omitted.includes(other))
    return isWhole ? `${directory} (all ${siblings.length} files)` : file
  })
  console.error([reason, ...new Set(names)].join('\n  '))
}

/**
 * The module of each test whose path has one of the parts, by its name in the report. It prints the
 * files that it omits.
 */
export function previousTests(parts: readonly string[]): Map<string, string> {
  const dist = copyRelease()
  const all = readdirSync(join(dist, 'test'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.test.js'))
    .sort()
  const selected = all.filter((file) => parts.length === 0 || parts.some((part) => file.includes(part)))
  const modules = new Map<string, string>()
  const omittedByReason = new Map<string, string[]>()
  for (const file of selected) {
    const reason = reasonToOmit(file, dist)
    if (reason === undefined) modules.set(`${PREVIOUS_RELEASE}: ${file}`, join(dist, 'test', file))
    else omittedByReason.set(reason, [...(omittedByReason.get(reason) ?? []), file])
  }
  console.error(
    `Omitting ${selected.length - modules.size} of ${selected.length} test files of ${PREVIOUS_RELEASE}.`,
  )
  for (const [reason, omitted] of omittedByReason) printOmitted(reason, omitted, all)
  return modules
}
