import type { Target } from '../mutate.ts'
import type { UnitBug } from '../targets.ts'

const SOURCE = 'src/gossip/failure'
const TESTS = 'test/unit/gossip/failure'

export const TARGETS: readonly Target[] = [
  ...['early-deaths', 'mass-failure', 'reported-deaths', 'verdict'].map((name) => ({
    source: `${SOURCE}/${name}.ts`,
    tests: [`${TESTS}/${name}.test.ts`],
  })),
  { source: 'src/gossip/failure/watchers.ts', tests: ['test/unit/gossip/failure/watchers.test.ts'] },
]

export const BUGS: readonly UnitBug[] = [
  {
    name: 'a connection from another host counts as evidence',
    source: `${SOURCE}/early-deaths.ts`,
    changes: [['if (formatIp(members.address(row)) !== ip) return', '']],
    test: `${TESTS}/early-deaths.test.ts`,
  },
  {
    name: 'evidence survives a refutation',
    source: `${SOURCE}/early-deaths.ts`,
    changes: [[' && known.incarnation === members.incarnation.get(row)', '']],
    test: `${TESTS}/early-deaths.test.ts`,
  },
  {
    name: 'one watcher and silence are enough for a death',
    source: `${SOURCE}/verdict.ts`,
    changes: [['return seen.isRefused && seen.failingForMs', 'return seen.failingForMs']],
    test: `${TESTS}/early-deaths.test.ts`,
  },
  {
    name: 'the fan-out mark is obeyed despite loss',
    source: 'src/detector/detector.ts',
    changes: [['cameByFanOut = !this.#pathStats.hasLoss', 'cameByFanOut = true']],
    test: 'test/unit/detector/fan-out-mark.test.ts',
  },
  {
    name: 'a verdict without a witness spreads as a death',
    source: 'src/gossip/membership/membership.ts',
    changes: [['if (evidence.witness.length === 0)', 'if (evidence.witness.length < 0)']],
    test: `${TESTS}/early-deaths.test.ts`,
  },
]
