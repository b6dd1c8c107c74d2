import type { Target } from '../mutate.ts'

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
      `${TESTS}/watchers.test.ts`,
      'test/unit/gossip/membership/successors.test.ts',
      'test/unit/gossip/push-pull/push-pull.test.ts',
    ],
    accepted: {
      'wake: suspect.wakeAt <= now -> true': 'at an outdated deadline, no part of the record is due',
      '#onDeadline: finalCheck !== undefined -> true':
        'a final check that is due has been planned; this narrows the type',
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
  ...['dead-message', 'verdict', 'watchers'].map((name) => ({
    source: `${SOURCE}/${name}.ts`,
    tests: [`${TESTS}/${name}.test.ts`],
  })),
]
