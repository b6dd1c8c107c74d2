/** Gossip, the detector, dispatch and the stores. They have thousands of mutants, so a run takes a sample. */
import { filesOf } from '../mutate.ts'
import type { Area } from '../sample.ts'

const inSimulator = (...names: string[]): string[] => names.map((name) => `test/simulator/${name}.test.ts`)

export const ACTORS: Area = {
  sources: ['src/detector/', 'src/dispatch/', 'src/gossip/'],
  /** Without the tests that start threads, and the slow ones of the simulator. */
  tests: [
    ...filesOf('test/unit/detector/', '.test.ts').filter((file) => !file.endsWith('/imports.test.ts')),
    'test/unit/dispatch/',
    'test/unit/gossip/',
    'test/simulator/gossip/go-tests/',
    ...inSimulator(
      'metrics',
      'events/event-delivery',
      'events/query-after-restart',
      'events/snapshot-after-leave',
      'event-guarantee/start-and-exit',
      'links/messaging-api',
      'membership/drain-notice',
      'membership/late-members',
      'membership/middleboxes',
      'membership/name-rivals',
      'membership/reserved-tags',
      'membership/seed-functions',
      'membership/seeds',
      'membership/snapshot-warning',
      'membership/taken-name',
      'membership/wait-for-join',
      'membership/restart',
      'membership/failure-detection',
    ),
  ],
}

export const STORES: Area = {
  sources: ['src/stores/'],
  /** Without the tests that start servers. */
  tests: ['test/unit/stores/'],
}

export const LIFECYCLE: Area = {
  sources: ['src/cluster/lifecycle.ts', 'src/cluster/drain.ts'],
  tests: ['test/unit/cluster/lifecycle.test.ts', 'test/unit/stores/lead/leading.test.ts'],
}
