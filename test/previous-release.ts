/**
 * The stage `compatibility`: the examples of the previous release, and its tests that import only the
 * public API, in a copy of that release whose product is replaced by this build.
 */
import { chmodSync, cpSync, readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { productImportsOf } from './product-imports.ts'
import { isForRelease } from './stages.ts'
import { checkout } from './support/checkout.ts'
import { temporaryFolder } from './support/local.ts'
import { PREVIOUS_RELEASE, releasedFolder } from './support/released.ts'

const FROM_RELEASE = ['README.md', 'README.ko.md', 'docs', 'test', 'dist/test', 'dist/bench']
const FROM_THIS_BUILD = [
  ...['package.json', 'tsconfig.json', 'src', 'workers', 'lib'],
  ...['dist/package.json', 'dist/src', 'dist/workers', 'dist/_virtual'],
]

/** The other tests are about the repository, the packaging or the protocol. */
const SUBJECTS = [
  ...['docs/examples', 'docs/recipes', 'docs/store-recipes', 'examples/'],
  ...['cluster/', 'messaging/', 'threads/', 'share/', 'presence/', 'socket-io/'],
  ...['api', 'event', 'links/', 'membership/', 'presence/', 'temporal', 'virtual-time'].map(
    (start) => `simulator/${start}`,
  ),
  ...['agent/', 'client/', 'dashboard/', 'consul/', 'etcd/', 'postgres/'],
]

/** These need the Socket.IO protocol of 0.4. The last one sends its messages with an ID of 0.4. */
const OLD_SOCKET_IO_TESTS = [
  'forms one cluster with servers of 0.4.0, with the default parser',
  'forms one cluster with servers of 0.4.0, with another parser',
  'waits for each server of a shared member of 0.4.0, and the reverse',
  'a server of 0.4.0 serves an emitter without waiting for it',
  'a server of 0.4.0 that has forgotten this one lists it again after a restart of the threads',
  'ignores other messages on its topic, and those that would take too much memory',
]

/** These expect that a first burst is paced, which made a busy service refuse requests wrongly. */
const FIRST_BURST_TESTS = ['a promise', 'a turn', 'a timer'].map(
  (wait) => `lets the event loop turn during a backlog of handlers that work after ${wait}`,
)

/** Titles of tests that expect a result which was wrong or is no longer supported, with the reason. */
export const OUTDATED_TESTS = new Map<string, string>([
  ...OLD_SOCKET_IO_TESTS.map((title) => [title, 'the Socket.IO protocol of 0.4 was removed'] as const),
  ...FIRST_BURST_TESTS.map((title) => [title, 'handlers are paced only after a long turn'] as const),
  [
    'is emitted for a starting member when it is ready or returns, and not if it only joins and leaves',
    'the missing resync left caches stale',
  ],
])

/** The module of each test whose path has one of the parts, by its name in the report. */
export function previousTests(parts: readonly string[]): Map<string, string> {
  // Not below `dist/`: a build would empty it, and follow the links of an interrupted run.
  const root = temporaryFolder('previous-')
  // Some tests run programs as another user.
  chmodSync(root, 0o755)
  const released = releasedFolder(PREVIOUS_RELEASE)
  for (const path of FROM_RELEASE) cpSync(join(released, path), join(root, path), { recursive: true })
  for (const path of FROM_THIS_BUILD) cpSync(join(checkout, path), join(root, path), { recursive: true })
  for (const path of ['node_modules', '.git']) symlinkSync(join(checkout, path), join(root, path))
  const dist = join(root, 'dist')
  const files = readdirSync(join(dist, 'test'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.test.js') && !isForRelease(file))
    .filter((file) => SUBJECTS.some((start) => file.startsWith(start)))
    .filter((file) => parts.length === 0 || parts.some((part) => file.includes(part)))
    .filter((file) => productImportsOf(join(dist, 'test', file), dist).length === 0)
  return new Map(files.sort().map((file) => [`${PREVIOUS_RELEASE}: ${file}`, join(dist, 'test', file)]))
}
