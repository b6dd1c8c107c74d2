import type { Target } from '../mutate.ts'
import type { UnitBug } from '../targets.ts'

const MEMBERSHIP = 'test/unit/gossip/membership'

export const TARGETS: readonly Target[] = [
  {
    source: 'src/gossip/membership/early-deaths.ts',
    tests: [`${MEMBERSHIP}/early-deaths.test.ts`, `${MEMBERSHIP}/reported-deaths.test.ts`],
  },
  { source: 'src/gossip/membership/mass-failure.ts', tests: [`${MEMBERSHIP}/early-deaths.test.ts`] },
  { source: 'src/gossip/membership/reported-deaths.ts', tests: [`${MEMBERSHIP}/reported-deaths.test.ts`] },
  { source: 'src/gossip/watchers.ts', tests: ['test/unit/gossip/watchers.test.ts'] },
]

export const BUGS: readonly UnitBug[] = []
