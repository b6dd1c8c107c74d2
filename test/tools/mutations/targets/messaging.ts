/** Links, presence and the state of the facade. They have thousands of mutants, so a run takes a sample. */
import type { Area } from '../sample.ts'

const inSimulator = (...names: string[]): string[] => names.map((name) => `test/simulator/${name}.test.ts`)

export const MESSAGING: Area = {
  sources: [
    'src/links/',
    'src/presence/',
    'src/cluster/members/',
    'src/cluster/call-ids.ts',
    'src/cluster/events/open-queries.ts',
    'src/cluster/events/resync.ts',
    'src/cluster/joins.ts',
    'src/cluster/own-tags.ts',
    'src/cluster/queries.ts',
    'src/cluster/seed-functions.ts',
  ],
  /** Without the campaigns, which take too long for each mutant, and the tests with real processes. */
  tests: [
    'test/unit/links/',
    'test/unit/presence/',
    'test/unit/cluster/',
    'test/unit/caches.test.ts',
    ...inSimulator(
      'events/resync',
      'links/change-events',
      'links/deadlines',
      'links/during-start',
      'links/failed-members',
      'links/filtered-messages',
      'links/loss-reports',
      'links/messaging-api',
      'links/stuck-subscriptions',
      'links/subscribers',
      'links/turns',
      'membership/drain-notice',
      'membership/reserved-tags',
      'membership/seed-functions',
      'membership/seeds',
      'membership/wait-for-join',
      'presence/api',
      'waits',
    ),
  ],
}
