/** The error of a join whose seeds fail in different ways, and whether it ends `waitForJoin()`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JoinRefused, type Refusal, type SeedOutcome } from '../../../src/errors/joins.ts'
import { isRefusalOfCluster, type SeedRefusal, unreachedError } from '../../../src/mail/join-refusals.ts'

const SEEDS = {
  unreachable: {},
  http: { refusal: 'other', otherProtocol: 'answered' },
  tls: { refusal: 'other', otherProtocol: 'silent' },
  label: { refusal: 'label' },
  key: { refusal: 'key' },
} satisfies Record<string, SeedRefusal>

const outcomeOf = (seed: string, refusal: SeedRefusal): SeedOutcome => ({
  ...{ seed, addresses: [], reached: false, own: false, error: 'failed' },
  ...refusal,
})

/** The seeds, the reason, and whether the join is refused if the seeds are names. */
const CASES: [(keyof typeof SEEDS)[], Refusal, boolean][] = [
  [['http', 'unreachable'], 'other', true],
  [['tls', 'unreachable'], 'other', false],
  [['tls', 'http'], 'other', true],
  [['tls', 'label'], 'label', false],
  [['http', 'label'], 'label', true],
  [['label', 'key'], 'key', true],
  [['http', 'key'], 'key', true],
]

for (const [kinds, reason, isRefusedByName] of CASES)
  test(`has the reason ${reason} for ${kinds.join(' and ')}, in either order`, () => {
    for (const order of [kinds, kinds.toReversed()])
      for (const seeds of [
        ['web-1', 'web-2'],
        ['127.0.0.1', '127.0.0.2'],
      ]) {
        const outcomes = order.map((kind, i) => outcomeOf(seeds[i], SEEDS[kind]))
        const error = unreachedError(outcomes, '')
        assert.ok(error instanceof JoinRefused)
        assert.equal(error.reason, reason)
        assert.equal(isRefusalOfCluster(error, seeds), isRefusedByName || seeds[0] !== 'web-1')
      }
  })

test('is no refusal if no seed has responded', () => {
  assert.equal(unreachedError([outcomeOf('web-1', {})], '').code, 'ERR_JOIN_FAILED')
})

test('counts the refusal by a member that was reached, also beside a silent seed', () => {
  assert.ok(isRefusalOfCluster(new JoinRefused('name', '', [outcomeOf('web-1', SEEDS.label)]), ['web-1']))
  assert.ok(isRefusalOfCluster(new JoinRefused('other', '', []), ['web-1']))
})
