import type { Target } from '../mutate.ts'
import type { UnitBug } from '../targets.ts'

const ORDER_TESTS = ['test/unit/gossip/serf/event-order.test.ts', 'test/unit/gossip/serf/user-events.test.ts']

export const TARGETS: readonly Target[] = [
  { source: 'src/gossip/serf/event-order.ts', tests: ORDER_TESTS },
  { source: 'src/gossip/serf/event-series.ts', tests: ORDER_TESTS },
  { source: 'src/gossip/serf/event-repair.ts', tests: ORDER_TESTS },
]

export const BUGS: readonly UnitBug[] = [
  {
    name: 'an event of a previous process is delivered after those of the next',
    source: 'src/gossip/serf/event-order.ts',
    changes: [['lamportTime < (series.successor?.deliveredTime ?? 0)', 'false']],
    test: 'test/unit/gossip/serf/event-order.test.ts',
  },
  {
    name: 'other members are not asked for a missing event',
    source: 'src/gossip/serf/event-repair.ts',
    changes: [['silentProbes > OTHERS_AFTER_PROBES ||', 'silentProbes > OTHERS_AFTER_PROBES &&']],
    test: 'test/unit/gossip/serf/event-order.test.ts',
  },
  {
    name: 'the largest cluster that allows a fan-out gets none',
    source: 'src/gossip/broadcast/fan-out.ts',
    changes: [['others <= MOST_FANNED_OUT', 'others < MOST_FANNED_OUT']],
    test: 'test/unit/gossip/broadcast/fan-out.test.ts',
  },
]
