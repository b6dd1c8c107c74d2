/** The timers and commands of gossip with many departed members: counted, since times depend on the machine. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemberTable } from '../../../src/gossip/table/member-table.ts'
import { alive, dead, LoneGossip, leaveIntent } from '../../support/actors/gossip-alone.ts'

const DEPARTED = 400
const KEPT_MS = 600_000

test('reads no departed member at rest, for stats or for tags, and reaps each in time', (t) => {
  const timeouts = { reconnectTimeout: KEPT_MS, tombstoneTimeout: 2 * KEPT_MS }
  const lone = new LoneGossip({ ...timeouts, pushPullInterval: 0, reconnectInterval: 0 })
  for (let i = 0; i < DEPARTED; i++)
    lone.receive(
      alive({ name: `old-${i}`, incarnation: 1 }),
      dead(`old-${i}`, 1, i % 2 ? 'other' : `old-${i}`),
    )
  lone.advance(60_000)
  lone.receive(alive({ name: 'stays', incarnation: 1 }), leaveIntent('stays', 5), leaveIntent('old-1', 6))
  const counts = () => ['members', 'failed', 'left'].map((name) => lone.stats()[name])

  const reads = (['isUsed', 'leftAt'] as const).map(
    (method) => t.mock.method(MemberTable.prototype, method).mock,
  )
  lone.command({ type: 'set-tags', tags: { role: 'web' } })
  lone.advance(120_000)
  assert.deepEqual(counts(), [DEPARTED + 2, DEPARTED / 2 - 1, DEPARTED / 2 + 1])
  assert.ok(reads[0].callCount() + reads[1].callCount() < DEPARTED / 4)
  t.mock.restoreAll()

  lone.advance(KEPT_MS - 150_000)
  assert.deepEqual(counts(), [DEPARTED / 2 + 3, 0, DEPARTED / 2 + 1])
  lone.advance(KEPT_MS)
  assert.deepEqual(counts(), [2, 0, 0])
})
