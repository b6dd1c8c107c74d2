import type { Target } from '../mutate.ts'
import type { UnitBug } from '../targets.ts'

const SOURCE = 'src/gossip/failure'
const TESTS = 'test/unit/gossip/failure'

export const TARGETS: readonly Target[] = [
  {
    source: `${SOURCE}/suspects.ts`,
    tests: [
      ...['exits', 'final-check', 'dead-messages', 'probe'].map(
        (name) => `${TESTS}/suspects.${name}.test.ts`,
      ),
      `${TESTS}/roll-call.test.ts`,
      'test/unit/gossip/membership/successors.test.ts',
    ],
    accepted: {
      'wake: suspect.wakeAt <= now -> true': 'at an outdated deadline, no part of the record is due',
      '#onDeadline: this.#find(suspect.row) === undefined -> false':
        'the detector does not check a dead member',
    },
  },
  {
    source: `${SOURCE}/mass-failure.ts`,
    tests: [`${TESTS}/mass-failure.test.ts`, `${TESTS}/roll-call.test.ts`],
    accepted: {
      'wake: this.#rollCall !== undefined -> true':
        'no step is due without a roll call; this narrows the type',
    },
  },
  ...['verdict', 'watchers'].map((name) => ({
    source: `${SOURCE}/${name}.ts`,
    tests: [`${TESTS}/${name}.test.ts`],
  })),
]

export const BUGS: readonly UnitBug[] = [
  {
    name: 'a connection from another host counts as evidence',
    source: `${SOURCE}/suspects.ts`,
    changes: [['if (formatIp(members.address(row)) !== ip) return', '']],
    test: `${TESTS}/suspects.exits.test.ts`,
  },
  {
    name: 'evidence survives a refutation',
    source: `${SOURCE}/suspects.ts`,
    changes: [['if (members.incarnation.get(row) !== suspect.incarnation)', 'if (row < 0)']],
    test: `${TESTS}/suspects.exits.test.ts`,
  },
  {
    name: 'every member of a large cluster checks a suspect',
    source: `${SOURCE}/suspects.ts`,
    changes: [['members.aliveCount <= MAX_CHECKING_MEMBERS', 'members.aliveCount > 0']],
    test: `${TESTS}/suspects.final-check.test.ts`,
  },
  {
    name: 'one watcher and silence are enough for a death',
    source: `${SOURCE}/verdict.ts`,
    changes: [['return seen.isRefused && seen.failingForMs', 'return seen.failingForMs']],
    test: `${TESTS}/suspects.exits.test.ts`,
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
    test: `${TESTS}/suspects.exits.test.ts`,
  },
]
