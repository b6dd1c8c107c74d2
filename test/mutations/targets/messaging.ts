/** Links, presence and the state of the facade. They have thousands of mutants, so a run takes a sample. */
import type { UnitBug } from '../targets.ts'

const inSimulator = (...names: string[]): string[] => names.map((name) => `test/simulator/${name}.test.ts`)

export const SAMPLED = {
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
    'test/unit/resync.test.ts',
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
} as const

export const BUGS: readonly UnitBug[] = [
  {
    name: 'one change of the subscribers is reported again and again',
    source: 'src/links/sending/subscribers.ts',
    changes: [['watch.signature = signature', '']],
    test: 'test/unit/links/subscriber-lists.test.ts',
  },
  {
    name: 'a link is closed as idle while a request waits',
    source: 'src/links/sending/sender.ts',
    changes: [['awaited.has(name) || ', '']],
    test: 'test/unit/links/destinations.test.ts',
  },
  {
    name: 'a replica counts the bytes of removed entries',
    source: 'src/presence/replica.ts',
    changes: [['this.#bytes -= this.#sizes[slot]', '']],
    test: 'test/unit/presence/replica.test.ts',
  },
  {
    name: 'a reader that polls is forgotten as silent',
    source: 'src/presence/session.ts',
    changes: [['this.silentTicks = 0', '']],
    test: 'test/unit/presence/owner.test.ts',
  },
  {
    name: 'a presence polls the wrong members after messages-lost',
    source: 'src/presence/peers.ts',
    changes: [['replica.owner.name === source', 'replica.owner.name !== source']],
    test: 'test/unit/presence/peers.test.ts',
  },
]
