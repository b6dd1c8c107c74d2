/**
 * The formulas, compared with numbers that memberlist computed (vectors/memberlist-formulas.json).
 */

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import {
  expectedConfirmations,
  pushPullPeriod,
  retransmitLimit,
  suspicionLength,
  suspicionMin,
} from '../../../../src/gossip/table/protocol-rules.ts'
import { checkout } from '../../../support/checkout.ts'

interface Scale {
  n: number
  retransmitFactor: number
  suspicionMs: number
  pushPullFactor: number
}
interface Total {
  c: number
  k: number
  minMs: number
  maxMs: number
  totalMs: number
}
const vectors: { scale: Scale[]; suspicionTotalMs: Total[] } = JSON.parse(
  readFileSync(join(checkout, 'test/support/vectors/memberlist-formulas.json'), 'utf8'),
)

test("computes memberlist's limits and periods for each recorded size", () => {
  assert.ok(vectors.scale.length > 20)
  for (const { n, retransmitFactor, suspicionMs, pushPullFactor } of vectors.scale) {
    assert.equal(retransmitLimit(1, n), retransmitFactor, `retransmit limit at n = ${n}`)
    assert.equal(suspicionMin(1, n, 1000), suspicionMs, `suspicion at n = ${n}`)
    assert.equal(pushPullPeriod(1, n), pushPullFactor, `push/pull period at n = ${n}`)
  }
})

test("computes memberlist's suspicion timeout for each recorded case", () => {
  assert.ok(vectors.suspicionTotalMs.length > 10)
  for (const { c, k, minMs, maxMs, totalMs } of vectors.suspicionTotalMs) {
    assert.equal(suspicionLength(minMs, maxMs, c, k), totalMs, `${c} of ${k}, ${minMs} to ${maxMs}`)
  }
})

test('shortens suspicions of the three profiles with each confirmation', () => {
  const table: [min: number, max: number, expected: number, lengths: number[]][] = [
    [4_000, 24_000, 2, [24_000, 11_381, 4_000]],
    [30_000, 180_000, 4, [180_000, 115_398, 77_609, 50_797, 30_000]],
    [3_000, 18_000, 1, [18_000, 3_000]],
  ]
  for (const [min, max, expected, lengths] of table) {
    lengths.forEach((length, confirmations) => {
      assert.equal(suspicionLength(min, max, confirmations, expected), length)
    })
  }
})

test('expects no confirmations in a cluster too small for them', () => {
  assert.equal(expectedConfirmations(4, 2), 0)
  assert.equal(expectedConfirmations(4, 3), 0)
  assert.equal(expectedConfirmations(4, 4), 2)
  assert.equal(expectedConfirmations(1, 100), 0)
  assert.equal(suspicionLength(4_000, 24_000, 0, 0), 4_000)
})
